import { within } from '@heddle/api/internal/concurrency/deadlines'
import { ChannelHeader, Payload } from '@heddle/api/internal/model/messages/common'
import { PreparedTransaction as PreparedMessage } from '@heddle/api/internal/model/messages/gateway'
import { SerializedIdentity } from '@heddle/api/internal/model/messages/identities'
import { ChaincodeAction } from '@heddle/api/internal/model/messages/proposal'
import { ProposalResponsePayload } from '@heddle/api/internal/model/messages/proposal-response'
import { ChaincodeActionPayload, Transaction as TransactionMessage } from '@heddle/api/internal/model/messages/transaction'
import { sha256 } from '@heddle/api/internal/model/sha256'
import { withCallerStack } from './caller-stack.ts'
import { Commit } from './commit.ts'
import type { PreparedTransaction } from './connection.ts'
import type { GatewayContext } from './context.ts'
import { GatewayError, SubmitError } from './errors.ts'
import { checkBytes, checkSignature } from './options.ts'
import { resultOf } from './result.ts'
import { inStepSpan } from './spans.ts'
import { timeoutSuffix } from './timeout-suffix.ts'

interface TransactionData {
  readonly channel: string
  readonly transactionId: string
  readonly prepared: PreparedTransaction
  readonly signal: AbortSignal | undefined
  /** Whether to check after the commit that the ledger has this transaction, and not another with its ID. */
  readonly isReadBack?: boolean | undefined
  /** The trace context of the endorsement's span. */
  readonly traceparent?: string | undefined
}

/** The second step: an endorsed transaction. `submit` sends it to the ordering service and returns a {@link Commit}. */
export class Transaction {
  private readonly context: GatewayContext
  private readonly draft: TransactionData
  private signature: Uint8Array | undefined
  private mayBeOrdered = false

  /** @internal */
  constructor(context: GatewayContext, draft: TransactionData, signature?: Uint8Array) {
    this.context = context
    this.draft = draft
    this.signature = signature
  }

  getTransactionId(): string {
    return this.draft.transactionId
  }

  /** Returns the chaincode's result. The transaction is not committed yet. */
  getResult(): Buffer {
    return resultOf(this.draft.prepared.response.payload)
  }

  /** Returns the MSP IDs of the organizations that endorsed. */
  getEndorsers(): readonly string[] {
    return this.draft.prepared.endorsers
  }

  /** Returns a gateway.PreparedTransaction for offline signing. Restore it with `gateway.newSignedTransaction`. */
  getBytes(): Uint8Array {
    return PreparedMessage.encode({
      transactionId: this.draft.transactionId,
      envelope: { payload: this.draft.prepared.payload, ...(this.signature !== undefined ? { signature: this.signature } : {}) },
    })
  }

  /** Returns the bytes to sign, for a signer that needs the whole message instead of its digest, as Ed25519 does. */
  getMessage(): Uint8Array {
    return Uint8Array.from(this.draft.prepared.payload)
  }

  /** Returns the SHA-256 digest to sign. */
  getDigest(): Uint8Array {
    return sha256(this.draft.prepared.payload)
  }

  /** @throws GatewayError GATEWAY_BAD_ARGUMENT */
  withSignature(signature: Uint8Array): Transaction {
    checkSignature(signature)
    return new Transaction(this.context, this.draft, signature)
  }

  /**
   * Resolves when the transaction is durably ordered. It is safe to call again after SUBMIT_UNAVAILABLE or
   * OUTCOME_UNKNOWN: the same bytes are sent, and the ledger applies a transaction only once.
   *
   * @throws SubmitError
   */
  submit(): Promise<Commit> {
    const { transactionId, signal } = this.draft
    const timeoutError = (cause: unknown) => {
      const message = `transaction ${transactionId} was not sent ${timeoutSuffix(this.context.timeouts, 'submit', signal)}`
      return new SubmitError('SUBMIT_UNAVAILABLE', message, { transactionId, details: [] }, { cause })
    }
    return withCallerStack(this.context.withPermit('submit', signal, () => this.send(), timeoutError))
  }

  /** @internal `submit` for a call that holds a permit. */
  send(awaitsStatus = false): Promise<Commit> {
    return inStepSpan('submit', this.draft, (traceparent) => this.signAndSend(awaitsStatus, traceparent))
  }

  private async signAndSend(awaitsStatus: boolean, traceparent: string | undefined): Promise<Commit> {
    const { context, draft } = this
    context.checkOpen()
    const { payload } = draft.prepared
    const unsent = (cause: unknown) => {
      const why = draft.signal?.aborted === true ? 'it was aborted' : 'its signer timed out'
      const message = `transaction ${draft.transactionId} was not sent: ${why}`
      return new SubmitError('SUBMIT_UNAVAILABLE', message, { transactionId: draft.transactionId, details: [] }, { cause })
    }
    this.signature = context.withLowS(this.signature ?? (await context.sign(payload, 'submit', draft.signal, unsent)))
    if (draft.signal?.aborted === true) throw unsent(draft.signal.reason)
    const problems: string[] = []
    const { channel, transactionId } = draft
    const call = { channel, transactionId, payload, signature: this.signature, awaitsStatus, problems, traceparent }
    const receipt = await within(
      context.deadlines.submit,
      draft.signal,
      () => context.connection.submit(call, draft.signal),
      (cause) =>
        new SubmitError(
          'OUTCOME_UNKNOWN',
          `transaction ${draft.transactionId}: no orderer answered ${timeoutSuffix(context.timeouts, 'submit', draft.signal, problems)}`,
          { transactionId: draft.transactionId },
          { cause },
        ),
    ).catch((error: unknown) => Promise.reject(this.afterEarlierAttempts(error)))
    return new Commit(
      context,
      channel,
      transactionId,
      draft.signal,
      receipt,
      draft.isReadBack ? payload : undefined,
      draft.traceparent,
    )
  }

  /** An attempt that came too late says nothing about an earlier one, which may have arrived in time. */
  private afterEarlierAttempts(error: unknown): unknown {
    if (!(error instanceof SubmitError)) return error
    this.mayBeOrdered ||= error.code === 'OUTCOME_UNKNOWN'
    const isLate = error.code === 'SUBMIT_REFUSED' && error.data.details?.some(({ code }) => code === 'ORDER_DEADLINE_PASSED')
    if (!this.mayBeOrdered || !isLate) return error
    const message = `${error.message}; an earlier attempt may have, so request the commit status`
    return new SubmitError('OUTCOME_UNKNOWN', message, error.data, { cause: error })
  }
}

/**
 * Restores a transaction from the bytes of {@link Transaction.getBytes}.
 *
 * @throws DecodeError, GatewayError GATEWAY_BAD_ARGUMENT
 */
export function restoreTransaction(context: GatewayContext, bytes: Uint8Array, signature: Uint8Array | undefined): Transaction {
  checkBytes('a transaction', bytes)
  const { transactionId, envelope } = PreparedMessage.decode(bytes)
  const payload = envelope?.payload ?? new Uint8Array(0)
  const { header, data } = Payload.decode(payload)
  const { channelId, txId } = ChannelHeader.decode(header?.channelHeader ?? new Uint8Array(0))
  if (transactionId !== txId)
    throw new GatewayError(
      'GATEWAY_BAD_ARGUMENT',
      `transaction ID '${transactionId.slice(0, 100)}' does not match the ID in the envelope`,
    )
  const action = ChaincodeActionPayload.decode(TransactionMessage.decode(data).actions[0]?.payload ?? new Uint8Array(0)).action
  const { response } = ChaincodeAction.decode(
    ProposalResponsePayload.decode(action?.proposalResponsePayload ?? new Uint8Array(0)).extension,
  )
  const prepared: PreparedTransaction = {
    payload,
    response: response ?? { status: 0, message: '', payload: new Uint8Array(0) },
    endorsers: (action?.endorsements ?? []).map(({ endorser }) => SerializedIdentity.decode(endorser).mspid),
  }
  const known = signature ?? envelope?.signature
  return new Transaction(
    context,
    { channel: channelId, transactionId, prepared, signal: undefined },
    known !== undefined && known.length > 0 ? known : undefined,
  )
}
