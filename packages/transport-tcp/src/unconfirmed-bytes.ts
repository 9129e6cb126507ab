import type { Clock, Timer } from '@heddle/api/utilities'
import { CONFIRM_AFTER_BYTES, CONFIRM_AFTER_MS, MAX_PENDING_CONFIRMATIONS } from './limits.ts'

/**
 * Counts, by route, the bytes that a connection has written and that may still be in a socket's buffer or on the wire. Node cannot ask
 * the kernel for that. Instead, a numbered ping follows the bytes, and its pong confirms everything before it. A remote side that lies
 * changes only the count of its own messages.
 */
export class UnconfirmedBytes {
  private readonly clock: Clock
  private readonly ping: (id: number) => void
  /** The bytes written since the latest ping. */
  private latest = new Map<string, number>()
  private latestBytes = 0
  /** The bytes before each unanswered ping, by the ping's ID. */
  private readonly pinged = new Map<number, ReadonlyMap<string, number>>()
  private readonly totals = new Map<string, number>()
  private lastId = 0
  private timer: Timer | undefined

  /** @param ping sends a ping after all that has been written */
  constructor(clock: Clock, ping: (id: number) => void) {
    this.clock = clock
    this.ping = ping
  }

  of(route: string): number {
    return this.totals.get(route) ?? 0
  }

  written(route: string, bytes: number): void {
    this.totals.set(route, this.of(route) + bytes)
    this.latest.set(route, (this.latest.get(route) ?? 0) + bytes)
    this.latestBytes += bytes
    this.askWhenDue()
  }

  onPong(id: number): void {
    const confirmed = this.pinged.get(id)
    if (confirmed === undefined) return
    this.pinged.delete(id)
    for (const [route, bytes] of confirmed) this.totals.set(route, this.of(route) - bytes)
    this.askWhenDue()
  }

  close(): void {
    this.timer?.cancel()
  }

  /** Small messages share one ping for each round trip. */
  private askWhenDue(): void {
    if (this.latestBytes >= CONFIRM_AFTER_BYTES && this.pinged.size < MAX_PENDING_CONFIRMATIONS) this.ask()
    else if (this.latestBytes > 0 && this.pinged.size === 0)
      this.timer ??= this.clock.setTimer(CONFIRM_AFTER_MS, () => this.ask())
  }

  private ask(): void {
    this.timer?.cancel()
    this.timer = undefined
    // Pings and pongs that only show that a node is alive have the ID 0.
    this.lastId = (this.lastId % 0xffff_ffff) + 1
    this.pinged.set(this.lastId, this.latest)
    this.latest = new Map()
    this.latestBytes = 0
    this.ping(this.lastId)
  }
}
