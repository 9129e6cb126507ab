import type { ChaincodeResponse } from '@heddle/api/chaincode-runtime'
import type { Cancellation } from '@heddle/api/internal/concurrency/cancellation'
import { within } from '@heddle/api/internal/concurrency/deadlines'
import { concatBytes } from '@heddle/api/internal/model/bytes'
import { ChannelHeader, Header } from '@heddle/api/internal/model/messages/common'
import { ProposedTransaction } from '@heddle/api/internal/model/messages/gateway'
import { ChaincodeHeaderExtension, Proposal as ProposalMessage } from '@heddle/api/internal/model/messages/proposal'
import { bool } from '@heddle/api/internal/model/protobuf/field'
import { message } from '@heddle/api/internal/model/protobuf/message'
import { sha256 } from '@heddle/api/internal/model/sha256'
import { transactionId } from '@heddle/api/internal/model/transaction-id'
import { utf8Bytes } from '@heddle/api/internal/model/utf8'
import { withCallerStack } from './caller-stack.ts'
import type { PreparedTransaction, ProposalCall } from './connection.ts'
import type { GatewayContext } from './context.ts'
import { encodeProposal } from './encode-proposal.ts'
import { EndorseError, EvaluateError, GatewayError } from './errors.ts'
import { type Call, checkBytes, checkSignature } from './options.ts'
import { checkSubmittable } from './prepared-transaction.ts'
import { encodeReceipt } from './receipt-file.ts'
import { resultOf } from './result.ts'
import { inStepSpan } from './spans.ts'
import { timeoutSuffix } from './timeout-suffix.ts'
import { Transaction } from './transaction.ts'

/** Appended to a gateway.ProposedTransaction, in which Fabric's clients skip it as an unknown field. */
const ProposalOptions = message('heddle.ProposalOptions', { allowConflicts: bool(1000) })

/** A proposal without its signature. */
interface ProposalData {
  readonly channel: string
  readonly chaincode: string
  readonly transactionId: string
  readonly proposalBytes: Uint8Array
  readonly organizations: readonly string[] | undefined
  readonly avoidConflicts?: boolean | undefined
  readonly signal: AbortSignal | undefined
  /** Whether the enclosing call already holds a permit. */
  readonly hasPermit?: boolean
  readonly hasChosenNonce?: boolean
}

/**
 * The first step of a transaction: a request to a chaincode. `endorse` turns it into a {@link Transaction}, and
 * `evaluate` runs it as a query. The gateway's signer signs it when it is sent, unless {@link Proposal.withSignature}
 * supplied a signature.
 */
export class Proposal {
  private readonly context: GatewayContext
  private readonly data: ProposalData
  private readonly signature: Uint8Array | undefined

  /** @internal */
  constructor(context: GatewayContext, data: ProposalData, signature?: Uint8Array) {
    this.context = context
    this.data = data
    this.signature = signature
  }

  getTransactionId(): string {
    return this.data.transactionId
  }

  /**
   * Returns a gateway.ProposedTransaction, including any signature, for offline signing. Restore it with
   * `gateway.newSignedProposal`.
   */
  getBytes(): Uint8Array {
    const proposed = ProposedTransaction.encode({
      transactionId: this.data.transactionId,
      proposal: {
        proposalBytes: this.data.proposalBytes,
        ...(this.signature !== undefined ? { signature: this.signature } : {}),
      },
      endorsingOrganizations: this.data.organizations ?? [],
    })
    return this.data.avoidConflicts === false ? concatBytes(proposed, ProposalOptions.encode({ allowConflicts: true })) : proposed
  }

  /** Returns the bytes to sign, for a signer that needs the whole message instead of its digest, as Ed25519 does. */
  getMessage(): Uint8Array {
    return Uint8Array.from(this.data.proposalBytes)
  }

  /** Returns the SHA-256 digest to sign. */
  getDigest(): Uint8Array {
    return sha256(this.data.proposalBytes)
  }

  /**
   * Returns a copy with a signature over the digest or the message, in DER for ECDSA.
   *
   * @throws GatewayError GATEWAY_BAD_ARGUMENT
   */
  withSignature(signature: Uint8Array): Proposal {
    checkSignature(signature)
    return new Proposal(this.context, this.data, signature)
  }

  /**
   * Runs the chaincode on one peer and returns its result. Nothing is written to the ledger.
   *
   * @throws EvaluateError
   */
  evaluate(): Promise<Buffer> {
    const { context, data } = this
    const problems: string[] = []
    const timeoutError = (cause: unknown) =>
      new EvaluateError(
        'EVALUATE_TIMEOUT',
        `query ${data.chaincode} got no response ${timeoutSuffix(context.timeouts, 'evaluate', data.signal, problems)}`,
        { transactionId: data.transactionId },
        { cause },
      )
    const send = async (cancellation: Cancellation, traceparent: string | undefined) => {
      const call = await this.signed('evaluate', timeoutError, { problems, cancellation, traceparent })
      const response = await within<ChaincodeResponse>(
        context.deadlines.evaluate,
        data.signal,
        () => context.connection.evaluate(call, data.signal),
        timeoutError,
      )
      return resultOf(response.payload)
    }
    return withCallerStack(context.withPermit('evaluate', data.signal, () => this.run('evaluate', send), timeoutError))
  }

  /**
   * Collects endorsements from the requested organizations, or from enough organizations to satisfy the endorsement
   * policy.
   *
   * @throws EndorseError
   */
  endorse(): Promise<Transaction> {
    const { context, data } = this
    const { channel, transactionId: id, signal, hasPermit = false } = data
    const problems: string[] = []
    const timeoutError = (cause: unknown) =>
      new EndorseError(
        'ENDORSE_TIMEOUT',
        `transaction ${id} was not endorsed ${timeoutSuffix(context.timeouts, 'endorse', signal, problems)}`,
        { transactionId: id },
        { cause },
      )
    const send = async (cancellation: Cancellation, traceparent: string | undefined) => {
      const call = await this.signed('endorse', timeoutError, { problems, cancellation, traceparent })
      const prepared = await within<PreparedTransaction>(
        context.deadlines.endorse,
        signal,
        () => context.connection.endorse(call, signal),
        timeoutError,
      )
      checkSubmittable(call, prepared)
      // A client that signs offline could not sign the query.
      const isReadBack = data.hasChosenNonce && this.signature === undefined && context.connection.isRelayed !== true
      return new Transaction(context, { channel, transactionId: id, prepared, signal, isReadBack, traceparent })
    }
    const collect = () => this.run('endorse', send)
    return hasPermit ? collect() : withCallerStack(context.withPermit('endorse', signal, collect, timeoutError))
  }

  /**
   * Sends a read to the endorsers, and returns its receipt: a file in which they have signed the call and its result.
   * Name them with `endorsingOrganizations`, or else the chaincode's policy selects them. Nothing is submitted, and transient data is left out.
   * `verifyReceipt` of `@heddle/sdk/admin` checks the file, and refuses it if the function wrote a key or set an event.
   *
   * @throws EndorseError, with ENDORSE_REFUSED for a result that the contract marks as "evaluate only"
   */
  async receipt(): Promise<Uint8Array> {
    const unheld = new Proposal(this.context, { ...this.data, avoidConflicts: false }, this.signature)
    return encodeReceipt((await unheld.endorse()).getMessage())
  }

  private run<T>(
    step: 'evaluate' | 'endorse',
    send: (cancellation: Cancellation, traceparent: string | undefined) => Promise<T>,
  ): Promise<T> {
    return inStepSpan(step, this.data, (traceparent) =>
      this.context.untilClosed((cancellation) => send(cancellation, traceparent)),
    )
  }

  private async signed(
    step: 'evaluate' | 'endorse',
    timeoutError: (cause: unknown) => Error,
    { problems, cancellation, traceparent }: Pick<ProposalCall, 'problems' | 'cancellation' | 'traceparent'>,
  ): Promise<ProposalCall> {
    this.context.checkOpen()
    const { channel, chaincode, transactionId: id, proposalBytes, organizations, avoidConflicts, signal } = this.data
    const signature = this.context.withLowS(
      this.signature ?? (await this.context.sign(proposalBytes, step, signal, timeoutError)),
    )
    const timeout = Math.ceil(this.context.timeouts[step])
    return {
      channel,
      chaincode,
      transactionId: id,
      proposalBytes,
      signature,
      organizations,
      avoidConflicts,
      timeout,
      cancellation,
      problems,
      traceparent,
    }
  }
}

/**
 * Creates the proposal for a call.
 *
 * @param hasPermit whether the enclosing call already holds a permit
 */
export function newProposal(
  context: GatewayContext,
  channel: string,
  chaincode: string,
  call: Call,
  hasPermit = false,
): Proposal {
  context.checkOpen()
  if (context.connection.isRelayed === true && call.options.retryConflicts !== undefined)
    throw new GatewayError(
      'GATEWAY_BAD_ARGUMENT',
      'retryConflicts, fillIndexes and foldCounters are refused through a relay, which could report a conflict and then submit both transactions',
    )
  const creator = context.identity.identity
  const nonce = call.attempt?.nonce ?? call.options.nonce ?? context.nonce()
  const id = transactionId(nonce, creator)
  const { transient, isInit = false, asOfBlock = -1 } = call.options
  const proposalBytes = encodeProposal({
    channel,
    chaincode,
    transactionId: id,
    creator,
    nonce,
    now: context.clock.now(),
    args: [call.name, ...call.args],
    transient: transient === undefined ? undefined : transientMap(transient),
    isInit,
    // A peer that cannot read the past refuses an epoch, so it never answers with the present.
    epoch: asOfBlock + 1,
    decoration: call.attempt?.decoration,
  })
  return new Proposal(context, {
    channel,
    chaincode,
    transactionId: id,
    proposalBytes,
    organizations: call.options.endorsingOrganizations,
    avoidConflicts: call.options.avoidConflicts,
    signal: call.options.signal,
    hasPermit,
    hasChosenNonce: call.options.nonce !== undefined,
  })
}

/**
 * Restores a proposal from the bytes of {@link Proposal.getBytes}.
 *
 * @throws DecodeError, GatewayError GATEWAY_BAD_ARGUMENT
 */
export function restoreProposal(context: GatewayContext, bytes: Uint8Array, signature: Uint8Array | undefined): Proposal {
  checkBytes('a proposal', bytes)
  const { transactionId: id, proposal, endorsingOrganizations } = ProposedTransaction.decode(bytes)
  const proposalBytes = proposal?.proposalBytes ?? new Uint8Array(0)
  const { header } = ProposalMessage.decode(proposalBytes)
  const channelHeader = ChannelHeader.decode(Header.decode(header).channelHeader)
  // With a wrong ID, the commit status could never be found.
  if (id !== channelHeader.txId)
    throw new GatewayError('GATEWAY_BAD_ARGUMENT', `transaction ID '${id.slice(0, 100)}' does not match the ID in the proposal`)
  const chaincode = ChaincodeHeaderExtension.decode(channelHeader.extension).chaincodeId?.name ?? ''
  const known = signature ?? proposal?.signature
  return new Proposal(
    context,
    {
      channel: channelHeader.channelId,
      chaincode,
      transactionId: id,
      proposalBytes,
      organizations: endorsingOrganizations.length > 0 ? endorsingOrganizations : undefined,
      avoidConflicts: !ProposalOptions.decode(bytes).allowConflicts,
      signal: undefined,
    },
    known !== undefined && known.length > 0 ? known : undefined,
  )
}

function transientMap(transient: Readonly<Record<string, string | Uint8Array>>): Map<string, Uint8Array> {
  return new Map(Object.entries(transient).map(([key, value]) => [key, typeof value === 'string' ? utf8Bytes(value) : value]))
}
