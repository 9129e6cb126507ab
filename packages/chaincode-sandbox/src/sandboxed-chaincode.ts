import {
  ChaincodeError,
  type ChaincodeInstance,
  type ChaincodeResponse,
  type Invocation,
  type LedgerAccess,
} from '@heddle/api/chaincode-runtime'
import type { Environment } from '@heddle/api/utilities'
import { executeRound, portable } from './ledger-round.ts'
import { SandboxThread } from './sandbox-thread.ts'
import type { Outcome, Step, ThreadSetup } from './thread/protocol.ts'

export const runtimeStopped = (): ChaincodeError =>
  new ChaincodeError('CHAINCODE_RUNTIME_STOPPED', 'the runtime of the chaincode was stopped')

/** A chaincode in its own thread, with a bounded number of invocations in flight. */
export class SandboxedChaincode implements ChaincodeInstance {
  private readonly concurrency: number
  private readonly environment: Pick<Environment, 'clock' | 'logger'>
  private readonly onClose: () => void
  private setup: ThreadSetup
  private thread: SandboxThread
  private isClosed = false
  private lastId = 0
  private running = 0
  /** Starts the invocations that wait for an engine, oldest first. The endorser's limits bound their number. */
  private readonly queue = new Set<() => void>()

  constructor(setup: ThreadSetup, concurrency: number, environment: Pick<Environment, 'clock' | 'logger'>, onClose: () => void) {
    this.setup = setup
    this.concurrency = concurrency
    this.environment = environment
    this.onClose = onClose
    this.thread = new SandboxThread(setup, environment.clock)
  }

  /** Waits until the chaincode is loaded. A thread that replaces a failed one runs the same program, whatever is on disk. */
  async loaded(): Promise<void> {
    this.setup = { ...this.setup, code: await this.thread.ready }
  }

  invoke(invocation: Invocation, ledger: LedgerAccess, signal: AbortSignal): Promise<ChaincodeResponse> {
    return new Promise((resolve, reject) => {
      signal.throwIfAborted()
      // The caller is released at once, but the slot only when the thread is done, so that no backlog builds up there.
      const abandon = (): void => {
        this.queue.delete(start)
        reject(signal.reason)
      }
      const start = (): void => {
        this.queue.delete(start)
        this.running++
        this.run(invocation, ledger, signal)
          .finally(() => {
            signal.removeEventListener('abort', abandon)
            if (--this.running < this.concurrency) this.queue.values().next().value?.()
          })
          .then(resolve, reject)
      }
      // A call from a chaincode must not wait, because its callers may hold every slot.
      if (invocation.isCalled === true && this.running >= 2 * this.concurrency) {
        const { name } = this.setup
        throw new ChaincodeError('CHAINCODE_OVERLOADED', `chaincode ${name} has too many invocations in flight`, {
          chaincode: name,
        })
      }
      signal.addEventListener('abort', abandon, { once: true })
      if (invocation.isCalled === true || this.running < this.concurrency) start()
      else this.queue.add(start)
    })
  }

  async close(): Promise<void> {
    this.isClosed = true
    for (const start of this.queue) start()
    await this.thread.terminate(runtimeStopped())
    this.onClose()
  }

  private async run(invocation: Invocation, ledger: LedgerAccess, signal: AbortSignal): Promise<ChaincodeResponse> {
    if (this.isClosed) throw runtimeStopped()
    if (this.thread.isEnded) this.thread = new SandboxThread(this.setup, this.environment.clock)
    const { thread } = this
    await thread.ready
    const id = ++this.lastId
    let step = await thread.request(['invoke', id, portable({ ...invocation, isCalled: invocation.isCalled === true })])
    try {
      for (;;) {
        const replies = await executeRound(ledger, step.operations, this.setup.memoryLimitBytes, signal)
        if (step.outcome !== undefined) return this.conclude(invocation, step.outcome, step)
        signal.throwIfAborted()
        step = await thread.request(['replies', id, replies])
      }
    } finally {
      if (step.outcome === undefined) thread.drop(id)
    }
  }

  private conclude({ txId }: Invocation, outcome: Outcome, { stack, fuelUsed }: Step): ChaincodeResponse {
    const { name: chaincode } = this.setup
    const { logger } = this.environment
    logger.debug({ chaincode, txId, fuelUsed }, 'sandboxed invocation ended')
    if (stack !== '') logger.info({ chaincode, txId, stack }, 'sandboxed chaincode failed')
    if ('status' in outcome) {
      if (stack === '' || outcome.status < 400) return outcome
      return { ...outcome, thrown: Object.assign(new Error(outcome.message), { stack: `Error: ${outcome.message}\n${stack}` }) }
    }
    const { code, message, limit } = outcome
    const [frame] = /(?<=^ +)at .*/.exec(stack) ?? []
    const text = `chaincode ${chaincode} was stopped${frame === undefined ? '' : ` ${frame.replace(' (missing)', '')}`}: ${message}`
    throw new ChaincodeError(code, text, { chaincode, fuelUsed, ...(limit === undefined ? {} : { limit }) })
  }
}
