import { HeddleError } from '@heddle/api'
import type { ChaincodeResponse, Invocation, LedgerAccess } from '@heddle/api/chaincode-runtime'
import { InFlightMap } from '@heddle/api/internal/concurrency/in-flight'
import { ChaincodeError, interrupted } from '@heddle/api/internal/ports/chaincode-errors'
import { ChaincodeAdditionalParams, ChaincodeID, ChaincodeMessage, ChaincodeMessageType, DecodeError } from '@heddle/api/model'
import type { Clock, Timer } from '@heddle/api/utilities'
import { isLedgerRequest } from './ledger-request.ts'
import { MAX_BATCH_RECORDS, type ProtocolLimits } from './limits.ts'
import type { MessageStream } from './message-stream.ts'
import { typeName } from './message-types.ts'
import { Transaction } from './transaction.ts'
import { transactionMessage } from './transaction-message.ts'

/** The dependencies of a {@link ChaincodeHandler}. */
export interface ChaincodeHandlerDeps {
  /** The chaincode name, used in error messages. */
  readonly chaincode: string
  readonly stream: MessageStream
  readonly limits: ProtocolLimits
  /**
   * Detects endless loops in a chaincode that echoes KEEPALIVE. After a transaction has timed out, the handler sends
   * one, and closes unless the echo arrives within `grace` milliseconds.
   */
  readonly heartbeat?: { readonly clock: Clock; readonly grace: number }
  /** Returns the reason to reject a registration under this ID, or undefined to accept it. */
  rejectionReason(id: string): string | undefined
  /** Called when the chaincode has registered and accepts transactions. */
  ready(handler: ChaincodeHandler): void
  /** Called once when the handler closes, after all in-flight transactions have failed with the reason. */
  ended(reason: ChaincodeError): void
}

/**
 * The peer's side of the stream to one chaincode process, in Fabric's protocol (core/chaincode/handler.go). The process
 * registers and receives REGISTERED and READY. Each transaction then consists of TRANSACTION or INIT, ledger requests
 * answered with RESPONSE or ERROR, and a final COMPLETED or ERROR. Transactions share the stream and are identified by
 * channel and transaction ID.
 *
 * The process is untrusted. A protocol violation closes this stream with CHAINCODE_PROTOCOL_BROKEN and affects nothing
 * else.
 */
export class ChaincodeHandler {
  private readonly deps: ChaincodeHandlerDeps
  private readonly transactions = new InFlightMap<string, Transaction>()
  private abandoned = 0
  /** The latest transaction, if no other has been in flight at the same time. */
  private alone: Transaction | undefined
  private heartbeatTimer: Timer | undefined
  /** Whether the chaincode ever registered. */
  wasReady = false
  private state: 'created' | 'ready' | 'ended' = 'created'
  private reading = true
  private reason: ChaincodeError | undefined

  constructor(deps: ChaincodeHandlerDeps) {
    this.deps = deps
  }

  /**
   * Runs one transaction.
   *
   * @throws ChaincodeError CHAINCODE_OVERLOADED, CHAINCODE_UNREACHABLE, or any error of the invocation
   */
  invoke(invocation: Invocation, ledger: LedgerAccess, signal?: AbortSignal): Promise<ChaincodeResponse> {
    const { chaincode, limits, stream } = this.deps
    if (this.state !== 'ready')
      return Promise.reject(this.reason ?? new ChaincodeError('CHAINCODE_UNREACHABLE', `chaincode ${chaincode} is not connected`))
    if (signal?.aborted) return Promise.reject(signal.reason)
    const { txId, channelId } = invocation
    const key = keyOf(channelId, txId)
    if (this.transactions.has(key)) {
      const message = `transaction ${txId} is already in flight in chaincode ${chaincode}: a chaincode cannot call itself or run a transaction twice concurrently`
      return Promise.reject(new ChaincodeError('CHAINCODE_OVERLOADED', message, { chaincode, txId }))
    }
    if (this.transactions.size >= limits.concurrent) {
      const message = `chaincode ${chaincode} has ${this.transactions.size} transactions in flight`
      return Promise.reject(new ChaincodeError('CHAINCODE_OVERLOADED', message, { chaincode, limit: limits.concurrent }))
    }
    return new Promise((resolve, reject) => {
      const onAbort = (): void => this.abandon(key, transaction, signal?.reason)
      const settle =
        <T>(then: (value: T) => void) =>
        (value: T): void => {
          signal?.removeEventListener('abort', onAbort)
          then(value)
        }
      const transaction: Transaction = new Transaction(
        { ledger, chaincode: invocation.chaincode, txId, channelId },
        { resolve: settle(resolve), reject: settle(reject), send: (message) => this.send(message) },
      )
      signal?.addEventListener('abort', onAbort, { once: true })
      if (this.transactions.size === 0) stream.hold?.(true)
      this.alone = this.transactions.size === 0 ? transaction : undefined
      this.transactions.set(key, transaction)
      try {
        // Back-pressure is ignored here because the transaction limit bounds what is buffered.
        stream.send(transactionMessage(invocation))
      } catch (error) {
        this.remove(key)
        transaction.fail(error)
      }
    })
  }

  /** Handles an encoded message from the chaincode. */
  receive(bytes: Uint8Array): void {
    if (this.state === 'ended') return
    let message: ChaincodeMessage
    try {
      message = ChaincodeMessage.decode(bytes)
    } catch (cause) {
      this.protocolViolation('a malformed message', cause)
      return
    }
    if (message.type === ChaincodeMessageType.KEEPALIVE) this.cancelHeartbeat()
    else if (this.state === 'created') this.register(message)
    else this.handleMessage(message)
  }

  /**
   * Closes the stream. In-flight transactions fail with the reason. A crash is blamed on a transaction only if it ran
   * alone; otherwise they all fail with CHAINCODE_INTERRUPTED.
   */
  end(reason: ChaincodeError): void {
    if (this.state === 'ended') return
    this.state = 'ended'
    this.reason = reason
    const transactions = this.transactions.values()
    this.transactions.clear()
    this.cancelHeartbeat()
    const shared = reason.code === 'CHAINCODE_CRASHED' ? interrupted(this.deps.chaincode) : reason
    for (const transaction of transactions) transaction.fail(transaction === this.alone ? reason : shared)
    this.deps.stream.end(reason)
    this.deps.ended(reason)
  }

  private register({ type, payload }: ChaincodeMessage): void {
    if (type !== ChaincodeMessageType.REGISTER) {
      this.protocolViolation(`a message of type ${typeName(type)} before it registered`)
      return
    }
    let id: string
    try {
      id = ChaincodeID.decode(payload).name
    } catch (cause) {
      this.protocolViolation('a malformed registration', cause)
      return
    }
    const rejectionReason = this.deps.rejectionReason(id)
    if (rejectionReason !== undefined) {
      this.protocolViolation(`a registration that was rejected: ${rejectionReason}`)
      return
    }
    this.send(ChaincodeMessage.encode({ type: ChaincodeMessageType.REGISTERED }))
    const parameters = {
      useWriteBatch: true,
      maxSizeWriteBatch: MAX_BATCH_RECORDS,
      useGetMultipleKeys: true,
      maxSizeGetMultipleKeys: MAX_BATCH_RECORDS,
    }
    const readyPayload = ChaincodeAdditionalParams.encode(parameters)
    this.send(ChaincodeMessage.encode({ type: ChaincodeMessageType.READY, payload: readyPayload }))
    this.state = 'ready'
    this.wasReady = true
    this.deps.ready(this)
  }

  private handleMessage(message: ChaincodeMessage): void {
    const { type, txid, channelId } = message
    const key = keyOf(channelId, txid)
    const transaction = this.transactions.get(key)
    if (type === ChaincodeMessageType.COMPLETED || type === ChaincodeMessageType.ERROR) {
      if (transaction === undefined) {
        this.protocolViolation(`a response for unknown transaction '${txid.slice(0, 100)}'`)
        return
      }
      this.remove(key)
      if (transaction.isAbandoned) this.abandoned--
      transaction.complete(message)
    } else if (!isLedgerRequest(type)) this.protocolViolation(`a message of type ${typeName(type)}`)
    else if (transaction === undefined || transaction.isAbandoned) {
      // Chaincode that did not await its own calls, or that timed out, is still running. Fabric sends the same error.
      const payload = Buffer.from(`${typeName(type)} failed: transaction ID: ${txid}: the transaction has ended`)
      this.send(ChaincodeMessage.encode({ type: ChaincodeMessageType.ERROR, payload, txid, channelId }))
    } else if (transaction.pending >= this.deps.limits.pendingRequests)
      this.protocolViolation(`more than ${this.deps.limits.pendingRequests} concurrent requests for one transaction`)
    else transaction.request(message)
  }

  private remove(key: string): void {
    this.transactions.delete(key)
    this.alone = undefined
    if (this.transactions.size === 0) this.deps.stream.hold?.(false)
  }

  /** Fails a transaction that the endorser no longer waits for. Its ID stays reserved until the chaincode reports completion. */
  private abandon(key: string, transaction: Transaction, reason: unknown): void {
    transaction.fail(reason)
    // A transaction that has completed and only waits for its last ledger writes does not count as abandoned.
    if (this.transactions.get(key) !== transaction) return
    const { chaincode, limits } = this.deps
    if (++this.abandoned > limits.abandoned) {
      const message = `chaincode ${chaincode} left more than ${limits.abandoned} transactions unanswered; its connection was closed`
      this.end(new ChaincodeError('CHAINCODE_CRASHED', message, { chaincode }))
    } else this.sendHeartbeat()
  }

  private sendHeartbeat(): void {
    const { chaincode, heartbeat } = this.deps
    if (heartbeat === undefined || this.heartbeatTimer !== undefined) return
    this.heartbeatTimer = heartbeat.clock.setTimer(heartbeat.grace, () => {
      const message = `the process of chaincode ${chaincode} was in an endless loop and was terminated`
      this.end(new ChaincodeError('CHAINCODE_CRASHED', message, { chaincode }))
    })
    this.send(ChaincodeMessage.encode({ type: ChaincodeMessageType.KEEPALIVE }))
  }

  private cancelHeartbeat(): void {
    this.heartbeatTimer?.cancel()
    this.heartbeatTimer = undefined
  }

  /** Sends a message. Under back-pressure, stops reading until the stream drains, so that the send buffer stays bounded. */
  private send(message: Uint8Array): void {
    const { stream } = this.deps
    if (this.state === 'ended' || stream.send(message) || !this.reading) return
    this.reading = false
    stream.pause()
    void stream.drained().then(() => {
      this.reading = true
      stream.resume()
    })
  }

  private protocolViolation(what: string, cause?: unknown): void {
    const { chaincode } = this.deps
    const detail = cause instanceof DecodeError || cause instanceof HeddleError ? ` (${cause.message})` : ''
    this.end(
      new ChaincodeError(
        'CHAINCODE_PROTOCOL_BROKEN',
        `the process of chaincode ${chaincode} sent ${what}${detail}`,
        { chaincode },
        { cause },
      ),
    )
  }
}

function keyOf(channelId: string, txId: string): string {
  return `${channelId}\u0000${txId}`
}
