import { backoffDelay, type Random, withJitter } from '@heddle/api/utilities'
import {
  BACKUP_PULL_FACTOR,
  BACKUP_PULL_INTERVAL_MS,
  FAST_RESPONSE_MS,
  FIRST_PULL_BYTES,
  MAX_PULL_BACKOFF_FACTOR,
  MIN_PULL_BYTES,
} from '../limits/limits.ts'

export interface PullLimits {
  /** The maximum number of requests in flight. */
  readonly parallel: number
  /** The maximum number of requests in flight to one neighbor. More than one allows pipelining. */
  readonly perSource: number
  /** The maximum number of blocks per request. */
  readonly blocks: number
  /** The maximum size of a response. */
  readonly bytes: number
  /** The number of windows ahead of the next block, including those in flight. This bounds memory use. */
  readonly windows: number
  /** The initial backoff from a neighbor that failed, in milliseconds. It doubles with each failure. */
  readonly backoffMs: number
}

/** A request for blocks to one neighbor. */
export interface Pull {
  readonly id: number
  readonly source: string
  readonly from: number
  readonly count: number
  /** The number of bytes of block `from` that were already received. */
  readonly offset: number
  /** The maximum size of the response. */
  readonly bytes: number
  /** Whether it was sent regardless of other requests for the same blocks. See `PullPlan.backups`. */
  readonly isBackup?: boolean
}

interface Source {
  /** Who is accountable for the neighbor. An organization can connect any number of neighbors, but is one party. */
  readonly party: string
  height: number
  busy: number
  failures: number
  backoffUntil: number
  /** The response size to request. It follows the speed of the link, because a response that times out is wasted. */
  bytes: number
}

/**
 * Decides which blocks to request from which neighbor. It does no I/O; the caller supplies the time and the random
 * numbers.
 *
 * The missing range is split into windows. Several are in flight at a time, spread over the neighbors that advertise
 * them, up to `windows` ahead of the next block. Blocks that a response omitted or a failed request covered are
 * requested again, from another neighbor if possible. A failing neighbor is backed off exponentially.
 */
export class PullPlan {
  private readonly limits: PullLimits
  private readonly random: Random
  private readonly sources = new Map<string, Source>()
  private readonly inFlight = new Map<number, Pull>()
  /** The lengths of the ranges that were received but not yet accepted, by first block number. */
  private readonly received = new Map<number, number>()
  /** Blocks that did not fit in memory. Nothing from such a block onward is requested until it is the next block. */
  private readonly barriers = new Set<number>()
  /** The number of blocks per request. It shrinks to what fits in a response, so that `windows` bounds bytes as well as blocks. */
  private windowBlocks: number
  /** The neighbors whose last backup request brought blocks that were still missing. */
  private readonly winners = new Set<string>()
  private lastBackupAt = Number.NEGATIVE_INFINITY
  private ids = 0

  constructor(limits: PullLimits, random: Random) {
    this.limits = limits
    this.random = random
    this.windowBlocks = limits.blocks
  }

  /** Records the height that a neighbor advertises. */
  setHeight(peer: string, height: number, party = peer): void {
    const source = this.sources.get(peer)
    if (source !== undefined) source.height = height
    else {
      const bytes = this.requestSize(peer)
      this.sources.set(peer, { party, height, busy: 0, failures: 0, backoffUntil: Number.NEGATIVE_INFINITY, bytes })
    }
  }

  removePeer(peer: string): void {
    this.sources.delete(peer)
    this.winners.delete(peer)
  }

  /** Returns the greatest height advertised by a neighbor that is not in backoff. */
  bestHeight(now: number): number {
    let bestHeight = 0
    for (const { height, backoffUntil } of this.sources.values())
      if (backoffUntil <= now) bestHeight = Math.max(bestHeight, height)
    return bestHeight
  }

  /**
   * Returns the height that two neighbors not in backoff advertise, or that of the only neighbor. A single neighbor
   * among several may be lying.
   */
  corroboratedHeight(now: number): number {
    const heights = [...this.sources.values()].filter(({ backoffUntil }) => backoffUntil <= now).map(({ height }) => height)
    heights.sort((a, b) => b - a)
    return (this.sources.size === 1 ? heights[0] : heights[1]) ?? 0
  }

  /** Returns the neighbors that advertise a block, including those in backoff. */
  holders(block: number): string[] {
    return [...this.sources].flatMap(([peer, { height }]) => (height > block ? peer : []))
  }

  get busy(): number {
    return this.inFlight.size
  }

  /** The number of received blocks that wait for earlier ones. */
  get waiting(): number {
    let sum = 0
    for (const count of this.received.values()) sum += count
    return sum
  }

  /**
   * Returns the requests to send now.
   *
   * @param next the number of the first missing block
   */
  due(next: number, now: number): Pull[] {
    const pulls: Pull[] = []
    for (const start of this.received.keys()) if (start + this.received.get(start)! <= next) this.received.delete(start)
    for (const barrier of this.barriers) if (barrier <= next) this.barriers.delete(barrier)
    const barrier = Math.min(...this.barriers)
    const horizon = next + this.limits.windows * this.windowBlocks
    let from = next
    while (this.inFlight.size < this.limits.parallel && from < barrier) {
      const taken = this.covering(from)
      if (taken !== undefined) {
        from = taken
        continue
      }
      const source = this.pick(from, now)
      if (source === undefined) break
      const [peer, { height }] = source
      const to = Math.min(from + this.windowBlocks, height, this.nextCovered(from), barrier)
      // The horizon advances one block at a time. Cutting the window off there would cause one request per block.
      if (to > horizon) break
      pulls.push(this.request(peer, from, to - from, 0))
      from = to
    }
    return pulls
  }

  /**
   * Returns requests for the next blocks that ignore what is in flight, because a neighbor can hold every regular request for as long
   * as it likes. One goes to a random party at intervals, and a neighbor that beats the others is asked again at once.
   *
   * @param next the number of the first missing block, which no buffered response contains
   * @param behindSince the time since which neighbors have advertised missing blocks without interruption
   */
  backups(next: number, now: number, behindSince: number): Pull[] {
    const sending = [...this.inFlight.values()].filter(({ from, count }) => from <= next && next < from + count)
    const asked = new Set(sending.map(({ source }) => this.sources.get(source)?.party))
    const candidates = [...this.sources].filter(
      ([, { party, height, backoffUntil }]) => height > next && backoffUntil <= now && !asked.has(party),
    )
    // One neighbor for each party.
    const byParty = (list: typeof candidates) => [...new Map(list.map((each) => [each[1].party, each])).values()]
    let chosen = byParty(candidates.filter(([peer]) => this.winners.has(peer)))
    const interval = BACKUP_PULL_INTERVAL_MS * BACKUP_PULL_FACTOR ** Math.max(0, asked.size - 1)
    if (candidates.length > 0 && now - Math.max(behindSince, this.lastBackupAt) >= interval) {
      this.lastBackupAt = now
      const parties = byParty(candidates)
      chosen = byParty([parties[Math.floor(this.random.float() * parties.length)]!, ...chosen])
    }
    for (const [peer] of chosen) this.winners.delete(peer)
    return chosen.map(([peer, { height }]) => this.request(peer, next, Math.min(this.limits.blocks, height - next), 0, true))
  }

  /** Returns the response size to request from a neighbor. */
  requestSize(peer: string): number {
    return this.sources.get(peer)?.bytes ?? Math.min(FIRST_PULL_BYTES, this.limits.bytes)
  }

  /** Adapts the request size to the link. `milliseconds` is the response time, or undefined if the response was incomplete. */
  recordLatency({ source }: Pick<Pull, 'source'>, milliseconds: number | undefined): void {
    const known = this.sources.get(source)
    if (known === undefined) return
    if (milliseconds === undefined)
      known.bytes = Math.max(Math.min(MIN_PULL_BYTES, this.limits.bytes), Math.floor(known.bytes / 4))
    else if (milliseconds < FAST_RESPONSE_MS) known.bytes = Math.min(this.limits.bytes, known.bytes * 2)
  }

  /** Records that the first `got` blocks of the range arrived. */
  recordResponse(pull: Pull, got: number): void {
    const source = this.release(pull)
    if (got > 0) {
      this.received.set(pull.from, got)
      this.windowBlocks = got < pull.count ? got : Math.min(this.limits.blocks, Math.max(this.windowBlocks, 2 * got))
      if (source !== undefined) source.failures = 0
      if (source !== undefined && pull.isBackup === true) this.winners.add(pull.source)
    }
  }

  /** Requests the next chunk of a block from the same neighbor, since another neighbor's copy may be encoded differently. */
  requestNextChunk(pull: Pull, offset: number): Pull {
    this.release(pull)
    return this.request(pull.source, pull.from, 1, offset, pull.isBackup)
  }

  /** Ends a pull whose blocks arrived from another source. */
  cancel(pull: Pull): void {
    this.release(pull)
  }

  /** Postpones a block that does not fit in memory until the earlier blocks are accepted. */
  postpone(pull: Pull): void {
    this.release(pull)
    this.barriers.add(pull.from)
  }

  /** Records an empty or invalid response and backs off from the neighbor. */
  recordFailure(pull: Pull, now: number): void {
    const source = this.release(pull)
    if (source === undefined) return
    source.failures++
    const { backoffMs } = this.limits
    source.backoffUntil =
      now + withJitter(backoffDelay(source.failures - 1, backoffMs, backoffMs * MAX_PULL_BACKOFF_FACTOR), this.random)
  }

  /** Discards the received ranges that start at or after `from`, so that they are requested again. */
  discardFrom(from: number): void {
    for (const start of [...this.received.keys()]) if (start >= from) this.received.delete(start)
  }

  /** Returns the time at which the next backoff ends, or undefined if no neighbor is in backoff. */
  wakeAt(now: number): number | undefined {
    let at: number | undefined
    for (const { backoffUntil } of this.sources.values())
      if (backoffUntil > now && (at === undefined || backoffUntil < at)) at = backoffUntil
    return at
  }

  private request(source: string, from: number, count: number, offset: number, isBackup = false): Pull {
    const known = this.sources.get(source)
    const pull = { id: ++this.ids, source, from, count, offset, bytes: this.requestSize(source), isBackup }
    this.inFlight.set(pull.id, pull)
    if (known !== undefined) known.busy++
    return pull
  }

  private release({ id, source }: Pull): Source | undefined {
    const known = this.sources.get(source)
    // A pull can be reported twice: as answered and then as failed.
    if (this.inFlight.delete(id) && known !== undefined) known.busy = Math.max(0, known.busy - 1)
    return known
  }

  /** Returns the end of the received or in-flight range that contains the block. */
  private covering(block: number): number | undefined {
    for (const [start, count] of this.received) if (start <= block && block < start + count) return start + count
    for (const { from, count } of this.inFlight.values()) if (from <= block && block < from + count) return from + count
    return undefined
  }

  private nextCovered(block: number): number {
    let first = Number.POSITIVE_INFINITY
    for (const start of this.received.keys()) if (start > block) first = Math.min(first, start)
    for (const { from } of this.inFlight.values()) if (from > block) first = Math.min(first, from)
    return first
  }

  private pick(block: number, now: number): [string, Source] | undefined {
    const candidates = [...this.sources].filter(
      ([, { height, busy, backoffUntil }]) => height > block && busy < this.limits.perSource && backoffUntil <= now,
    )
    // Prefer the fewest failures, then the fewest requests in flight. Break ties randomly, so that peers that catch up
    // together spread their load.
    const cost = ([, { failures, busy }]: [string, Source]): number => failures * 100 + busy
    const least = Math.min(...candidates.map(cost))
    const bestHeight = candidates.filter((each) => cost(each) === least)
    return bestHeight[Math.floor(this.random.float() * bestHeight.length)]
  }
}
