import { AsyncLocalStorage } from 'node:async_hooks'
import { ChaincodeError } from '@heddle/api/internal/ports/chaincode-errors'
import { thrownResponse } from './response.ts'

interface Origin {
  readonly id: number
  fail(error: ChaincodeError): void
}

/**
 * Keeps the stray errors of one invocation from the others, in a thread or process that runs only chaincode. As in
 * fabric-shim, they are logged and the chaincode keeps running.
 *
 * An unhandled rejection fails nothing, since its promise may still be awaited. An uncaught exception fails the
 * invocation whose callback threw it, which would otherwise be likely to wait until its timeout.
 */
export class StrayErrors {
  private readonly origins = new AsyncLocalStorage<Origin>()
  private readonly chaincode: string

  constructor(chaincode: string) {
    this.chaincode = chaincode
    process.on('unhandledRejection', (reason) => log('unhandled rejection', reason))
    // Without a listener, Node warns about every rejection that is handled late.
    process.on('rejectionHandled', () => {})
  }

  /** Call this when the chaincode has loaded. Until then, an uncaught exception ends the thread or process. */
  catchExceptions(): void {
    const { chaincode } = this
    process.on('uncaughtException', (error) => {
      log('uncaught exception', error)
      const message = `chaincode ${chaincode} threw from a callback: ${thrownResponse(error).message}`
      this.origins.getStore()?.fail(new ChaincodeError('CHAINCODE_CRASHED', message, { chaincode }))
    })
  }

  /** The ID of the invocation that scheduled the running code, if any did. */
  get current(): number | undefined {
    return this.origins.getStore()?.id
  }

  /**
   * Runs an invocation.
   *
   * @throws ChaincodeError CHAINCODE_CRASHED if one of its callbacks throws before it has settled
   */
  run<T>(id: number, invoke: () => Promise<T>): Promise<T> {
    return new Promise((resolve, fail) => {
      this.origins.run({ id, fail }, invoke).then(resolve, fail)
    })
  }
}

/** Logs where an error was thrown. Its message is omitted, because it may quote a value, as that of `JSON.parse` does. */
function log(kind: string, error: unknown): void {
  process.stderr.write(`${kind}: ${error instanceof Error ? traceOf(error) : `a value of type ${typeof error}`}\n`)
}

function traceOf({ name, message, stack }: Error): string {
  const text = String(stack)
  const end = text.indexOf(String(message))
  const frames = end < 0 ? [] : (text.slice(end + String(message).length).match(/^ +at .*$/gm) ?? [])
  return [name, ...frames].join('\n')
}
