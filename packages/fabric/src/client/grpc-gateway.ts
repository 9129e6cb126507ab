import { addAbortListener } from 'node:events'
import { decoded, EndorseRequest, EndorseResponse, EvaluateRequest, EvaluateResponse, SubmitRequest } from '@heddle/api/model'
import { type Block, type ChaincodeEvent, type GatewayConnection, HeddleError } from '@heddle/sdk'
import {
  Cancellation,
  type CommitOutcome,
  type EventsCall,
  type PreparedTransaction,
  type ProposalCall,
  preparedTransaction,
  type StatusCall,
  type SubmitCall,
} from '@heddle/sdk/host'
import type { BlockWithWriteSets, StepTimeouts } from '@heddle/sdk/types'
import { Status } from '../grpc/status.ts'
import { gatewayCall, pushedStatus, type Receipt, statusAt } from './commit-status.ts'
import type { Attempt, Failover, FailoverCall } from './failover.ts'
import { blocksAt, chaincodeEventsAt, newestBlockAt } from './grpc-events.ts'
import { ABANDON_AFTER_MS, DEADLINE_FACTOR, SLOW_PEER_MS } from './limits.ts'
import { isRefusal } from './step-errors.ts'

/** The connection of one gateway to the services gateway.Gateway and protos.Deliver of Heddle's or Fabric's peers. */
export class GrpcGateway implements GatewayConnection {
  /** It holds the TLS key and the password of a proxy, which must not appear in a logged gateway. */
  readonly #peers: Failover
  /** By channel, the request for the latest commit status that a peer has reported, and that transaction's block. */
  private readonly lastCommits = new Map<string, { readonly call: StatusCall; readonly blockNumber: number }>()
  /** The reads with which new listeners fix their start. */
  private readonly listenerStarts = new Set<Promise<unknown>>()

  constructor(
    peers: Failover,
    readonly channels: readonly string[],
    readonly hasUnlistedChannels: boolean,
    private readonly timeouts: StepTimeouts,
  ) {
    this.#peers = peers
  }

  evaluate(call: ProposalCall, signal: AbortSignal | undefined): Promise<PreparedTransaction['response']> {
    const request = EvaluateRequest.encode({ ...proposed(call), targetOrganizations: call.organizations ?? [] })
    return this.call('evaluate', call, signal, async (attempt) => {
      await this.catchUp(attempt, call.channel)
      const response = await attempt.link.call(gatewayCall('Evaluate', request, attempt.timeLeft()), attempt.cancellation)
      const { result } = EvaluateResponse.decode(response)
      if (result === undefined) throw new Error('the response has no result')
      return result
    })
  }

  endorse(call: ProposalCall, signal: AbortSignal | undefined): Promise<PreparedTransaction> {
    const request = EndorseRequest.encode({ ...proposed(call), endorsingOrganizations: call.organizations ?? [] })
    return this.call('endorse', call, call.cancellation ?? signal, async (attempt) => {
      await this.catchUp(attempt, call.channel)
      const endorse = gatewayCall('Endorse', request, attempt.timeLeft(), call.avoidConflicts === false)
      const response = await attempt.link.call(endorse, attempt.cancellation)
      const payload = decoded(() => EndorseResponse.decode(response))?.preparedTransaction?.payload
      return preparedTransaction(call, payload ?? new Uint8Array(0))
    })
  }

  async submit(call: SubmitCall, signal: AbortSignal | undefined): Promise<Receipt | undefined> {
    const { channel, transactionId, payload, signature } = call
    // A listener that the application has opened before must not start after this transaction.
    if (this.listenerStarts.size > 0) await Promise.allSettled(this.listenerStarts)
    const request = SubmitRequest.encode({ channelId: channel, transactionId, preparedTransaction: { payload, signature } })
    return this.call('submit', call, signal, async ({ link, cancellation, timeLeft }) => {
      const followUp = call.awaitsStatus === true ? pushedStatus(link, call, this.timeoutOf('commitStatus')) : undefined
      await link.call(gatewayCall('Submit', request, timeLeft()), cancellation, followUp)
      return followUp && { link, followUp }
    })
  }

  async commitStatus(call: StatusCall, cancellation: Cancellation | undefined): Promise<CommitOutcome> {
    const outcome = await this.call('commitStatus', call, cancellation, async (attempt) => {
      // A peer can answer heartbeats although it no longer gets or commits blocks.
      using _ = setTimeout(() => attempt.onSlow('it has not committed the transaction'), ABANDON_AFTER_MS)
      return await statusAt(attempt, call)
    })
    const { blockNumber } = outcome
    if (blockNumber > (this.lastCommits.get(call.channel)?.blockNumber ?? 0))
      this.lastCommits.set(call.channel, { call: { ...call, receipt: undefined }, blockNumber })
    return outcome
  }

  chaincodeEvents(call: EventsCall & { readonly chaincode: string }, signal: AbortSignal): AsyncIterable<ChaincodeEvent> {
    return this.#peers.stream(call.channel, signal, (link, ended) => chaincodeEventsAt(link, call, ended))
  }

  async *blocks(call: EventsCall, signal: AbortSignal): AsyncIterable<Block> {
    const delivered = this.#peers.stream(call.channel, signal, (link, ended) => blocksAt(link, 'Deliver', call, ended))
    for await (const { block } of delivered) yield block
  }

  blocksWithWriteSets(call: EventsCall, signal: AbortSignal): AsyncIterable<BlockWithWriteSets> {
    return this.#peers.stream(call.channel, signal, (link, ended) => blocksAt(link, 'DeliverWithPrivateData', call, ended))
  }

  readBlock(call: EventsCall, signal: AbortSignal): Promise<Block | undefined> {
    if (signal.aborted) return Promise.resolve(undefined)
    const isNewest = call.startBlock === undefined
    const timeoutMs = this.timeouts[isNewest ? 'evaluate' : 'commitStatus']
    const read = async ({ link, cancellation, timeLeft }: Attempt): Promise<Block | undefined> => {
      using _ = setTimeout(() => cancellation.cancel(new Error('it did not send the block in time')), timeLeft())
      const ended = AbortSignal.any([cancellation.signal, link.abandoned.signal])
      try {
        if (isNewest) return await newestBlockAt(link, call, ended)
        for await (const { block } of blocksAt(link, 'Deliver', call, ended)) return block
        return undefined
      } catch (error) {
        throw ended.aborted ? ended.reason : error
      }
    }
    const reading = this.withSignal({ step: 'events', channel: call.channel, timeoutMs }, signal, read).catch((error) => {
      if (signal.aborted || (error instanceof HeddleError && error.code === 'EVENTS_REFUSED')) return undefined
      throw error
    })
    if (!isNewest) return reading
    this.listenerStarts.add(reading)
    return reading.finally(() => this.listenerStarts.delete(reading))
  }

  gatewayClosed(): void {
    this.#peers.close()
  }

  /**
   * Waits until a peer has committed the client's latest transaction, so that the client reads its own writes after a move. Asking for that
   * transaction's status does this on any peer, including Fabric's.
   */
  private async catchUp(attempt: Attempt, channel: string): Promise<void> {
    const last = this.lastCommits.get(channel)
    if (last === undefined || (attempt.link.heights.get(channel) ?? 0) > last.blockNumber) return
    const { hasOnePeer } = this.#peers
    const problem = `it has not committed this gateway's transaction ${last.call.transactionId} of block ${last.blockNumber}`
    using _ = setTimeout(() => attempt.onSlow(problem), SLOW_PEER_MS)
    try {
      await statusAt(hasOnePeer ? { ...attempt, timeLeft: () => SLOW_PEER_MS } : attempt, last.call)
    } catch (error) {
      const { code = Status.UNKNOWN } = error as { code?: number }
      // The only peer may have a new ledger, as after a restart of `heddle dev`, which must not block the gateway for good.
      if (hasOnePeer && code === Status.DEADLINE_EXCEEDED) this.lastCommits.delete(channel)
      // After a refusal, the call itself gives the better error.
      else if (!isRefusal(code)) throw error
    }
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
