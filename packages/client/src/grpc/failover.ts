import { addAbortListener } from 'node:events'
import { setTimeout } from 'node:timers/promises'
import { Cancellation } from '@heddle/api/internal/concurrency/cancellation'
import { firstResponse } from '@heddle/api/internal/concurrency/first-response'
import type { HeddleError } from '@heddle/api/internal/model/errors'
import type { ProblemList } from '../gateway/connection.ts'
import { isStillRunning } from '../gateway/errors.ts'
import { HEARTBEAT_INTERVAL_MS } from '../protocol/limits.ts'
import { GrpcChannel, type GrpcEndpoint } from './grpc-channel.ts'
import { TICK_MS } from './limits.ts'
import { type LinkUser, PeerLink, type SessionSchedule } from './peer-link.ts'
import {
  cannotReadPast,
  describe,
  isLost,
  isNotConnected,
  isNotFound,
  isOutage,
  isOverload,
  noPeerError,
  type PeerFailure,
  type Step,
  stepError,
} from './step-errors.ts'

/** A peer that a gateway may call. */
export interface GatewayPeer extends GrpcEndpoint {
  readonly mspId: string
  /** Whether the application believes this peer as much as the current one, even while that one works. */
  readonly isTrusted?: boolean
}

/** Another peer claims to have blocks that the gateway's peer has lacked for some time. Nobody has verified the claim. */
export interface LagReport {
  readonly channel: string
  /** The name or address of the gateway's peer, and its number of blocks. */
  readonly peer: string
  readonly height: number
  readonly claimant: string
  readonly claimedHeight: number
}

/** A step of a transaction, or a short read for a listener. */
export interface FailoverCall {
  readonly step: Step
  readonly channel: string
  readonly transactionId?: string
  /** For all peers together. */
  readonly timeoutMs: number
  readonly problems?: ProblemList | undefined
  /** Restricts the call to one peer. */
  readonly only?: GatewayPeer | undefined
}

/** The try of one call at one peer. */
export interface Attempt extends LinkUser {
  readonly peer: GatewayPeer
  readonly link: PeerLink
  readonly cancellation: Cancellation
  /** Returns the whole milliseconds until the call's deadline, and at least 1. */
  timeLeft(): number
  /** Reports that the peer works, but lacks a block so far. That block may not exist, so only the trusted peers are asked for it. */
  onBehind(problem: string): void
}

interface Peer extends SessionSchedule {
  readonly endpoint: GatewayPeer
  link: PeerLink
}

/**
 * Chooses the peer for each call. All calls on a channel go to one peer, because only that peer can hold proposals that conflict. The next
 * peer takes its place when it fails. It stays in that place when the first is back, since each move can cost conflicts.
 *
 * A peer that answers with an error has not failed, because others can cause errors. The next peer then serves only that call, unless it is trusted.
 *
 * Every call is safe to repeat. A proposal changes nothing, and the ledger applies an envelope only once.
 */
export class Failover {
  private readonly peers: readonly Peer[]
  /** By channel, the peers in the order in which they are tried, if that has changed. */
  private readonly orders = new Map<string, readonly Peer[]>()
  /** The open streams. Aborting one makes its listener resume at the current peer. */
  private readonly streams = new Set<{ readonly channel: string; readonly peer: Peer; readonly moved: AbortController }>()
  /** By channel, the peer and height of the last report, which all listeners would otherwise repeat. */
  private readonly reported = new Map<string, string>()
  private isClosed = false

  /** @throws ConnectError CONNECT_BAD_ARGUMENT for unusable TLS settings */
  constructor(
    endpoints: readonly GatewayPeer[],
    usesSessions: boolean,
    private readonly onPeerBehind: (report: LagReport) => unknown = warnOfLag,
  ) {
    this.peers = endpoints.map((endpoint) => {
      const peer = { endpoint, notBefore: usesSessions ? 0 : Number.POSITIVE_INFINITY, failures: 0 }
      return Object.assign(peer, { link: new PeerLink(() => new GrpcChannel(endpoint), peer) })
    })
  }

  get all(): readonly GatewayPeer[] {
    return this.peers.map(({ endpoint }) => endpoint)
  }

  /**
   * Returns the first response. A slow peer keeps its attempt while the next is tried, because it may only be busy.
   *
   * @throws the error of the call's step
   */
  async call<T>(call: FailoverCall, cancellation: Cancellation | undefined, send: (attempt: Attempt) => Promise<T>): Promise<T> {
    const { step, channel, transactionId, problems } = call
    const expires = performance.now() + call.timeoutMs
    const timeLeft = () => Math.max(1, Math.ceil(expires - performance.now()))
    const attempts: Attempt[] = []
    const failures: PeerFailure[] = []
    let isSettled = false
    const isOver = () => isSettled || this.isClosed || cancellation?.canceled === true || timeLeft() === 1
    const cancelAll = (): void => {
      for (const attempt of attempts) attempt.cancellation.cancel(new Error('the call has ended'))
    }

    let askTrusted: ((behind: Peer) => void) | undefined

    const tryAt = async (peer: Peer, tryNext: () => void, isRepeat = false): Promise<{ peer: Peer; value: T }> => {
      const link = this.linkTo(peer)
      let isSlow = false
      const onSlow = (problem: string): void => {
        if (isSlow || isOver()) return
        isSlow = true
        problems?.push(`${peer.endpoint.name}: ${problem}`)
        tryNext()
      }
      const onBehind = (problem: string): void => {
        if (isSlow || isOver()) return
        problems?.push(`${peer.endpoint.name}: ${problem}`)
        askTrusted?.(peer)
      }
      const attempt = { peer: peer.endpoint, link, cancellation: new Cancellation(), timeLeft, isCall: true, onSlow, onBehind }
      attempts.push(attempt)
      if (cancellation?.canceled === true) cancelAll()
      const entered = link.enter(attempt)
      try {
        return { peer, value: await send(attempt) }
      } catch (cause) {
        const error = stepError(step, cause, peer.endpoint.name, transactionId)
        failures.push({ peer: peer.endpoint, error })
        if (isNotConnected(cause)) link.onNotConnected()
        if (attempts.length > 1 && isStillRunning(error)) {
          // An earlier attempt has reached the endorsers, and their work on it will end.
          await setTimeout(TICK_MS)
          if (!isOver()) return await tryAt(peer, tryNext, isRepeat)
        }
        if (isOver() || !isLost(cause)) throw error
        link.heights.clear()
        // A proxy can end a stream or a connection although the peer is fine. If the peer is gone, this fails at once.
        if (isRepeat) throw error
        return await tryAt(peer, tryNext, true)
      } finally {
        link.leave(entered)
      }
    }

    const nodes = call.only ? this.peers.filter(({ endpoint }) => endpoint === call.only) : this.inOrder(channel)
    const failed = (cause: unknown, _: Peer, othersInFlight: boolean): void => {
      const error = cause as HeddleError
      // A refusal says nothing about a copy of the envelope that another attempt may have delivered.
      const mayBeOrdered = step === 'submit' && (othersInFlight || failures.some((each) => each.error.code === 'OUTCOME_UNKNOWN'))
      if (isFinal(error) && !(mayBeOrdered && error.code !== 'SUBMIT_CHAIN_DIFFERS')) throw error
      if (isOver() && !othersInFlight) throw noPeerError(step, failures)
      problems?.push(describe(failures.at(-1)!))
    }
    try {
      const answer = new Promise<{ peer: Peer; value: T } | undefined>((resolve, reject) => {
        askTrusted = (behind) => {
          askTrusted = undefined
          for (const peer of nodes) if (peer !== behind && peer.endpoint.isTrusted) tryAt(peer, () => {}).then(resolve, () => {})
        }
        firstResponse({ nodes, request: tryAt, failed }).then(resolve, reject)
      })
      cancellation?.notify(cancelAll)
      const answered = await answer
      if (answered === undefined) throw noPeerError(step, failures)
      // Calls that began before a move must not undo it.
      if (answered.peer !== nodes[0] && nodes === this.inOrder(channel)) {
        // Without a failure, the gateway's peer has stayed silent.
        const own = failures.findLast(({ peer }) => peer === nodes[0]!.endpoint)
        if (answered.peer.endpoint.isTrusted || own === undefined || isOutage(own.error)) this.moveTo(channel, answered.peer)
      }
      return answered.value
    } finally {
      isSettled = true
      cancellation?.notify(undefined)
      if (attempts.length > 1) cancelAll()
    }
  }

  /**
   * Yields the items of a stream from the first peer that does not refuse it. A peer may lack the channel or have pruned the blocks. The stream
   * never continues on another peer by itself, because its listener knows the position.
   *
   * @param heightOf returns a peer's number of blocks, or undefined if it does not tell
   * @throws EventsError, unless the signal is aborted
   */
  async *stream<T>(
    channel: string,
    signal: AbortSignal,
    open: (link: PeerLink, signal: AbortSignal) => AsyncIterable<T>,
    heightOf: (peer: GatewayPeer) => Promise<number | undefined>,
  ): AsyncGenerator<T, void, undefined> {
    const nodes = this.inOrder(channel)
    let refusal: HeddleError | undefined
    for (const peer of nodes) {
      if (signal.aborted) return
      const link = this.linkTo(peer)
      const stream = { channel, peer, moved: new AbortController(), isCall: false, onSlow() {} }
      const ended = AbortSignal.any([signal, link.abandoned.signal, stream.moved.signal])
      const lagCheck = nodes.length > 1 ? this.checkForLag(channel, peer, heightOf) : undefined
      const entered = link.enter(stream)
      const leave = (): void => {
        clearInterval(lagCheck)
        this.streams.delete(stream)
        link.leave(entered)
      }
      // A reader that has stopped reading does not run the end of this generator.
      using _ = addAbortListener(signal, leave)
      this.streams.add(stream)
      let hasBegun = false
      try {
        for await (const item of open(link, ended)) {
          if (signal.aborted) return
          hasBegun = true
          lagCheck?.refresh()
          yield item
        }
        // Only the client ends a stream. An application must not mistake a stopping peer for that.
        throw new Error('the peer ended the stream')
      } catch (thrown) {
        if (signal.aborted) return
        const cause = ended.aborted ? ended.reason : thrown
        const error = stepError('events', cause, peer.endpoint.name)
        if (isNotConnected(cause)) link.onNotConnected()
        const isPeerFault = error.code === 'EVENTS_UNAVAILABLE' && !isLost(cause) && !isOverload(error)
        // What a spare does says nothing about the gateway's own peer.
        const [own, next = peer] = nodes
        const mayMove = next.endpoint.isTrusted || link.abandoned.signal.aborted || isOutage(error)
        if (peer === own && isPeerFault && mayMove && nodes === this.inOrder(channel)) this.moveTo(channel, next)
        if (hasBegun || (error.duty === 'retry' && (!isPeerFault || nodes !== this.inOrder(channel)))) throw error
        if (refusal?.code === 'EVENTS_WRONG_LEDGER') continue
        if (refusal === undefined || error.duty === 'retry' || error.code === 'EVENTS_WRONG_LEDGER') refusal = error
      } finally {
        leave()
      }
    }
    throw refusal
  }

  /** Closes each connection once its calls have ended. */
  close(): void {
    this.isClosed = true
    for (const { link } of this.peers) link.retire()
  }

  /**
   * While a stream is quiet, compares the peers' heights. If the stream's peer lacks a block that another claimed at the last check, it
   * moves or only reports that, depending on whether the claimant is trusted.
   */
  private checkForLag(channel: string, own: Peer, heightOf: (peer: GatewayPeer) => Promise<number | undefined>): NodeJS.Timeout {
    let previous: readonly (number | undefined)[] = []
    const check = async (): Promise<void> => {
      const heights = await Promise.all(this.peers.map(({ endpoint }) => heightOf(endpoint)))
      const height = heights[this.peers.indexOf(own)] ?? Number.POSITIVE_INFINITY
      const ahead = this.peers.filter((_, i) => Math.min(previous[i] ?? 0, heights[i] ?? 0) > height)
      previous = heights
      const claimant = ahead.find(({ endpoint }) => endpoint.isTrusted) ?? ahead[0]
      if (claimant?.endpoint.isTrusted) return this.moveTo(channel, claimant)
      const peer = own.endpoint.name
      if (claimant === undefined || this.reported.get(channel) === `${peer} ${height}`) return
      this.reported.set(channel, `${peer} ${height}`)
      await this.onPeerBehind({
        channel,
        peer,
        height,
        claimant: claimant.endpoint.name,
        claimedHeight: heights[this.peers.indexOf(claimant)]!,
      })
    }
    return setInterval(
      () => void check().catch((error) => process.emitWarning(`onPeerBehind failed: ${error}`)),
      HEARTBEAT_INTERVAL_MS,
    ).unref()
  }

  private inOrder(channel: string): readonly Peer[] {
    return this.orders.get(channel) ?? this.peers
  }

  private moveTo(channel: string, peer: Peer): void {
    const index = this.peers.indexOf(peer)
    this.orders.set(channel, [...this.peers.slice(index), ...this.peers.slice(0, index)])
    // A peer that has lost the rest of the network keeps its streams open, but has nothing more to send.
    for (const stream of this.streams)
      if (stream.channel === channel && stream.peer !== peer)
        stream.moved.abort(new Error(`${peer.endpoint.name} has taken over`))
  }

  private linkTo(peer: Peer): PeerLink {
    if (peer.link.isRetired) peer.link = new PeerLink(() => new GrpcChannel(peer.endpoint), peer)
    peer.link.isRetired = this.isClosed
    return peer.link
  }
}

function warnOfLag({ channel, peer, height, claimant, claimedHeight }: LagReport): void {
  const message = `${peer} may be behind: it has ${height} blocks of channel ${channel}, and ${claimant} claims ${claimedHeight}`
  process.emitWarning(`${message}; check the peer, or list the other in the option trustedPeers`, { type: 'EventsWarning' })
}

/** The errors after which another peer may do better. A peer that lacks a channel refuses to read it, and one that has just started may know no endorsers. */
const PEER_SPECIFIC =
  /_UNAVAILABLE$|^(OUTCOME_UNKNOWN|GATEWAY_UNKNOWN_CHANNEL|COMMIT_STATUS_REFUSED|EVENTS_WRONG_LEDGER|ENDORSE_POLICY_UNSATISFIABLE)$/

/** A busy peer has not failed. Passing its load on would defeat its holds, and multiply the calls of a client that sends too many. */
function isFinal(error: HeddleError): boolean {
  return !(PEER_SPECIFIC.test(error.code) || isNotFound(error) || cannotReadPast(error)) || isOverload(error)
}
