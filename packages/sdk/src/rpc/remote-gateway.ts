import { HeddleError } from '@heddle/api'
import type { ChaincodeResponse } from '@heddle/api/chaincode-runtime'
import type { Cancellation } from '@heddle/api/internal/concurrency/cancellation'
import { firstResponse } from '@heddle/api/internal/concurrency/first-response'
import { decodeChaincodeProposalPayload, decodeProposal } from '@heddle/api/internal/model/proposal-codec'
import { Block, decoded } from '@heddle/api/model'
import type { Transport } from '@heddle/api/transport'
import type { Clock } from '@heddle/api/utilities'
import type {
  BlockWithWriteSets,
  ChaincodeEvent,
  CommitOutcome,
  EventsCall,
  GatewayConnection,
  PreparedTransaction,
  ProposalCall,
  StatusCall,
  SubmitCall,
} from '@heddle/client/internal/gateway/connection'
import {
  CommitStatusError,
  EndorseError,
  type ErrorDetail,
  EvaluateError,
  EventsError,
  GatewayError,
  reasonOf,
  SubmitError,
} from '@heddle/client/internal/gateway/errors'
import { preparedTransaction } from '@heddle/client/internal/gateway/prepared-transaction'
import { transientWithheldError, transientWithheldMessage } from '@heddle/core/internal/node/peer/gateway/endorsement-failures'
import {
  bytesPart,
  countField,
  decodeGatewayMessage,
  encodeGatewayMessage,
  GatewayCall,
  type GatewayMessage,
  PrivateBlock,
  textField,
} from './gateway-codec.ts'
import { GATEWAY } from './gateway-over-transport.ts'
import { Reachability } from './reachability.ts'

/** A peer that serves as a gateway. */
export interface TransportPeer {
  readonly node: string
  readonly mspId: string
}

export interface RemoteGatewayDeps {
  /** The client's organization. */
  readonly mspId: string
  /** Returns the client's own transport, whose connections authenticate the client. */
  readonly transport: () => Promise<Transport>
  readonly channels: () => readonly string[]
  /** Returns a channel's peers in order of preference, with those of the client's organization first. */
  readonly peers: (channel: string) => readonly TransportPeer[]
  /** Called when no peer is available, since they may have moved. Resolves with whether it has found a newer channel config. */
  readonly refresh?: (channel: string) => Promise<boolean>
  readonly clock: Clock
}

/**
 * A client for the gateway service of peers in other processes. It fails over to the next peer if one is down or
 * unresponsive.
 *
 * Applications use `connect` of @heddle/client instead. That cannot serve a process with `only: []`, since peers need not have a gRPC
 * listener.
 */
export class RemoteGateway implements GatewayConnection {
  private readonly deps: RemoteGatewayDeps
  private readonly reachability = new Map<string, Reachability>()

  constructor(deps: RemoteGatewayDeps) {
    this.deps = deps
  }

  get channels(): readonly string[] {
    return this.deps.channels()
  }

  async evaluate(call: ProposalCall, signal: AbortSignal | undefined): Promise<ChaincodeResponse> {
    const { transactionId } = call
    const request = encodeProposal(GatewayCall.EVALUATE, call)
    const answer = await this.request(
      call.channel,
      () => this.trustedPeers(call, 'evaluate'),
      request,
      signal,
      (details, cause) => {
        const message = `no peer is available to evaluate ${call.chaincode}${reasonOf(details)}`
        return new EvaluateError('EVALUATE_UNAVAILABLE', message, { transactionId, details }, { cause })
      },
    )
    return { status: countField(answer, 'status'), message: textField(answer, 'message'), payload: bytesPart(answer, 0) }
  }

  async endorse(call: ProposalCall, signal: AbortSignal | undefined): Promise<PreparedTransaction> {
    const { transactionId } = call
    const request = encodeProposal(GatewayCall.ENDORSE, call)
    const answer = await this.request(
      call.channel,
      () => this.trustedPeers(call, 'endorse'),
      request,
      signal ?? call.cancellation?.signal,
      (details, cause) => {
        const message = `no peer of ${call.channel} is available${reasonOf(details)}`
        return new EndorseError('ENDORSE_UNAVAILABLE', message, { transactionId, details }, { cause })
      },
    )
    return preparedTransaction(call, bytesPart(answer, 0))
  }

  async submit({ channel, transactionId, payload, signature }: SubmitCall, signal: AbortSignal | undefined): Promise<void> {
    const request = encodeGatewayMessage(GatewayCall.SUBMIT, { transactionId }, payload, signature)
    // It is safe to send the same bytes to several peers, because the ledger applies a transaction only once.
    const failed = (details: readonly ErrorDetail[], cause: unknown, isUnknown: boolean) =>
      isUnknown
        ? new SubmitError(
            'OUTCOME_UNKNOWN',
            `it is not known whether transaction ${transactionId} was ordered`,
            { transactionId, details },
            { cause },
          )
        : new SubmitError(
            'SUBMIT_UNAVAILABLE',
            `no peer of ${channel} accepted transaction ${transactionId}${reasonOf(details)}`,
            { transactionId, details },
            { cause },
          )
    await this.request(channel, () => this.peers(channel), request, signal, failed, true)
  }

  async commitStatus({ channel, transactionId }: StatusCall, cancellation: Cancellation | undefined): Promise<CommitOutcome> {
    const request = encodeGatewayMessage(GatewayCall.COMMIT_STATUS, { transactionId })
    const answer = await this.request(
      channel,
      () => this.peers(channel),
      request,
      cancellation?.signal,
      (_details, cause) => {
        const message = `no peer of channel ${channel} can report the status of transaction ${transactionId}`
        return new CommitStatusError('COMMIT_STATUS_UNAVAILABLE', message, { transactionId }, { cause })
      },
    )
    const outcome = { code: countField(answer, 'code'), blockNumber: countField(answer, 'blockNumber') }
    const { conflict } = answer.fields as Pick<CommitOutcome, 'conflict'>
    return conflict === undefined ? outcome : { ...outcome, conflict }
  }

  async *chaincodeEvents(
    call: EventsCall & { readonly chaincode: string },
    signal: AbortSignal,
  ): AsyncGenerator<ChaincodeEvent, void, undefined> {
    const { channel, chaincode } = call
    let { startBlock, afterTransactionId } = call
    const request = () => encodeGatewayMessage(GatewayCall.EVENTS, { chaincode, startBlock, afterTransactionId })
    for await (const item of this.read(channel, request, () => startBlock, signal)) {
      const decodedItem = decodeGatewayMessage(item)
      const event: ChaincodeEvent = {
        blockNumber: countField(decodedItem, 'blockNumber'),
        transactionId: textField(decodedItem, 'transactionId'),
        chaincodeName: textField(decodedItem, 'chaincodeName'),
        eventName: textField(decodedItem, 'eventName'),
        payload: bytesPart(decodedItem, 0),
      }
      // Record the position from which another peer would resume.
      startBlock = event.blockNumber
      afterTransactionId = event.transactionId
      yield event
    }
  }

  async *blocks({ channel, startBlock }: EventsCall, signal: AbortSignal): AsyncGenerator<Block, void, undefined> {
    let next = startBlock
    const request = () => encodeGatewayMessage(GatewayCall.BLOCKS, { startBlock: next })
    for await (const item of this.read(channel, request, () => next, signal)) {
      const block = Block.decode(item)
      next = block.number + 1
      yield block
    }
  }

  async *blocksWithWriteSets(
    { channel, startBlock }: EventsCall,
    signal: AbortSignal,
  ): AsyncGenerator<BlockWithWriteSets, void, undefined> {
    let next = startBlock
    const request = () => encodeGatewayMessage(GatewayCall.PRIVATE_BLOCKS, { startBlock: next })
    for await (const item of this.read(channel, request, () => next, signal, this.deps.mspId)) {
      const { block: bytes, writeSets } = PrivateBlock.decode(item)
      const block = Block.decode(bytes)
      next = block.number + 1
      yield { block, writeSets }
    }
  }

  /** Returns the peers that may see a proposal. With transient data, these belong to the client's organization or to one that it names. */
  private trustedPeers(call: ProposalCall, step: 'evaluate' | 'endorse'): readonly TransportPeer[] {
    const { channel, transactionId, proposalBytes, organizations } = call
    this.checkChannel(channel)
    const peers = this.peers(channel)
    if (decoded(() => decodeChaincodeProposalPayload(decodeProposal(proposalBytes).payload).transientMap.size) === 0) return peers
    const trusted = peers.filter(({ mspId }) => mspId === this.deps.mspId || organizations?.includes(mspId))
    if (trusted.length > 0 || organizations !== undefined) return trusted
    if (step === 'endorse') throw transientWithheldError(call, this.deps.mspId)
    throw new EvaluateError('EVALUATE_UNAVAILABLE', transientWithheldMessage(call, this.deps.mspId), {
      transactionId,
      details: [],
    })
  }

  /** Sends a request and returns the first response, failing over if a peer is down or unresponsive. */
  private async request(
    channel: string,
    peers: () => readonly TransportPeer[],
    request: Uint8Array,
    signal: AbortSignal | undefined,
    unavailable: (details: readonly ErrorDetail[], cause: unknown, isUnknown: boolean) => HeddleError,
    isSubmission = false,
  ): Promise<GatewayMessage> {
    this.checkChannel(channel)
    const nodes = peers()
    const transport = await this.deps.transport()
    const details: ErrorDetail[] = []
    let cause: unknown
    let isUnknown = false
    let rejection: HeddleError | undefined
    const answer = await firstResponse<TransportPeer, GatewayMessage>({
      nodes,
      request: async ({ node }, onUnresponsive) => {
        const reachability = this.reachabilityOf(node)
        const pending = transport.request({ to: node, service: GATEWAY, channel }, request, signal, () => {
          reachability.markUnresponsive()
          onUnresponsive()
        })
        return decodeGatewayMessage(await reachability.track(pending))
      },
      failed: (error, { node, mspId }, isOpen) => {
        const canFailOver = isTransportFailure(error) || isUnavailable(error)
        // A rejection is not final while another peer may have accepted the transaction.
        const isAnswered = !canFailOver && !(isSubmission && (isUnknown || isOpen))
        if (signal?.aborted === true || isAnswered || !(error instanceof HeddleError)) throw error
        if (!canFailOver && !isUnknown) rejection ??= error
        isUnknown ||= isTransportFailure(error) && error.duty === 'ask-status'
        details.push({ node, mspId, code: error.code, message: error.message })
        cause = error
      },
    })
    if (answer !== undefined) return answer
    if (!isUnknown && rejection !== undefined) throw rejection
    // A peer's own report about the nodes behind it is more informative than a wrapper error.
    if (!isUnknown && isUnavailable(cause)) throw cause
    if (!isUnknown && (await this.deps.refresh?.(channel)) === true)
      return this.request(channel, peers, request, signal, unavailable, isSubmission)
    throw unavailable(details, cause, isUnknown)
  }

  /** Reads a stream, and resumes it on another peer if the current one fails. */
  private async *read(
    channel: string,
    request: () => Uint8Array,
    position: () => number | undefined,
    signal: AbortSignal,
    onlyMspId?: string,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    this.checkChannel(channel)
    const transport = await this.deps.transport()
    let cause: unknown
    // Each peer may fail once between consecutive items.
    const failed = new Set<string>()
    while (!signal.aborted) {
      const peer = this.peers(channel).find(({ node, mspId }) => !failed.has(node) && mspId === (onlyMspId ?? mspId))
      if (peer === undefined && (await this.deps.refresh?.(channel)) === true) {
        failed.clear()
        continue
      }
      if (peer === undefined) {
        const data = { channel, nextBlock: position() }
        throw new EventsError(
          'EVENTS_UNAVAILABLE',
          `no peer of ${onlyMspId === undefined ? '' : `${onlyMspId} on `}channel ${channel} is available`,
          data,
          { cause },
        )
      }
      try {
        for await (const item of transport.stream({ to: peer.node, service: GATEWAY, channel }, request(), signal)) {
          failed.clear()
          yield item
        }
        return
      } catch (error) {
        if (signal.aborted) return
        if (!isTransportFailure(error) && !isUnavailable(error)) throw error
        // Without a position, resuming would silently lose the items in between.
        if (position() === undefined && !NEVER_OPENED_CODES.has(error.code)) throw error
        cause = error
        failed.add(peer.node)
      }
    }
  }

  /** Returns the peers in order of preference. Those that were recently down or unresponsive come last. */
  private peers(channel: string): readonly TransportPeer[] {
    const isAvailable = ({ node }: TransportPeer): boolean =>
      this.reachabilityOf(node).alive && !this.reachabilityOf(node).isUnresponsive
    const all = this.deps.peers(channel)
    return [...all.filter(isAvailable), ...all.filter((peer) => !isAvailable(peer))]
  }

  private reachabilityOf(node: string): Reachability {
    let known = this.reachability.get(node)
    if (known === undefined) {
      known = new Reachability(this.deps.clock)
      this.reachability.set(node, known)
    }
    return known
  }

  private checkChannel(channel: string): void {
    const { channels } = this
    if (channels.includes(channel)) return
    throw new GatewayError('GATEWAY_UNKNOWN_CHANNEL', `unknown channel '${channel.slice(0, 100)}'`, { channels })
  }
}

/** The error codes of a stream that never opened. */
const NEVER_OPENED_CODES: ReadonlySet<string> = new Set(['TRANSPORT_UNREACHABLE', 'TRANSPORT_NO_SERVICE', 'TRANSPORT_BUSY'])

function encodeProposal(
  kind: number,
  { transactionId, chaincode, organizations, avoidConflicts, timeout, proposalBytes, signature }: ProposalCall,
): Uint8Array {
  return encodeGatewayMessage(
    kind,
    { transactionId, chaincode, organizations, avoidConflicts, timeout },
    proposalBytes,
    signature,
  )
}

/** Returns whether the transport failed rather than the request, in which case another peer may be tried. */
function isTransportFailure(error: unknown): error is HeddleError {
  return (
    error instanceof HeddleError &&
    (error.code.startsWith('TRANSPORT_') || error.code === 'NODE_STOPPED') &&
    error.code !== 'TRANSPORT_TOO_LARGE'
  )
}

/**
 * The error codes of a peer that is stopping or cannot reach the nodes that it needs. Nothing was done, and another
 * peer may succeed.
 */
const UNAVAILABLE_CODES: ReadonlySet<string> = new Set([
  'EVALUATE_UNAVAILABLE',
  'ENDORSE_UNAVAILABLE',
  'SUBMIT_UNAVAILABLE',
  'COMMIT_STATUS_UNAVAILABLE',
  'EVENTS_UNAVAILABLE',
])

function isUnavailable(error: unknown): error is HeddleError {
  return error instanceof HeddleError && UNAVAILABLE_CODES.has(error.code)
}
