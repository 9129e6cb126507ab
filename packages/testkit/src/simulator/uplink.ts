import type { Scheduler, SimEvent } from './scheduler.ts'

/** What TLS and the TCP transport's frame add to a message. */
const FRAME_BYTES = 32
/** What a packet carries on Ethernet, and its headers of Ethernet, IP and TCP. */
const PACKET_BYTES = 1448
const PACKET_HEADER_BYTES = 66
/** The default bounds of the TCP transport's queue for one receiver. */
const MAX_QUEUED_MESSAGES = 4096
const MAX_QUEUED_BYTES = 64 << 20

/** Returns the bytes that a link carries for a message of this length. */
export function wireBytes(length: number): number {
  return length + FRAME_BYTES + PACKET_HEADER_BYTES * Math.ceil((length + FRAME_BYTES) / PACKET_BYTES)
}

/** A message that waits for an uplink. */
export interface Transfer {
  readonly length: number
  /** Called when its last byte has left. */
  sent(): void
  dropped?(reason: string): void
}

interface Connection {
  readonly to: string
  readonly queue: Transfer[]
  queuedBytes: number
  /** The wire bytes of the first transfer that have not left yet. */
  remaining: number
}

/**
 * The link from one process into the network. Its busy connections get equal shares of the bandwidth, as TCP's flows do, and each
 * connection sends its messages in order.
 */
export class Uplink {
  private readonly scheduler: Scheduler
  /** The connections that have something to send. */
  private readonly busy = new Map<unknown, Connection>()
  private bandwidth = Number.POSITIVE_INFINITY
  private updatedAt = 0
  private timer: SimEvent | undefined

  constructor(scheduler: Scheduler) {
    this.scheduler = scheduler
  }

  /** Whether a message would leave at once, so that the caller need not queue it. */
  get isInstant(): boolean {
    return this.bandwidth === Number.POSITIVE_INFINITY && this.busy.size === 0
  }

  /** @param bandwidth in bytes per millisecond */
  setBandwidth(bandwidth: number): void {
    this.advance()
    this.bandwidth = bandwidth
    this.schedule()
  }

  /** Queues a message on the connection with the given key. A full queue drops its oldest message that has not begun to leave. */
  enqueue(key: unknown, to: string, transfer: Transfer): void {
    const connection = this.busy.get(key)
    if (connection === undefined) {
      this.advance()
      this.busy.set(key, { to, queue: [transfer], queuedBytes: transfer.length, remaining: wireBytes(transfer.length) })
      this.schedule()
      return
    }
    const { queue } = connection
    connection.queuedBytes += transfer.length
    while (queue.length > 1 && (queue.length >= MAX_QUEUED_MESSAGES || connection.queuedBytes > MAX_QUEUED_BYTES)) {
      const oldest = queue.splice(1, 1)[0]!
      connection.queuedBytes -= oldest.length
      oldest.dropped?.('the queue is full')
    }
    queue.push(transfer)
  }

  /** Drops all that waits on the matching connections. */
  close(matches: (to: string, key: unknown) => boolean, reason: string): void {
    if (this.busy.size === 0) return
    this.advance()
    for (const [key, { to, queue }] of this.busy) {
      if (!matches(to, key)) continue
      this.busy.delete(key)
      for (const transfer of queue) transfer.dropped?.(reason)
    }
    this.schedule()
  }

  /** Credits each connection with its share of the time since the last change. */
  private advance(): void {
    const elapsed = this.scheduler.now - this.updatedAt
    this.updatedAt = this.scheduler.now
    if (elapsed > 0)
      for (const connection of this.busy.values()) connection.remaining -= (elapsed * this.bandwidth) / this.busy.size
  }

  /** Sets the timer for the transfer that ends next. */
  private schedule(): void {
    if (this.timer !== undefined) this.timer.task = undefined
    let next: [unknown, Connection] | undefined
    for (const entry of this.busy) if (next === undefined || entry[1].remaining < next[1].remaining) next = entry
    if (next === undefined) return
    const [key, connection] = next
    this.timer = this.scheduler.after((connection.remaining * this.busy.size) / this.bandwidth, undefined, () => {
      this.advance()
      const transfer = connection.queue.shift()!
      connection.queuedBytes -= transfer.length
      if (connection.queue.length === 0) this.busy.delete(key)
      else connection.remaining = wireBytes(connection.queue[0]!.length)
      this.schedule()
      transfer.sent()
    })
  }
}

/** The bytes of one route's messages that are not yet known to have arrived. It needs no events, so it costs little on fast links. */
export class Backlog {
  /** The bytes that wait for the uplink. */
  queued = 0
  private readonly unconfirmed: { readonly length: number; readonly until: number }[] = []
  private inFlight = 0

  /** Counts a message that has left until the time at which the sender hears of its arrival. */
  add(length: number, now: number, until: number): void {
    this.at(now)
    this.unconfirmed.push({ length, until })
    this.inFlight += length
  }

  at(now: number): number {
    while (this.unconfirmed.length > 0 && this.unconfirmed[0]!.until <= now) this.inFlight -= this.unconfirmed.shift()!.length
    return this.queued + this.inFlight
  }
}
