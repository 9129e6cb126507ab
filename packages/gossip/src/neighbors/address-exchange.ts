import type { PeerChannelHost } from '@heddle/api/dissemination'
import type { Transport } from '@heddle/api/transport'
import type { Clock, Logger, Random } from '@heddle/api/utilities'
import { deadline } from '../limits/deadline.ts'
import {
  ADDRESS_EXCHANGE_INTERVAL_MS,
  ADDRESS_REQUEST_TIMEOUT_MS,
  ADDRESS_REQUESTS_PER_ROUND,
  ISOLATION_WARNING_MS,
} from '../limits/limits.ts'
import type { Session } from '../links/session.ts'
import { Signed } from '../wire/messages.ts'

const SERVICE = 'gossip'

export interface AddressExchangeDeps {
  /** The transport is accessed only if there are peers in other processes. */
  readonly environment: { readonly transport: Pick<Transport, 'request' | 'onRequest' | 'withdraw'>; readonly clock: Clock }
  readonly random: Random
  readonly logger: Logger
  /** The joined channels, by name. */
  readonly channels: ReadonlyMap<string, { readonly host: Pick<PeerChannelHost, 'remotePeers'> }>
  /** Returns this peer's signed binding, which includes its addresses. */
  readonly own: () => Signed
  /** Called with another peer's signed binding. */
  readonly learn: (signed: Signed) => Promise<void>
  readonly mspId: string
  /** The authenticated sessions, by peer ID. */
  readonly sessions: ReadonlyMap<string, Pick<Session, 'authenticated'>>
  /** The target number of neighbors in this organization and in others. */
  readonly targetNeighbors: { readonly own: number; readonly others: number }
  /** Returns diagnostic fields for the warning that this peer is isolated. */
  readonly diagnostics: () => object
}

/**
 * Exchanges gossip addresses with the channels' peers in other processes, over the network's own transport, whose
 * addresses are in the channel configs. Bootstrap addresses are needed only where this does not suffice.
 */
export class AddressExchange {
  private readonly deps: AddressExchangeDeps
  private readonly ended = new AbortController()
  /** The channels on which this peer serves requests. */
  private readonly served = new Set<string>()
  private next = Number.NEGATIVE_INFINITY
  /** The time at which this peer last had a neighbor. Undefined after the warning was logged. */
  private isolatedSince: number | undefined

  constructor(deps: AddressExchangeDeps) {
    this.deps = deps
    this.isolatedSince = deps.environment.clock.monotonic()
  }

  /** Starts serving and sending requests on a channel. */
  join(channel: string): void {
    const { environment, channels, own, learn } = this.deps
    if (channels.get(channel)?.host.remotePeers === undefined) return
    this.served.add(channel)
    environment.transport.onRequest(SERVICE, channel, async (_from, message) => {
      await learn(Signed.decode(message))
      return Signed.encode(own())
    })
    this.next = Number.NEGATIVE_INFINITY
    this.tick()
  }

  leave(channel: string): void {
    if (this.served.delete(channel)) this.deps.environment.transport.withdraw(SERVICE, channel)
  }

  /** Starts a round if one is due. Call it periodically. */
  tick(): void {
    const { environment, channels, targetNeighbors, mspId, random, sessions } = this.deps
    if (this.served.size === 0) return
    const now = environment.clock.monotonic()
    const neighbors = [...sessions.values()].flatMap(({ authenticated }) => authenticated ?? [])
    if (neighbors.some((each) => each.mspId === mspId)) this.isolatedSince = now
    if (now < this.next) return
    this.next = now + ADDRESS_EXCHANGE_INTERVAL_MS
    // A request needs a channel that both peers are on.
    const peers = new Map<string, { readonly name: string; readonly mspId: string; readonly channel: string }>()
    for (const channel of rotated([...this.served], random))
      for (const peer of channels.get(channel)?.host.remotePeers?.() ?? []) peers.set(peer.name, { ...peer, channel })
    for (const isOwn of [true, false]) {
      const isInGroup = (each: { readonly mspId: string }): boolean => (each.mspId === mspId) === isOwn
      const group = [...peers.values()].filter(isInGroup)
      const known = new Set(neighbors.filter(isInGroup).map(({ binding }) => binding.node))
      if (isOwn)
        this.warnIfIsolated(
          group.map(({ name }) => name),
          now,
        )
      if (known.size >= (isOwn ? targetNeighbors.own : targetNeighbors.others)) continue
      const unconnected = group.filter(({ name }) => !known.has(name))
      for (const { name, channel } of rotated(unconnected, random).slice(0, ADDRESS_REQUESTS_PER_ROUND))
        void this.request(name, channel)
    }
  }

  stop(): void {
    this.ended.abort()
  }

  private async request(to: string, channel: string): Promise<void> {
    const { environment, own, learn, logger } = this.deps
    const { transport, clock } = environment
    const { signal, done } = deadline(clock, ADDRESS_REQUEST_TIMEOUT_MS, this.ended.signal)
    try {
      await learn(Signed.decode(await transport.request({ to, service: SERVICE, channel }, Signed.encode(own()), signal)))
    } catch (err) {
      logger.debug({ err, peer: to }, "failed to get a peer's gossip addresses")
    } finally {
      done()
    }
  }

  private warnIfIsolated(peers: readonly string[], now: number): void {
    const { logger, diagnostics } = this.deps
    if (peers.length === 0) this.isolatedSince = now
    if (this.isolatedSince === undefined || now - this.isolatedSince < ISOLATION_WARNING_MS) return
    this.isolatedSince = undefined
    logger.warn(
      { peers, ...diagnostics() },
      'gossip cannot reach any other peer of the organization, so this peer pulls from the orderers; check that the others are running and reachable (listen, announce, bootstrap)',
    )
  }
}

function rotated<T>(list: readonly T[], random: Random): T[] {
  const first = Math.floor(random.float() * list.length)
  return [...list.slice(first), ...list.slice(0, first)]
}
