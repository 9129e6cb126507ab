import type { ChaincodeResponse } from '@heddle/api/chaincode-runtime'
import { messageOf } from '@heddle/api/internal/model/errors'
import { ChaincodeError } from '@heddle/api/internal/ports/chaincode-errors'
import { ChaincodeMessage, ChaincodeMessageType, Response } from '@heddle/api/model'
import { handleLedgerRequest, type RequestContext } from './ledger-request.ts'
import { typeName } from './message-types.ts'

interface TransactionCallbacks {
  resolve(response: ChaincodeResponse): void
  reject(error: unknown): void
  /** Sends a message to the chaincode. */
  send(message: Uint8Array): void
}

/** One transaction running in a chaincode. Its ledger requests are served in order, one at a time. */
export class Transaction {
  private readonly context: RequestContext
  private readonly callbacks: TransactionCallbacks
  private readonly requests: ChaincodeMessage[] = []
  private busy = false
  private completion: ChaincodeMessage | undefined
  private settled = false

  constructor(context: RequestContext, callbacks: TransactionCallbacks) {
    this.context = context
    this.callbacks = callbacks
  }

  /** Whether the endorser has stopped waiting. */
  get isAbandoned(): boolean {
    return this.settled
  }

  /** The number of unanswered requests. */
  get pending(): number {
    return this.requests.length + (this.busy ? 1 : 0)
  }

  request(message: ChaincodeMessage): void {
    this.requests.push(message)
    if (!this.busy) this.drain()
  }

  /** Handles the chaincode's final message. Requests that the chaincode sent earlier and did not await are served first. */
  complete(message: ChaincodeMessage): void {
    this.completion = message
    if (!this.busy) this.drain()
  }

  fail(reason: unknown): void {
    if (this.settled) return
    this.settled = true
    for (const { type } of this.requests.splice(0)) this.dismiss(type)
    this.callbacks.reject(reason)
  }

  private drain(): void {
    for (;;) {
      if (this.settled) return
      const message = this.requests.shift()
      if (message === undefined) break
      const { type, payload } = message
      try {
        const answer = handleLedgerRequest(type, payload, this.context)
        if (answer instanceof Promise) {
          this.busy = true
          answer.then(
            (value) => this.onRequestDone(type, () => this.respond(value)),
            (error: unknown) => this.onRequestDone(type, () => this.respondWithError(type, error)),
          )
          return
        }
        this.respond(answer)
      } catch (error) {
        this.respondWithError(type, error)
      }
    }
    if (this.completion !== undefined) this.settle(this.completion)
  }

  private onRequestDone(type: number, reply: () => void): void {
    this.busy = false
    if (this.settled) {
      this.dismiss(type)
      return
    }
    reply()
    this.drain()
  }

  /**
   * Fails a request of chaincode that is still running after its timeout, so that it can finish. Nothing is sent once
   * the chaincode has completed, because the next transaction with this ID would mistake the message for its own
   * response.
   */
  private dismiss(type: number): void {
    if (this.completion !== undefined) return
    const payload = Buffer.from(`${typeName(type)} failed: transaction ID: ${this.context.txId}: the transaction has ended`)
    this.say(ChaincodeMessageType.ERROR, payload)
  }

  private respond(payload: Uint8Array): void {
    if (this.completion === undefined) this.say(ChaincodeMessageType.RESPONSE, payload)
  }

  private respondWithError(type: number, error: unknown): void {
    if (this.completion !== undefined) {
      // The chaincode completed before this request failed. Reporting success would omit a write that it assumes was
      // made.
      this.fail(error)
      return
    }
    const { txId } = this.context
    this.say(ChaincodeMessageType.ERROR, Buffer.from(`${typeName(type)} failed: transaction ID: ${txId}: ${errorText(error)}`))
  }

  private say(type: number, payload: Uint8Array): void {
    const { txId, channelId } = this.context
    this.callbacks.send(ChaincodeMessage.encode({ type, payload, txid: txId, channelId }))
  }

  private settle({ type, payload, chaincodeEvent }: ChaincodeMessage): void {
    const { ledger, chaincode, txId } = this.context
    let response: ChaincodeResponse
    if (type === ChaincodeMessageType.ERROR) {
      const message = `transaction returned with failure: ${Buffer.from(payload).toString()}`
      response = { status: 500, message, payload: new Uint8Array(0) }
    } else {
      try {
        const { status, message, payload: answer } = Response.decode(payload)
        response = { status, message, payload: new Uint8Array(answer) }
      } catch (cause) {
        const message = `chaincode ${chaincode} sent a malformed response`
        this.fail(new ChaincodeError('CHAINCODE_BAD_RESPONSE', message, { chaincode, txId }, { cause }))
        return
      }
    }
    try {
      const event = chaincodeEvent
      const set =
        event === undefined || event.eventName === ''
          ? undefined
          : ledger.setEvent(event.eventName, new Uint8Array(event.payload))
      if (set instanceof Promise) {
        this.busy = true
        set.then(
          () => this.succeed(response),
          (error: unknown) => this.fail(error),
        )
      } else this.succeed(response)
    } catch (error) {
      this.fail(error)
    }
  }

  private succeed(response: ChaincodeResponse): void {
    if (this.settled) return
    this.settled = true
    this.callbacks.resolve(response)
  }
}

function errorText(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  // An error that crossed a process boundary has its code, but not its class.
  return 'code' in error ? `${error.code}: ${messageOf(error)}` : messageOf(error)
}
