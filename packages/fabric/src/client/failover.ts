import { addAbortListener } from 'node:events'
import { setTimeout } from 'node:timers/promises'
import type { HeddleError } from '@heddle/sdk'
import { Cancellation, firstResponse } from '@heddle/sdk/host'
import { GrpcChannel, type GrpcEndpoint } from './grpc-channel.ts'
import { TICK_MS } from './limits.ts'
import { type LinkUser, PeerLink, type SessionSchedule } from './peer-link.ts'
import {
  describe,
  isLost,
  isNotConnected,
  isOverload,
  isStillRunning,
  noPeerError,
  type PeerFailure,
  type Step,
  stepError,
} from './step-errors.ts'

/** A peer that a gateway may call. */
export interface GatewayPeer extends GrpcEndpoint {
  readonly mspId: string
}

/** A step of a transaction, or a short read for a listener. */
export interface FailoverCall {
  readonly step: Step
  readonly channel: string
  readonly transactionId?: string
  /** For all peers together. */
  readonly timeoutMs: number
  readonly problems?: string[] | undefined
}

/** The try of one call at one peer. */
export interface Attempt extends LinkUser {
  readonly link: PeerLink
  readonly cancellation: Cancellation
  /** Returns the whole milliseconds until the call's deadline, and at least 1. */
  timeLeft(): number
}

interface Peer extends SessionSchedule {
  readonly endpoint: GatewayPeer
  link: PeerLink
}

/**
 * Chooses the peer for each call. All calls on a channel go to one peer, because only that peer can hold proposals that conflict. The next
 * peer takes its place when it fails. It stays in that place when the first is back, since each move can cost conflicts.
 *
 * Every call is safe to repeat. A proposal changes nothing, and the ledger applies an envelope only once.
 */
export class Failover {
  private readonly peers: readonly Peer[]
  /** By channel, the peers in the order in which they are tried, if that has changed. */
  private readonly orders = new Map<string, readonly Peer[]>()
  private isClosed = false

  /** @throws ConnectError CONNECT_BAD_ARGUMENT for unusable TLS settings */
  constructor(endpoints: readonly GatewayPeer[], usesSessions: boolean) {
    this.peers = endpoints.map((endpoint) => {
      const peer = { endpoint, notBefore: usesSessions ? 0 : Number.POSITIVE_INFINITY, failures: 0 }
      return Object.assign(peer, { link: new PeerLink(new GrpcChannel(endpoint), peer) })
    })
  }

  get hasOnePeer(): boolean {
    return this.peers.length === 1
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

    const tryAt = async (peer: Peer, tryNext: () => void, isRepeat = false): Promise<{ peer: Peer; value: T }> => {
      const link = this.linkTo(peer)
      let isSlow = false
      const onSlow = (problem: string): void => {
        if (isSlow || isOver()) return
        isSlow = true
        problems?.push(`${peer.endpoint.name}: ${problem}`)
        tryNext()
      }
      const attempt = { link, cancellation: new Cancellation(), timeLeft, isCall: true, onSlow }
      attempts.push(attempt)
      if (cancellation?.canceled === true) cancelAll()
      link.enter(attempt)
      try {
        return { peer, value: await send(attempt) }
      } catch (cause) {
        const error = stepError(step, cause, peer.endpoint.name, transactionId)
        failures.push({ peer: peer.endpoint, error })
        if (isNotConnected(cause)) link.retire()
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
        link.leave(attempt)
      }
    }

    const nodes = this.inOrder(channel)
    const failed = (cause: unknown, _: Peer, othersInFlight: boolean): void => {
      const error = cause as HeddleError
      // A refusal says nothing about a copy of the envelope that another attempt may have delivered.
      const mayBeOrdered = step === 'submit' && (othersInFlight || failures.some((each) => each.error.code === 'OUTCOME_UNKNOWN'))
      if (isFinal(error) && !(mayBeOrdered && error.code !== 'SUBMIT_CHAIN_DIFFERS')) throw error
      if (isOver() && !othersInFlight) throw noPeerError(step, failures)
      problems?.push(describe(failures.at(-1)!))
    }
    try {
      const answer = firstResponse({ nodes, request: tryAt, failed })
      cancellation?.notify(cancelAll)
      const answered = await answer
      if (answered === undefined) throw noPeerError(step, failures)
      // Calls that began before a move must not undo it.
      if (answered.peer !== nodes[0] && nodes === this.inOrder(channel)) this.moveTo(channel, answered.peer)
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
   * @throws EventsError, unless the signal is aborted
   */
  async *stream<T>(
    channel: string,
    signal: AbortSignal,
    open: (link: PeerLink, signal: AbortSignal) => AsyncIterable<T>,
  ): AsyncGenerator<T, void, undefined> {
    const nodes = this.inOrder(channel)
    let refusal: HeddleError | undefined
    for (const [i, peer] of nodes.entries()) {
      if (signal.aborted) return
      const link = this.linkTo(peer)
      const abandoned = link.abandoned.signal
      const user = { isCall: false, onSlow() {} }
      // A reader that has stopped reading does not run the end of this generator.
      using _ = addAbortListener(signal, () => link.leave(user))
      link.enter(user)
      let hasBegun = false
      try {
        for await (const item of open(link, AbortSignal.any([signal, abandoned]))) {
          if (signal.aborted) return
          hasBegun = true
          yield item
        }
        // Only the client ends a stream. An application must not mistake a stopping peer for that.
        throw new Error('the peer ended the stream')
      } catch (cause) {
        if (signal.aborted) return
        const error = stepError('events', abandoned.aborted ? abandoned.reason : cause, peer.endpoint.name)
        if (isNotConnected(cause)) link.retire()
        const isPeerFault = error.code === 'EVENTS_UNAVAILABLE' && (abandoned.aborted || !isLost(cause)) && !isOverload(error)
        if (isPeerFault && nodes === this.inOrder(channel)) this.moveTo(channel, nodes[(i + 1) % nodes.length]!)
        if (hasBegun || error.duty === 'retry') throw error
        refusal ??= error
      } finally {
        link.leave(user)
      }
    }
    throw refusal
  }

  /** Closes each connection once its calls have ended. */
  close(): void {
    this.isClosed = true
    for (const { link } of this.peers) link.retire()
  }

  private inOrder(channel: string): readonly Peer[] {
    return this.orders.get(channel) ?? this.peers
  }

  private moveTo(channel: string, peer: Peer): void {
    const index = this.peers.indexOf(peer)
    this.orders.set(channel, [...this.peers.slice(index), ...this.peers.slice(0, index)])
  }

  /** A new link connects at once, where grpc-js would fail calls until its backoff has passed. */
  private linkTo(peer: Peer): PeerLink {
    if (peer.link.isRetired) peer.link = new PeerLink(new GrpcChannel(peer.endpoint), peer)
    peer.link.isRetired = this.isClosed
    return peer.link
  }
}

/** The errors after which another peer may do better. A peer that lacks a channel refuses to read it, and one that has just started may know no endorsers. */
const PEER_SPECIFIC =
  /_UNAVAILABLE$|^(OUTCOME_UNKNOWN|GATEWAY_UNKNOWN_CHANNEL|COMMIT_STATUS_REFUSED|ENDORSE_POLICY_UNSATISFIABLE)$/

/** A busy peer has not failed. Passing its load on would defeat its holds, and multiply the calls of a client that sends too many. */
function isFinal(error: HeddleError): boolean {
  return !PEER_SPECIFIC.test(error.code) || isOverload(error)
}
