import { LogError, type LogRecord, type OrderedLog, type OrderedLogProvider, type Position } from '@heddle/consensus-kit'
import type { Rng, SimNode, World } from '@heddle/testkit/simulator'

/** How the cluster behaves in one seed. Probabilities range from 0 to 1, and times are in milliseconds. */
export interface TopicTraits {
  /** The one-way latency between an orderer and the leader; `replication` is the time until the replicas have a record. */
  readonly latency: number
  readonly replication: number
  /** A client without a response after this time treats the outcome as unknown. */
  readonly requestTime: number
  readonly lostAnswers: number
  readonly lostRequests: number
  /** The probability that a request is delayed, possibly until long after its client timed out. */
  readonly straggling: number
  /** The probability that a record is duplicated; `gaps` is the probability that offsets are skipped. */
  readonly repeats: number
  readonly gaps: number
  /** The probability that a fetch omits the newest records. */
  readonly late: number
  /** The probability that a fetch fails. */
  readonly readErrors: number
  /** The maximum number of records per fetch. */
  readonly page: number
}

interface StoredRecord {
  readonly offset: number
  readonly data: Uint8Array
}

/** A replicated partition. The leader appends records, and readers see only those that are replicated and thus committed. */
export class SimTopic {
  private readonly world: World
  private readonly traits: TopicTraits
  private readonly draw: Rng
  private readonly records: StoredRecord[] = []
  /** The number of replicated records. A leader change cannot lose them. */
  private committed = 0
  private nextOffset = 0
  /** Counts leader changes. Requests to an earlier leader are dropped. */
  private epoch = 0
  private leaderUpAt = 0
  /** If set, the leader fails when it next has an unreplicated record, and there is no leader for this many milliseconds. */
  private pendingFailure: number | undefined
  /** Until this time too few replicas are in sync, and the leader rejects appends. */
  private shrunkUntil = 0
  private readonly partitionedUntil = new Map<string, number>()
  private readonly waiting = new Set<() => void>()

  constructor(world: World, traits: TopicTraits) {
    this.world = world
    this.traits = traits
    this.draw = world.rng.fork('topic')
  }

  provider(node: SimNode): OrderedLogProvider {
    return { start: async () => {}, stop: async () => {}, open: async () => this.log(node) }
  }

  /** Fails the leader. After `time` another broker takes over with the committed records and possibly more. */
  loseLeader(time: number): void {
    if (!this.hasLeader()) return
    const { world, draw } = this
    this.epoch++
    this.leaderUpAt = world.scheduler.now + time
    const open = this.records.length - this.committed
    const survive = draw.int(0, open)
    this.records.length = this.committed + survive
    // The new leader replicates any uncommitted records that it has.
    this.committed = this.records.length
    world.count('leaders lost')
    if (survive < open) world.count('uncommitted records lost', open - survive)
    world.trace.record('topic', `loses its leader for ${time} ms, and ${open - survive} of ${open} uncommitted records`)
    world.scheduler.after(time, undefined, () => this.wake())
  }

  /** Fails the leader at the worst moment: while records are being replicated. */
  loseLeaderWithRecords(time: number): void {
    this.pendingFailure = time
  }

  /** Makes the followers fall behind, so that the leader rejects appends until they catch up. */
  shrink(time: number): void {
    this.shrunkUntil = Math.max(this.shrunkUntil, this.world.scheduler.now + time)
    this.world.count('replicas lost')
    this.world.trace.record('topic', `has too few replicas for ${time} ms`)
  }

  /** Partitions one orderer from the brokers. */
  partition(node: SimNode, time: number): void {
    this.partitionedUntil.set(node.name, this.world.scheduler.now + time)
    this.world.count('orderers cut off from the log')
    this.world.trace.record('topic', `${node.name} does not reach the brokers for ${time} ms`)
  }

  /** Writes a record of another network to the topic, as a wrong topic name would. */
  writeForeignRecord(): void {
    const like = this.records[this.draw.int(0, Math.max(0, this.records.length - 1))]
    if (like === undefined || !this.hasLeader()) return
    const data = Uint8Array.from(like.data)
    // The last bytes of a record identify its chain.
    data[data.length - 1]! ^= 0xff
    this.world.count('records of another chain')
    this.store(data)
    this.commit(this.records.length)
  }

  heal(): void {
    this.leaderUpAt = 0
    this.shrunkUntil = 0
    this.partitionedUntil.clear()
    this.wake()
  }

  get isSettled(): boolean {
    return this.committed === this.records.length
  }

  private hasLeader(): boolean {
    return this.world.scheduler.now >= this.leaderUpAt
  }

  private isReachableFrom(node: SimNode): boolean {
    return this.world.scheduler.now >= (this.partitionedUntil.get(node.name) ?? 0)
  }

  private happens(chance: number): boolean {
    return !this.world.healed && this.draw.chance(chance)
  }

  private delay(of: number): number {
    return of * this.draw.between(0.3, 2)
  }

  private log(node: SimNode): OrderedLog {
    return {
      start: async () => {},
      stop: async () => {},
      append: (records) => this.append(node, records),
      read: (after, signal) => this.read(node, after, signal),
    }
  }

  private append(node: SimNode, records: readonly Uint8Array[]): Promise<Position> {
    const { scheduler } = this.world
    const { incarnation: life } = node
    const copies = records.map((record) => Uint8Array.from(record))
    return new Promise((resolve, reject) => {
      let open = true
      const settle = (after: number, work: () => void): void => {
        scheduler.after(after, life, () => {
          if (!open) return
          open = false
          work()
        })
      }
      const rejectUnavailable = (message: string): void =>
        settle(this.delay(this.traits.latency), () => reject(new LogError('LOG_UNAVAILABLE', message)))
      if (!this.isReachableFrom(node) || !this.hasLeader()) {
        rejectUnavailable('no broker is reachable')
        return
      }
      settle(this.traits.requestTime, () => {
        this.world.count('appends of unknown outcome')
        reject(new LogError('LOG_OUTCOME_UNKNOWN', 'the request timed out'))
      })
      if (this.happens(this.traits.lostRequests)) return
      const isSlow = this.happens(this.traits.straggling)
      const travelTime = isSlow ? this.traits.requestTime * this.draw.between(0.5, 4) : this.delay(this.traits.latency)
      const { epoch } = this
      scheduler.after(travelTime, undefined, () => {
        // Connections to a failed leader are lost.
        if (epoch !== this.epoch || !this.hasLeader()) return
        if (scheduler.now < this.shrunkUntil) {
          if (open) rejectUnavailable('too few replicas are in sync')
          return
        }
        if (isSlow) this.world.count('appends long after their client gave up', open ? 0 : 1)
        this.accept(copies, (position) => {
          if (this.happens(this.traits.lostAnswers) || !this.isReachableFrom(node)) {
            this.world.count('answers of the log lost')
            return
          }
          settle(this.delay(this.traits.latency), () => resolve(position))
        })
      })
    })
  }

  private accept(records: readonly Uint8Array[], respond: (position: Position) => void): void {
    for (const data of records) {
      this.store(data)
      if (this.happens(this.traits.repeats)) {
        this.world.count('records repeated')
        this.store(data)
      }
    }
    const end = this.records.length
    const position = positionOf(this.records[end - 1]!.offset)
    const { epoch, pendingFailure } = this
    if (pendingFailure !== undefined) {
      this.pendingFailure = undefined
      this.world.scheduler.after(this.traits.replication * 0.2, undefined, () => {
        if (!this.world.healed) this.loseLeader(pendingFailure)
      })
    }
    this.world.scheduler.after(this.delay(this.traits.replication), undefined, () => {
      if (epoch !== this.epoch) return
      this.commit(end)
      respond(position)
    })
  }

  private store(data: Uint8Array): void {
    if (this.happens(this.traits.gaps)) {
      this.world.count('offsets left out')
      this.nextOffset += this.draw.int(1, 5)
    }
    this.records.push({ offset: this.nextOffset++, data })
  }

  private commit(end: number): void {
    if (end <= this.committed) return
    this.committed = end
    this.wake()
  }

  private wake(): void {
    for (const each of [...this.waiting]) each()
  }

  private async *read(
    node: SimNode,
    after: Position,
    signal: AbortSignal,
  ): AsyncGenerator<readonly LogRecord[], void, undefined> {
    let from = after.length === 0 ? -1 : offsetOf(after)
    const life = node.incarnation!
    while (!signal.aborted) {
      await this.sleep(life, this.delay(this.traits.latency), signal)
      if (signal.aborted) return
      if (!this.isReachableFrom(node) || !this.hasLeader() || this.happens(this.traits.readErrors)) {
        this.world.count('reads that failed')
        throw new LogError('LOG_UNAVAILABLE', 'no broker is reachable')
      }
      if (from >= this.nextOffset) throw new LogError('LOG_TRUNCATED', `the topic ends before ${from}`)
      const start = this.indexAfter(from)
      const isLate = this.happens(this.traits.late)
      const seen = isLate ? this.draw.int(start, Math.max(start, this.committed)) : this.committed
      if (isLate && seen < this.committed) this.world.count('records shown late')
      const records = this.records.slice(start, Math.min(seen, start + this.traits.page))
      if (records.length > 0) {
        from = records.at(-1)!.offset
        yield records.map(({ offset, data }) => ({ position: positionOf(offset), data }))
      } else if (isLate) await this.sleep(life, this.delay(this.traits.latency * 5), signal)
      else await this.waitForCommit(start, signal)
    }
  }

  private indexAfter(offset: number): number {
    let low = 0
    let high = this.records.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.records[middle]!.offset > offset) high = middle
      else low = middle + 1
    }
    return low
  }

  private sleep(life: NonNullable<SimNode['incarnation']>, delay: number, signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const done = (): void => {
        event.task = undefined
        signal.removeEventListener('abort', done)
        resolve()
      }
      const event = this.world.scheduler.after(delay, life, done)
      signal.addEventListener('abort', done)
    })
  }

  private waitForCommit(index: number, signal: AbortSignal): Promise<void> {
    if (this.committed > index) return Promise.resolve()
    return new Promise((resolve) => {
      const done = (): void => {
        this.waiting.delete(done)
        signal.removeEventListener('abort', done)
        resolve()
      }
      this.waiting.add(done)
      signal.addEventListener('abort', done)
    })
  }
}

function positionOf(offset: number): Position {
  const position = Buffer.alloc(8)
  position.writeBigUInt64BE(BigInt(offset) + 1n)
  return position
}

function offsetOf(position: Position): number {
  return Number(Buffer.from(position).readBigUInt64BE()) - 1
}
