import {
  ChaincodeError,
  type ChaincodeInstance,
  type ChaincodeResponse,
  type Invocation,
  type LedgerAccess,
} from '@heddle/api/chaincode-runtime'
import type { Clock, Timer } from '@heddle/api/utilities'
import type { ChaincodeHandler } from '@heddle/chaincode-node'

/** The view that a listener or server connection has of a chaincode. */
export interface HandlerOwner {
  readonly name: string
  /** Returns whether the chaincode's process may register under this ID. */
  expects(id: string): boolean
  /** Returns the reason to reject a registration under this ID, or undefined to accept it. */
  rejectionReason(id: string): string | undefined
  attach(handler: ChaincodeHandler): void
  detach(handler: ChaincodeHandler, reason: ChaincodeError): void
}

interface PendingInvocation {
  resolve(handler: ChaincodeHandler): void
  fail(error: ChaincodeError): void
}

export interface RegisteredChaincodeDeps {
  readonly name: string
  /** The IDs under which the chaincode's process may register. */
  readonly ids: readonly string[]
  /** How long an invocation waits for a process that has not connected yet, in milliseconds. */
  readonly connectTimeout: number
  /** How long an invocation waits once a connection attempt has failed, in milliseconds. */
  readonly failedConnectTimeout: number
  /** Maximum number of waiting invocations. */
  readonly concurrent: number
  readonly clock: Clock
  /** Closes the server connection, or removes the chaincode from its listener. */
  readonly close: () => void | Promise<void>
}

/**
 * A chaincode whose process can connect and disconnect. Invocations run on the current handler, or wait a limited time
 * for one.
 */
export class RegisteredChaincode implements ChaincodeInstance, HandlerOwner {
  readonly name: string
  private readonly deps: RegisteredChaincodeDeps
  private handler: ChaincodeHandler | undefined
  private readonly waiting = new Set<PendingInvocation>()
  /** The reason why the last handler closed. */
  private reason: ChaincodeError | undefined
  private closed: ChaincodeError | undefined

  constructor(deps: RegisteredChaincodeDeps) {
    this.deps = deps
    this.name = deps.name
  }

  get notReadyReason(): string | undefined {
    return this.handler === undefined ? this.unreachableError().message : undefined
  }

  expects(id: string): boolean {
    return this.deps.ids.includes(id)
  }

  rejectionReason(id: string): string | undefined {
    const { ids } = this.deps
    if (!this.expects(id))
      return `it registered as '${id.slice(0, 200)}', expected ${ids.map((each) => `'${each}'`).join(' or ')}`
    return this.handler === undefined ? undefined : `'${id}' is already registered`
  }

  attach(handler: ChaincodeHandler): void {
    this.handler = handler
    this.reason = undefined
    for (const each of this.waiting) each.resolve(handler)
    this.waiting.clear()
  }

  detach(handler: ChaincodeHandler, reason: ChaincodeError): void {
    if (this.handler === handler) this.handler = undefined
    this.reason = reason
  }

  async invoke(invocation: Invocation, ledger: LedgerAccess, signal: AbortSignal): Promise<ChaincodeResponse> {
    if (this.closed !== undefined) throw this.closed
    const handler = this.handler ?? (await this.waitForHandler(signal))
    return handler.invoke(invocation, ledger, signal)
  }

  async close(): Promise<void> {
    if (this.closed !== undefined) return
    this.closed = new ChaincodeError('CHAINCODE_RUNTIME_STOPPED', 'the runtime of the chaincode was stopped')
    for (const each of this.waiting) each.fail(this.closed)
    this.waiting.clear()
    const closing = this.deps.close()
    this.handler?.end(this.closed)
    await closing
  }

  private waitForHandler(signal: AbortSignal): Promise<ChaincodeHandler> {
    const { name, connectTimeout, failedConnectTimeout, concurrent, clock } = this.deps
    if (signal.aborted) return Promise.reject(signal.reason)
    if (this.waiting.size >= concurrent) {
      const message = `${this.waiting.size} transactions are waiting for the process of chaincode ${name}`
      return Promise.reject(new ChaincodeError('CHAINCODE_OVERLOADED', message, { chaincode: name, limit: concurrent }))
    }
    return new Promise((resolve, reject) => {
      const cleanUp = (): void => {
        timer.cancel()
        signal.removeEventListener('abort', onAbort)
        this.waiting.delete(waiting)
      }
      const waiting: PendingInvocation = {
        resolve: (handler) => {
          cleanUp()
          resolve(handler)
        },
        fail: (error) => {
          cleanUp()
          reject(error)
        },
      }
      const onAbort = (): void => waiting.fail(signal.reason)
      let timer: Timer
      const wait = (left: number): void => {
        const expire = () =>
          left <= failedConnectTimeout || this.reason !== undefined
            ? waiting.fail(this.unreachableError())
            : wait(left - failedConnectTimeout)
        timer = clock.setTimer(Math.min(left, failedConnectTimeout), expire, true)
      }
      wait(connectTimeout)
      signal.addEventListener('abort', onAbort, { once: true })
      this.waiting.add(waiting)
    })
  }

  /** Nothing was executed, so the invocation can be retried regardless of why the last handler closed. */
  private unreachableError(): ChaincodeError {
    const { name } = this.deps
    const why = this.reason === undefined ? 'none has registered' : this.reason.message
    return new ChaincodeError(
      'CHAINCODE_UNREACHABLE',
      `chaincode ${name} has no process: ${why}`,
      { chaincode: name, reason: this.reason?.code },
      { cause: this.reason },
    )
  }
}
