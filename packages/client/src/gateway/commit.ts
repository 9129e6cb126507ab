import { Cancellation } from '@heddle/api/internal/concurrency/cancellation'
import { within } from '@heddle/api/internal/concurrency/deadlines'
import { CommitStatusRequest, SignedCommitStatusRequest } from '@heddle/api/internal/model/messages/gateway'
import { sha256 } from '@heddle/api/internal/model/sha256'
import { isConflict, TxValidationCode, validationCodeName } from '@heddle/api/internal/model/validation-code'
import { withCallerStack } from './caller-stack.ts'
import type { CommitOutcome, Conflict } from './connection.ts'
import type { GatewayContext } from './context.ts'
import { CommitError, CommitStatusError } from './errors.ts'
import { explainPolicyFailure, isRecorded } from './ledger-queries.ts'
import { checkBytes, checkSignature } from './options.ts'
import { inStepSpan } from './spans.ts'
import { timeoutSuffix } from './timeout-suffix.ts'

/** The commit status of a transaction. */
export interface CommitStatus {
  readonly transactionId: string
  readonly blockNumber: number
  /** The TxValidationCode; 0 is VALID. */
  readonly code: number
  /** The name of the validation code. */
  readonly status: string
  readonly successful: boolean
  /** After a read conflict, the key that was read and the transaction that changed it. */
  readonly conflict?: Conflict
  /** After `ENDORSEMENT_POLICY_FAILURE`, a sentence that names the policy and the missing endorsers, if the peer can tell. */
  readonly reason?: string
  /** True if the call had an idempotency key, and this is the transaction of another call with that key. */
  readonly isRepetition?: boolean
}

/** The last step of a transaction: it has been ordered, and its commit status can be requested. */
export class Commit {
  private readonly context: GatewayContext
  private readonly channel: string
  private readonly transactionId: string
  private readonly signal: AbortSignal | undefined
  private readonly receipt: unknown
  /** The payload of a transaction whose ID another call may share. A peer reports the status of whichever came first. */
  private readonly contested: Uint8Array | undefined
  private readonly traceparent: string | undefined
  private signature: Uint8Array | undefined

  /** @internal */
  constructor(
    context: GatewayContext,
    channel: string,
    transactionId: string,
    signal?: AbortSignal,
    receipt?: unknown,
    contested?: Uint8Array,
    traceparent?: string,
  ) {
    this.context = context
    this.channel = channel
    this.transactionId = transactionId
    this.signal = signal
    this.receipt = receipt
    this.contested = contested
    this.traceparent = traceparent
  }

  getTransactionId(): string {
    return this.transactionId
  }

  /** Returns an unsigned gateway.SignedCommitStatusRequest, which can be stored and restored with `gateway.newCommit`. */
  getBytes(): Uint8Array {
    return SignedCommitStatusRequest.encode({ request: this.request() })
  }

  /** Returns the bytes to sign, for a signer that needs the whole message instead of its digest, as Ed25519 does. */
  getMessage(): Uint8Array {
    return this.request()
  }

  /** Returns the SHA-256 digest of the status request, which must be signed for a peer that is reached over gRPC. */
  getDigest(): Uint8Array {
    return sha256(this.request())
  }

  /**
   * Returns a copy with a signature over the digest or the message, in DER for ECDSA.
   *
   * @throws GatewayError GATEWAY_BAD_ARGUMENT
   */
  withSignature(signature: Uint8Array): Commit {
    checkSignature(signature)
    const signed = new Commit(
      this.context,
      this.channel,
      this.transactionId,
      this.signal,
      undefined,
      this.contested,
      this.traceparent,
    )
    signed.signature = this.context.withLowS(signature)
    return signed
  }

  /**
   * Resolves when the gateway's peer has committed the transaction, valid or not.
   * @throws CommitStatusError
   */
  getStatus(): Promise<CommitStatus> {
    return withCallerStack(this.status())
  }

  /**
   * @internal `getStatus` for a call that has its caller's stack already.
   *
   * @param isPartOfSubmit whether the caller does not know that the transaction was ordered, and would take GATEWAY_CLOSED for a refusal
   */
  status(isPartOfSubmit = false): Promise<CommitStatus> {
    const { channel, transactionId, traceparent } = this
    return inStepSpan('commit status', { channel, transactionId, traceparent }, () => this.awaitStatus(isPartOfSubmit))
  }

  private async awaitStatus(isPartOfSubmit: boolean): Promise<CommitStatus> {
    const { context, channel, transactionId, signature, receipt, contested } = this
    try {
      context.checkOpen()
    } catch (cause) {
      if (!isPartOfSubmit) throw cause
      const message = `transaction ${transactionId} was submitted, but the gateway was closed before its status was known`
      throw new CommitStatusError('COMMIT_STATUS_UNAVAILABLE', message, { transactionId }, { cause })
    }
    const cancellation = new Cancellation()
    const problems: string[] = []
    const sign = (request: Uint8Array) => context.signRequest(request)
    const call = { channel, transactionId, identity: context.identity.identity, sign, signature, receipt, problems }
    const outcome = await within<CommitOutcome>(
      context.deadlines.commitStatus,
      this.signal,
      () => context.connection.commitStatus(call, cancellation),
      (cause) => {
        // Let the peer discard the pending request.
        cancellation.cancel(cause)
        return new CommitStatusError(
          'COMMIT_STATUS_TIMEOUT',
          `transaction ${transactionId} is not committed yet: no status came ${timeoutSuffix(context.timeouts, 'commitStatus', this.signal, problems)}`,
          { transactionId },
          { cause },
        )
      },
    )
    let { code } = outcome
    if (
      code === TxValidationCode.VALID &&
      contested &&
      !(await isRecorded(context, channel, transactionId, contested, this.signal))
    )
      code = TxValidationCode.DUPLICATE_TXID
    const status = {
      transactionId,
      blockNumber: outcome.blockNumber,
      code,
      status: validationCodeName(code),
      successful: code === TxValidationCode.VALID,
    }
    if (code === TxValidationCode.ENDORSEMENT_POLICY_FAILURE && context.connection.isRelayed !== true) {
      const reason = await explainPolicyFailure(context, channel, transactionId, this.signal)
      if (reason !== undefined) return { ...status, reason }
    }
    return outcome.conflict === undefined ? status : { ...status, conflict: outcome.conflict }
  }

  private request(): Uint8Array {
    return CommitStatusRequest.encode({
      transactionId: this.transactionId,
      channelId: this.channel,
      identity: this.context.identity.identity,
    })
  }
}

/** Restores a commit from the bytes of {@link Commit.getBytes}. */
export function restoreCommit(context: GatewayContext, bytes: Uint8Array): Commit {
  checkBytes('a commit', bytes)
  const { transactionId, channelId } = CommitStatusRequest.decode(SignedCommitStatusRequest.decode(bytes).request)
  return new Commit(context, channelId, transactionId)
}

/**
 * Returns the error for an unsuccessful status.
 *
 * @param hasChosenNonce whether the caller chose the nonce, which the invalid transaction has used up
 * @param isRelayed whether the status is the word of a relay
 */
export function commitError(status: CommitStatus, hasChosenNonce = false, isRelayed = false): InstanceType<typeof CommitError> {
  const { transactionId, blockNumber, conflict, reason } = status
  const why =
    status.code === TxValidationCode.DUPLICATE_TXID
      ? 'another call with the same nonce came first'
      : `block ${blockNumber} marks it as ${status.status}`
  const message = `transaction ${transactionId} changed nothing, because ${why}${reason === undefined ? '' : `: ${reason}`}`
  const data = { transactionId, blockNumber, code: status.code, status: status.status }
  if (!isConflict(status.code)) return new CommitError('TRANSACTION_INVALID', message, data)
  const what = conflict === undefined ? message : `${message}: ${describe(conflict)}`
  const otherwise = isRelayed ? 'if you trust the relay that says so' : 'or set the option retryConflicts'
  const how = hasChosenNonce ? 'with a nonce derived from the request and the attempt' : otherwise
  return new CommitError('TRANSACTION_CONFLICT', `${what}; call the function again, ${how}`, { ...data, conflict })
}

function describe({ namespace, key, range, read, committed, transactionId }: Conflict): string {
  if (key === '' && range !== undefined) {
    const end = range.endKey === '' ? 'onward' : `to ${JSON.stringify(range.endKey)}`
    return `the keys of ${namespace} from ${JSON.stringify(range.startKey)} ${end} were read, and have changed`
  }
  const writer = transactionId === undefined ? 'another transaction' : `transaction ${transactionId}`
  const change = committed === undefined ? 'deleted' : read === undefined ? 'created' : 'changed'
  return `it read key ${JSON.stringify(key)} of ${namespace}, which ${writer} has since ${change}`
}
