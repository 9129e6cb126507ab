import { addAbortListener } from 'node:events'
import { Cancellation } from '@heddle/api/internal/concurrency/cancellation'
import type { Block } from '@heddle/api/internal/model/block'
import { HeddleError } from '@heddle/api/internal/model/errors'
import {
  EndorseRequest,
  EndorseResponse,
  EvaluateRequest,
  EvaluateResponse,
  SubmitRequest,
} from '@heddle/api/internal/model/messages/gateway'
import { decoded } from '@heddle/api/internal/model/protobuf/errors'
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
} from '../gateway/connection.ts'
import type { StepTimeouts } from '../gateway/options.ts'
import { preparedTransaction } from '../gateway/prepared-transaction.ts'
import { withTraceparent } from '../protocol/traceparent.ts'
import { gatewayCall, pushedStatus, type Receipt, statusAt } from './commit-status.ts'
import type { Attempt, Failover, FailoverCall, GatewayPeer } from './failover.ts'
import { blockAt, blocksAt, chaincodeEventsAt } from './grpc-events.ts'
import { ABANDON_AFTER_MS, DEADLINE_FACTOR, SLOW_PEER_MS, TICK_MS } from './limits.ts'
import type { PeerLink } from './peer-link.ts'
import { isRefusal } from './step-errors.ts'

/** The latest transaction whose status a peer has reported. */
interface LastCommit {
  readonly call: StatusCall
  readonly blockNumber: number
  /** The peers that answer, but do not have the transaction. */
  readonly lacking: Set<GatewayPeer>
}

/** The connection of one gateway to the services gateway.Gateway and protos.Deliver of Heddle's or Fabric's peers. */
export class GrpcGateway implements GatewayConnection {
  /** Peers have the TLS key and the password of a proxy, which must not appear in a logged gateway. */
  readonly #peers: Failover
  /** By channel. */
  readonly #lastCommits = new Map<string, LastCommit>()
  /** The reads with which new listeners fix their start. */
  private readonly listenerStarts = new Set<Promise<unknown>>()

  constructor(
    peers: Failover,
    readonly channels: readonly string[],
    readonly hasUnlistedChannels: boolean,
    private readonly timeouts: StepTimeouts,
    private readonly onClosed: () => void,
  ) {
    this.#peers = peers
  }

  evaluate(call: ProposalCall, signal: AbortSignal | undefined): Promise<PreparedTransaction['response']> {
    const request = withTraceparent(
      EvaluateRequest.encode({ ...proposed(call), targetOrganizations: call.organizations ?? [] }),
      call.traceparent,
    )
    return this.call('evaluate', call, signal, async (attempt) => {
      await this.catchUp(attempt, call.channel)
      const response = await attempt.link.call(gatewayCall('Evaluate', request, attempt.timeLeft(), call), attempt.cancellation)
      const { result } = EvaluateResponse.decode(response)
      if (result === undefined) throw new Error('the response has no result')
      return result
    })
  }

  endorse(call: ProposalCall, signal: AbortSignal | undefined): Promise<PreparedTransaction> {
    const request = withTraceparent(
      EndorseRequest.encode({ ...proposed(call), endorsingOrganizations: call.organizations ?? [] }),
      call.traceparent,
    )
    return this.call('endorse', call, call.cancellation ?? signal, async (attempt) => {
      await this.catchUp(attempt, call.channel)
      const endorse = gatewayCall('Endorse', request, attempt.timeLeft(), call)
      const response = await attempt.link.call(endorse, attempt.cancellation)
      const payload = decoded(() => EndorseResponse.decode(response))?.preparedTransaction?.payload
      return preparedTransaction(call, payload ?? new Uint8Array(0))
    })
  }

  async submit(call: SubmitCall, signal: AbortSignal | undefined): Promise<Receipt | undefined> {
    const { channel, transactionId, payload, signature } = call
    // A listener that the application has opened before must not start after this transaction.
    if (this.listenerStarts.size > 0) await Promise.allSettled(this.listenerStarts)
    const request = withTraceparent(
      SubmitRequest.encode({ channelId: channel, transactionId, preparedTransaction: { payload, signature } }),
      call.traceparent,
    )
    return this.call('submit', call, signal, async ({ link, cancellation, timeLeft }) => {
      const followUp = call.awaitsStatus === true ? pushedStatus(link, call, this.timeoutOf('commitStatus')) : undefined
      await link.call(gatewayCall('Submit', request, timeLeft(), call), cancellation, followUp)
      return followUp && { link, followUp }
    })
  }

  async commitStatus(call: StatusCall, cancellation: Cancellation | undefined): Promise<CommitOutcome> {
    const outcome = await this.call('commitStatus', call, cancellation, async (attempt) => {
      // A peer can answer heartbeats although it no longer gets or commits blocks.
      using _ = setTimeout(() => attempt.onBehind('it has not committed the transaction'), ABANDON_AFTER_MS)
      return await statusAt(attempt, call)
    })
    const { blockNumber } = outcome
    if (blockNumber > (this.#lastCommits.get(call.channel)?.blockNumber ?? 0))
      this.#lastCommits.set(call.channel, { call: { ...call, receipt: undefined }, blockNumber, lacking: new Set() })
    return outcome
  }

  chaincodeEvents(call: EventsCall & { readonly chaincode: string }, signal: AbortSignal): AsyncIterable<ChaincodeEvent> {
    return this.stream(call, signal, (link, ended) => chaincodeEventsAt(link, call, ended))
  }

  async *blocks(call: EventsCall, signal: AbortSignal): AsyncIterable<Block> {
    for await (const { block } of this.stream(call, signal, (link, ended) => blocksAt(link, 'Deliver', call, ended))) yield block
  }

  blocksWithWriteSets(call: EventsCall, signal: AbortSignal): AsyncIterable<BlockWithWriteSets> {
    return this.stream(call, signal, (link, ended) => blocksAt(link, 'DeliverWithPrivateData', call, ended))
  }

  readBlock(call: EventsCall, signal: AbortSignal): Promise<Block | undefined> {
    if (signal.aborted) return Promise.resolve(undefined)
    const reading = this.readBest(call, signal).catch((error) => {
      if (signal.aborted || (error instanceof HeddleError && error.code === 'EVENTS_REFUSED')) return undefined
      throw error
    })
    if (call.startBlock !== undefined) return reading
    this.listenerStarts.add(reading)
    return reading.finally(() => this.listenerStarts.delete(reading))
  }

  gatewayClosed(): void {
    this.#peers.close()
    this.onClosed()
  }

  /**
   * Waits until a peer has committed the client's latest transaction, so that the client reads its own writes after a move. Asking for that
   * transaction's status does this on any peer, including Fabric's.
   */
  private async catchUp(attempt: Attempt, channel: string): Promise<void> {
    const last = this.#lastCommits.get(channel)
    if (last === undefined || (attempt.link.heights.get(channel) ?? 0) > last.blockNumber) return
    const { link, peer } = attempt
    const { timesHeard } = link
    const waiting = new Cancellation()
    attempt.cancellation.notify((reason) => waiting.cancel(reason))
    let isGone = false
    const check = (): void => {
      if (link.timesHeard > timesHeard) last.lacking.add(peer)
      // If even the peer that reported it lacks the transaction, the ledger was restored or replaced. That must not block the gateway for good.
      isGone = last.lacking.size === this.#peers.all.length
      if (isGone) waiting.cancel(undefined)
      else
        attempt.onSlow(
          `it has not committed this gateway's transaction ${last.call.transactionId} of block ${last.blockNumber}; if the ledger was restored, open a new gateway`,
        )
    }
    using _ = setInterval(check, SLOW_PEER_MS)
    try {
      await statusAt({ ...attempt, cancellation: waiting }, last.call)
      last.lacking.delete(peer)
    } catch (error) {
      if (isGone && this.#lastCommits.get(channel) === last) this.#lastCommits.delete(channel)
      // After a refusal, the call itself gives the better error.
      if (!isGone && !isRefusal((error as { code: number }).code)) throw error
    }
  }

  private stream<T>(call: EventsCall, signal: AbortSignal, open: (link: PeerLink, ended: AbortSignal) => AsyncIterable<T>) {
    const heightOf = async (peer: GatewayPeer) => {
      const newest = await this.read({ ...call, startBlock: undefined }, signal, peer).catch(() => undefined)
      return newest && newest.number + 1
    }
    return this.#peers.stream(call.channel, signal, open, heightOf)
  }

  /** The current peer may be halted or far behind, or have pruned the block. So the trusted ones get a moment to do better. */
  private async readBest(call: EventsCall, signal: AbortSignal): Promise<Block | undefined> {
    const current = await this.read(call, signal)
    const { all } = this.#peers
    if (all.length === 1 || (call.startBlock !== undefined && current !== undefined)) return current
    const moment = AbortSignal.any([signal, AbortSignal.timeout(TICK_MS)])
    const others = await Promise.all(
      all.filter(({ isTrusted }) => isTrusted).map((peer) => this.read(call, moment, peer).catch(() => undefined)),
    )
    return others.reduce((best, each) => ((each?.number ?? -1) > (best?.number ?? -1) ? each : best), current)
  }

  private read(call: EventsCall, signal: AbortSignal, only?: GatewayPeer): Promise<Block | undefined> {
    // A numbered block may be large, or not there yet.
    const timeoutMs = this.timeouts[call.startBlock === undefined ? 'evaluate' : 'commitStatus']
    return this.withSignal({ step: 'events', channel: call.channel, timeoutMs, only }, signal, (attempt) =>
      blockAt(attempt, call),
    )
  }

  private call<T>(
    step: keyof StepTimeouts,
    { channel, transactionId, problems }: ProposalCall | SubmitCall | StatusCall,
    cancel: Cancellation | AbortSignal | undefined,
    send: (attempt: Attempt) => Promise<T>,
  ): Promise<T> {
    const call = { step, channel, transactionId, problems, timeoutMs: this.timeoutOf(step) }
    const prepared = (attempt: Attempt) => attempt.link.prepare()?.then(() => send(attempt)) ?? send(attempt)
    return cancel instanceof AbortSignal ? this.withSignal(call, cancel, prepared) : this.#peers.call(call, cancel, prepared)
  }

  private async withSignal<T>(call: FailoverCall, signal: AbortSignal, send: (attempt: Attempt) => Promise<T>): Promise<T> {
    const cancellation = new Cancellation()
    // Many calls may share one signal, and Node warns about more than ten listeners on it.
    using _ = addAbortListener(AbortSignal.any([signal]), () => cancellation.cancel(signal.reason))
    return await this.#peers.call(call, cancellation, send)
  }

  private timeoutOf(step: keyof StepTimeouts): number {
    return Math.ceil(this.timeouts[step] * DEADLINE_FACTOR)
  }
}

function proposed({ channel, transactionId, proposalBytes, signature }: ProposalCall) {
  return { channelId: channel, transactionId, proposedTransaction: { proposalBytes, signature } }
}
