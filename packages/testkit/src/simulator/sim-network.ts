import type { RemoteNode, Route, Transport } from '@heddle/api/transport'
import type { Rng } from './rng.ts'
import type { Owner, Scheduler } from './scheduler.ts'
import type { SimLink } from './sim-stream.ts'
import { SimTransport } from './sim-transport.ts'
import { Uplink, wireBytes } from './uplink.ts'

/** How the network of one seed behaves. Times are in milliseconds and rates are probabilities. */
export interface NetworkTraits {
  /** The one-way latency. */
  readonly latency: number
  /** The maximum extra delay of a message. Without `ordered`, it reorders messages. */
  readonly jitter: number
  /** Whether the one-way messages of a link arrive in order, as on a single connection. */
  readonly ordered: boolean
  readonly loss: number
  /** The rate at which one-way messages are delivered again, possibly much later. */
  readonly replay: number
  /** The maximum delay of a replayed message. */
  readonly replayDelay: number
  /** The rate per message at which a stream or request breaks. */
  readonly breaks: number
}

export interface NetworkCounts {
  sent: number
  delivered: number
  lost: number
  replayed: number
  overtaken: number
  /** Streams and requests that broke. */
  broken: number
}

/** Lets checkers observe one-way messages. */
export interface MessageProbe<T = unknown> {
  /** Called when a message is sent, before any fault. The returned token identifies the message in later calls. */
  sent(from: string, route: Route, message: Uint8Array): T
  /** Rare messages are saved for replay more often, because an old vote is more dangerous than an old heartbeat. */
  isRare?(token: T): boolean
  /** Called just before each delivery, including replays. */
  delivered?(to: string, token: T): void
  /** Called when a message or its replay is dropped. */
  lost?(token: T, reason: string): void
}

type SavedMessage = readonly [from: RemoteNode, to: string, key: string, message: Uint8Array, tokens: readonly unknown[]]

/** One direction of the link between two nodes. */
interface Direction {
  /** Messages are dropped while this is above zero. */
  cuts: number
  /** The number of calls of `loseInFlight`. A message is lost if that changes on its way. */
  losses: number
  /** Messages are delayed until this time. */
  stalledUntil: number
  lastArrival: number
  /** The last arrival of an urgent message. Urgent messages overtake the others. */
  lastUrgent: number
}

/** The range of time that a node takes to notice a broken connection. */
const DISCONNECT_DELAY_MS = [200, 3_000] as const
const MAX_SAVED_MESSAGES = 64
/** The size of the buffer that small messages share. */
const SLAB_BYTES = 1 << 16

/** A network of named nodes, into which the simulation injects faults. */
export class SimNetwork {
  readonly counts: NetworkCounts = { sent: 0, delivered: 0, lost: 0, replayed: 0, overtaken: 0, broken: 0 }
  readonly scheduler: Scheduler
  readonly rng: Rng
  traits: NetworkTraits
  /** Returns the latency of one link, in place of `traits.latency`. */
  latencyOf: ((from: string, to: string) => number) | undefined
  /** Called for each message, request, response and stream item that a node sends, with its bytes on the wire. */
  onTraffic: ((from: string, to: string, bytes: number) => void) | undefined
  private bandwidth = Number.POSITIVE_INFINITY
  private readonly probes: MessageProbe[] = []
  private readonly nodes = new Map<string, SimTransport>()
  private readonly directions = new Map<string, Map<string, Direction>>()
  private readonly links = new Set<SimLink>()
  /** Messages saved for `replaySaved`, which is called during elections, for example. */
  private saved: SavedMessage[] = []
  private slab = new Uint8Array(SLAB_BYTES)
  private used = 0

  constructor(scheduler: Scheduler, traits: NetworkTraits, rng: Rng) {
    this.scheduler = scheduler
    this.traits = traits
    this.rng = rng
  }

  /** Returns the transport of an incarnation. It is reachable from `start` until `stop` or the incarnation's death. */
  connect(self: RemoteNode, owner: Owner): Transport {
    return new SimTransport(this, self, owner, new Uplink(this.scheduler))
  }

  /** Sets what each node can send, in bytes per millisecond. It applies at once, also to the messages that wait. */
  setBandwidth(bandwidth: number): void {
    this.bandwidth = bandwidth
    for (const { uplink } of this.nodes.values()) uplink.setBandwidth(bandwidth)
  }

  /** Shows every one-way message to a probe, in addition to the earlier ones. */
  addProbe<T>(probe: MessageProbe<T>): void {
    this.probes.push(probe)
  }

  /** Drops the one-way messages that are on their way from one node to another. */
  loseInFlight(from: string, to: string): void {
    this.direction(from, to).losses++
    this.nodes.get(from)?.uplink.close((name, key) => name === to && typeof key === 'string', 'the network drops it')
  }

  /** Drops all messages from one node to another. Each cut needs its own `heal`. */
  cut(from: string, to: string): void {
    this.direction(from, to).cuts++
    this.nodes.get(from)?.uplink.close((name) => name === to, 'the link is cut')
    for (const link of [...this.links]) if (link.runsBetween(from, to)) this.breakSoon(link)
  }

  /** Undoes one cut and returns whether none remain. */
  heal(from: string, to: string): boolean {
    const direction = this.direction(from, to)
    direction.cuts = Math.max(0, direction.cuts - 1)
    return direction.cuts === 0
  }

  stall(from: string, to: string, until: number): void {
    this.direction(from, to).stalledUntil = until
  }

  /** Stops all loss, delay and replay, and lifts the limit on bandwidth. */
  healAll(latency: number): void {
    for (const directions of this.directions.values())
      for (const direction of directions.values()) {
        direction.cuts = 0
        direction.stalledUntil = 0
      }
    this.saved = []
    this.setBandwidth(Number.POSITIVE_INFINITY)
    this.traits = { latency, jitter: 0, ordered: true, loss: 0, replay: 0, replayDelay: 0, breaks: 0 }
  }

  isCut(from: string, to: string): boolean {
    return this.direction(from, to).cuts > 0
  }

  /** Removes a node. Its connections break after a delay. */
  drop(transport: SimTransport): void {
    if (this.nodes.get(transport.self) === transport) this.nodes.delete(transport.self)
    transport.uplink.close(() => true, 'the sender is down')
    for (const { uplink } of this.nodes.values()) uplink.close((to) => to === transport.self, 'the receiver is down')
    for (const link of [...this.links]) if (link.touches(transport.self)) this.breakSoon(link)
  }

  /** @internal */
  add(transport: SimTransport): void {
    this.nodes.set(transport.self, transport)
    transport.uplink.setBandwidth(this.bandwidth)
  }

  /** @internal */
  find(name: string): SimTransport | undefined {
    const node = this.nodes.get(name)
    return node?.owner.alive === true ? node : undefined
  }

  /** @internal */
  register(link: SimLink): void {
    this.links.add(link)
  }

  /** @internal */
  unregister(link: SimLink): void {
    this.links.delete(link)
    if (this.bandwidth === Number.POSITIVE_INFINITY) return
    for (const { uplink } of this.nodes.values()) uplink.close((_, key) => key === link, 'the call has ended')
  }

  /** @internal */
  breakSoon(link: SimLink): void {
    this.scheduler.after(this.rng.between(...DISCONNECT_DELAY_MS), undefined, () => link.fail())
  }

  /** @internal Returns the milliseconds until a message sent now arrives. */
  delay(from: string, to: string): number {
    const { jitter } = this.traits
    const { now } = this.scheduler
    let arrival = now + this.latency(from, to) + (jitter > 0 ? this.rng.between(0, jitter) : 0)
    const { stalledUntil } = this.direction(from, to)
    if (stalledUntil > arrival) arrival = stalledUntil
    return arrival - now
  }

  private latency(from: string, to: string): number {
    return this.latencyOf?.(from, to) ?? this.traits.latency
  }

  private direction(from: string, to: string): Direction {
    let directions = this.directions.get(from)
    if (directions === undefined) {
      directions = new Map()
      this.directions.set(from, directions)
    }
    let direction = directions.get(to)
    if (direction === undefined) {
      direction = { cuts: 0, losses: 0, stalledUntil: 0, lastArrival: 0, lastUrgent: 0 }
      directions.set(to, direction)
    }
    return direction
  }

  /** @internal Calls `sent` once a request, response or stream item has left its node. Each call counts as a connection. */
  carry(link: SimLink, from: string, to: string, length: number, sent: () => void): void {
    this.onTraffic?.(from, to, wireBytes(length))
    const uplink = this.nodes.get(from)?.uplink
    if (uplink === undefined || uplink.isInstant) sent()
    else uplink.enqueue(link, to, { length, sent })
  }

  /** @internal Transmits a one-way message. Urgent messages have a connection of their own to each receiver. */
  transmit(sender: SimTransport, route: Route, key: string, message: Uint8Array): void {
    const { self, uplink } = sender
    const { to, urgent = false } = route
    const { length } = message
    this.counts.sent++
    this.onTraffic?.(self, to, wireBytes(length))
    const tokens = this.probes.map((probe) => probe.sent(self, route, message))
    // The sender may reuse its buffer.
    const copy = this.copy(message)
    // Without a connection, a message takes no bandwidth.
    if (uplink.isInstant || this.isCut(self, to) || this.find(to) === undefined) {
      this.propagate(sender, route, key, copy, tokens)
      return
    }
    const backlog = urgent ? { queued: 0 } : sender.backlogOf(to, key)
    backlog.queued += length
    uplink.enqueue(urgent ? `urgent ${to}` : to, to, {
      length,
      sent: () => {
        backlog.queued -= length
        this.propagate(sender, route, key, copy, tokens)
      },
      dropped: (reason) => {
        backlog.queued -= length
        this.counts.lost++
        this.reportLoss(tokens, reason)
      },
    })
  }

  /** Takes a one-way message that has left its node through the faults of the network. */
  private propagate(sender: SimTransport, route: Route, key: string, copy: Uint8Array, tokens: readonly unknown[]): void {
    const { counts, scheduler, rng, traits } = this
    const from = sender.identity
    const direction = this.direction(from.name, route.to)
    if (direction.cuts > 0 || rng.chance(traits.loss)) {
      counts.lost++
      this.reportLoss(tokens, direction.cuts > 0 ? 'the link is cut' : 'the network drops it')
      return
    }
    let arrival = scheduler.now + this.delay(from.name, route.to)
    const { urgent = false } = route
    const last = urgent ? direction.lastUrgent : direction.lastArrival
    if (arrival < last) {
      if (traits.ordered) arrival = last
      else counts.overtaken++
    }
    if (arrival > last) direction[urgent ? 'lastUrgent' : 'lastArrival'] = arrival
    if (!urgent) sender.backlogOf(route.to, key).add(copy.length, scheduler.now, arrival + this.latency(route.to, from.name))
    this.deliver(from, route.to, key, copy, arrival - scheduler.now, tokens)
    if (rng.chance(traits.replay)) {
      counts.replayed++
      this.deliver(from, route.to, key, copy, arrival - scheduler.now + rng.between(0, traits.replayDelay), tokens)
      const isRare = this.probes.some((probe, i) => probe.isRare?.(tokens[i]))
      if (rng.chance(isRare ? 1 : 0.02)) this.save([from, route.to, key, copy, tokens])
    }
  }

  private reportLoss(tokens: readonly unknown[], reason: string): void {
    for (let i = 0; i < tokens.length; i++) this.probes[i]!.lost?.(tokens[i], reason)
  }

  private save(message: SavedMessage): void {
    if (this.saved.length < MAX_SAVED_MESSAGES) this.saved.push(message)
    else this.saved[this.rng.int(0, MAX_SAVED_MESSAGES - 1)] = message
  }

  /** Delivers the saved messages again within the given number of milliseconds. */
  replaySaved(within: number): void {
    const saved = this.saved
    this.saved = []
    for (const [from, to, key, message, tokens] of saved) {
      this.counts.replayed++
      this.deliver(from, to, key, message, this.rng.between(0, within), tokens)
    }
  }

  /** Small messages share a buffer, because an allocation costs more than the copy. */
  private copy(message: Uint8Array): Uint8Array {
    const { length } = message
    if (length > SLAB_BYTES / 8) return new Uint8Array(message)
    if (this.used + length > SLAB_BYTES) {
      this.slab = new Uint8Array(SLAB_BYTES)
      this.used = 0
    }
    const copy = this.slab.subarray(this.used, this.used + length)
    this.used += length
    copy.set(message)
    return copy
  }

  private deliver(
    from: RemoteNode,
    to: string,
    key: string,
    message: Uint8Array,
    delay: number,
    tokens: readonly unknown[],
  ): void {
    const direction = this.direction(from.name, to)
    const { losses } = direction
    const receive = (target: SimTransport): void => {
      this.counts.delivered++
      this.scheduler.trace.mix(message.length)
      for (let i = 0; i < tokens.length; i++) this.probes[i]!.delivered?.(to, tokens[i])
      target.receive(from, key, message)
    }
    this.scheduler.after(delay, undefined, () => {
      const target = this.find(to)
      if (target === undefined) return this.reportLoss(tokens, 'the receiver is down')
      if (direction.losses !== losses) {
        this.counts.lost++
        this.reportLoss(tokens, 'the network drops it')
        return
      }
      this.scheduler.actor = target.owner
      // Use an event of the receiver, so that the message waits while the receiver is paused.
      if (target.owner.pausedUntil > this.scheduler.now) this.scheduler.after(0, target.owner, () => receive(target))
      else receive(target)
    })
  }
}
