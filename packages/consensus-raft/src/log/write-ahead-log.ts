import { type Environment, type Histogram, MAX_FRAME_BODY_BYTES, removeMarkedFile } from '@heddle/api/utilities'
import type { Entry, HardState, Snapshot } from '../core/types.ts'
import { RaftLogError } from '../errors.ts'
import { type CarryPlan, oldestNeededSegment, planCarry, readEntries } from './carry.ts'
import { ChannelLog } from './channel-log.ts'
import { encodeSegmentHeader, headerLength, Kind, MAX_HEADER_BYTES, pushFrame } from './frame.ts'
import { type ChannelIdentity, type Checkpoint, encodeCarried, encodeChange, encodeCheckpoint, type LogState } from './record.ts'
import { type ClosedSegment, type FrameLocation, type Replayed, replay } from './replay.ts'
import { createSegment, type Segment, segmentPath } from './segment.ts'

export interface WriteAheadLogOptions {
  /** The size at which a new segment is started. Default 16 MiB; startup reads all remaining segments. */
  readonly segmentBytes?: number
  /** The largest entry payload or snapshot data. Default 128 MiB, more than any block that Fabric's limits allow in practice. */
  readonly maxEntryBytes?: number
}

export interface WriteAheadLogDeps {
  readonly environment: Pick<Environment, 'disk' | 'random' | 'clock' | 'logger' | 'metrics'>
  /** A folder on the node's disk that contains only this log. */
  readonly folder: string
  /** The owning node, at most 200 characters. Another owner's log is rejected. The name must survive certificate changes. */
  readonly owner: string
}

/** A channel's log as it was recovered at startup. */
export interface StoredLog {
  readonly identity: ChannelIdentity
  readonly hardState: HardState | undefined
  readonly snapshot: Snapshot | undefined
  /** The contiguous entries after the snapshot. */
  readonly entries: readonly Entry[]
}

/** Changes that are written atomically, as one record. */
export interface LogChange {
  readonly hardState?: HardState | undefined
  /** Replaces the entire log. `entries` then start after `snapshot.index`. */
  readonly snapshot?: Snapshot | undefined
  /** Contiguous entries. They replace any stored entries from the first one's index on. */
  readonly entries?: readonly Entry[]
}

/** The log's state, for operators and metrics. */
export interface WriteAheadLogStatus {
  readonly segments: number
  readonly bytes: number
  /** The approximate size of the entries that are still needed. */
  readonly liveBytes: number
  /** The bytes that were accepted but not yet written. */
  readonly pendingBytes: number
  readonly syncs: number
  readonly failed: RaftLogError | undefined
}

interface PendingRecord {
  readonly log: ChannelLog
  readonly kind: number
  readonly body: readonly Uint8Array[]
  readonly location: FrameLocation
  /** The channel's state after this record; undefined if the record removes the channel. */
  readonly after: LogState | undefined
  /** Whether the record must be synced, and not just written, before it is acknowledged. */
  readonly sync: boolean
  readonly resolve: () => void
  readonly reject: (error: Error) => void
}

const DEFAULTS: Required<WriteAheadLogOptions> = { segmentBytes: 16 << 20, maxEntryBytes: 128 << 20 }
/** The payload bytes per record when entries are carried forward. */
const CARRY_CHUNK_BYTES = 4 << 20
const MAX_OWNER_LENGTH = 200

/**
 * A node's write-ahead log. All channels share it, so that one sync serves all of them.
 *
 * Changes are written in call order. Those that arrive during a sync share the next write and sync. A failed write or
 * sync is permanent. The queue is bounded by the callers: each Raft core limits its bytes in flight.
 *
 * Each segment starts with a checkpoint of all channels, so a segment can be deleted once all its entries are
 * superseded. When the log grows to more than twice its live size, the entries of idle channels are carried forward
 * (copied to the current segment), so that they do not keep old segments alive forever.
 */
export class WriteAheadLog {
  /** Whether nothing had ever been written to the log when it was opened. A log whose channels were all removed is not blank. */
  readonly wasBlank: boolean
  private readonly deps: WriteAheadLogDeps
  private readonly options: Required<WriteAheadLogOptions>
  private readonly lock: { release(): Promise<void> }
  private readonly byName = new Map<string, ChannelLog>()
  /** The channels that exist on disk, from which a new segment's checkpoint is built. */
  private readonly written = new Map<number, ChannelLog>()
  /** Logs that were recovered at startup and that `stored` has not returned yet. */
  private readonly unclaimed = new Map<string, StoredLog>()
  private readonly syncTime: Histogram
  private nextId: number
  private older: ClosedSegment[]
  private segment: Segment
  /** The bytes of the current segment that are on stable storage. */
  private durable: number
  private pending: PendingRecord[] = []
  private pendingBytes = 0
  private running: Promise<void> | undefined
  /** Whether the log's size must be checked, because a segment was started or entries were carried forward. */
  private mayShrink = false
  private syncs = 0
  private failed: RaftLogError | undefined
  private closed = false

  private constructor(
    deps: WriteAheadLogDeps,
    options: Required<WriteAheadLogOptions>,
    lock: { release(): Promise<void> },
    { channels, older }: Replayed,
    segment: Segment,
  ) {
    this.wasBlank = segment.sequence === 1 && segment.file.size === segment.start
    this.deps = deps
    this.options = options
    this.lock = lock
    this.older = [...older]
    this.segment = segment
    this.durable = segment.file.size
    this.nextId = Math.max(0, ...channels.keys()) + 1
    this.syncTime = deps.environment.metrics.histogram('raft_log_sync_seconds', 'Duration of a Raft log sync')
    for (const replayed of channels.values()) {
      const { identity, hardState, snapshot, entries } = replayed
      const log = ChannelLog.restored(replayed)
      this.byName.set(identity.channel, log)
      this.written.set(log.id, log)
      this.unclaimed.set(identity.channel, { identity, hardState, snapshot, entries })
    }
  }

  /**
   * Opens or creates a log and truncates a torn tail.
   *
   * @throws RaftLogError if the log is corrupt, incomplete, of another owner or in an unknown format
   * @throws DiskError, with DISK_LOCKED if the log is already open
   */
  static async open(deps: WriteAheadLogDeps, given: WriteAheadLogOptions = {}): Promise<WriteAheadLog> {
    const options = { ...DEFAULTS, ...given }
    const { folder, owner } = deps
    const { disk, logger } = deps.environment
    if (owner.length > MAX_OWNER_LENGTH || headerLength(owner) > MAX_HEADER_BYTES)
      throw new RangeError(`the owner of a log must have at most ${MAX_OWNER_LENGTH} characters`)
    await disk.makeFolder(folder)
    const lock = await disk.lock(folder)
    try {
      const found = await replay(disk, folder, owner, logger)
      const segment = found.last ?? (await startSegment(deps, 1, 0, []))
      return new WriteAheadLog(deps, options, lock, found, segment)
    } catch (error) {
      await lock.release()
      throw error
    }
  }

  /** The names of the channels that have a log. */
  get channels(): readonly string[] {
    return [...this.byName.keys()]
  }

  /** Returns whether the channel has a log that was created for another genesis block. */
  isForeign(channel: string, genesis: Uint8Array): boolean {
    const known = this.byName.get(channel)
    return known !== undefined && Buffer.compare(known.identity.genesis, genesis) !== 0
  }

  /**
   * Returns a channel's recovered log, or undefined if it has none. It can be called once per channel, because the
   * entries are not retained. Throws RAFT_LOG_FOREIGN if the log belongs to a different channel with the same name.
   */
  stored(channel: string, genesis: Uint8Array): StoredLog | undefined {
    const known = this.byName.get(channel)
    if (known === undefined) return undefined
    if (this.isForeign(channel, genesis)) {
      const [stored, expected] = [known.identity.genesis, genesis].map((hash) => Buffer.from(hash).toString('hex'))
      const message = `the Raft log of channel ${channel} belongs to genesis block ${stored}, not ${expected}`
      throw new RaftLogError('RAFT_LOG_FOREIGN', message, { channel, stored, expected })
    }
    const found = this.unclaimed.get(channel)
    if (found === undefined) throw new RaftLogError('RAFT_LOG_CLOSED', `the log of ${channel} was already claimed`, { channel })
    this.unclaimed.delete(channel)
    return found
  }

  /** Creates a channel's log. Resolves when it is durable. */
  create(identity: ChannelIdentity, state: { readonly snapshot?: Snapshot; readonly hardState?: HardState } = {}): Promise<void> {
    return this.enqueue((location) => {
      const { channel } = identity
      if (this.byName.has(channel)) throw outOfOrder(channel, 'already has a log')
      const log = new ChannelLog(this.nextId, { ...identity, genesis: identity.genesis.slice() })
      log.append(state.hardState, state.snapshot, [], location)
      const body = encodeCheckpoint({ identity, ...log.state() })
      this.checkSize(channel, body, [state.snapshot?.data])
      this.nextId++
      this.byName.set(channel, log)
      return { log, kind: Kind.checkpoint, body, sync: true, after: log.state() }
    })
  }

  /**
   * Writes a change. Resolves when it and all earlier changes are durable. A change of only the commit index, which a
   * node can afford to lose, resolves as soon as it is written. The caller must not modify the payloads afterwards.
   *
   * Rejects with RAFT_LOG_TOO_LARGE or RAFT_LOG_OUT_OF_ORDER if nothing was changed, and with RAFT_LOG_FAILED if the
   * node must stop.
   */
  append(channel: string, { hardState, snapshot, entries = [] }: LogChange): Promise<void> {
    return this.enqueue((location) => {
      const log = this.channel(channel)
      const before = log.hardState
      const body = encodeChange({ hardState, snapshot, resets: snapshot !== undefined, entries })
      this.checkSize(channel, body, [snapshot?.data, ...entries.map(({ payload }) => payload)])
      log.append(hardState, snapshot, entries, location)
      const isVote = hardState !== undefined && (hardState.term !== before?.term || hardState.vote !== before.vote)
      const sync = isVote || snapshot !== undefined || entries.length > 0
      return { log, kind: Kind.change, body, sync, after: log.state() }
    })
  }

  /** Replaces the entries up to the snapshot's index with the snapshot. Segments that are no longer needed are deleted. */
  compact(channel: string, snapshot: Snapshot): Promise<void> {
    return this.enqueue(() => {
      const log = this.channel(channel)
      const body = encodeChange({ snapshot, resets: false, entries: [] })
      this.checkSize(channel, body, [snapshot.data])
      log.compact(snapshot)
      return { log, kind: Kind.change, body, sync: true, after: log.state() }
    })
  }

  /** Removes a channel's log. Its name can then be reused. */
  remove(channel: string): Promise<void> {
    return this.enqueue(() => {
      const log = this.channel(channel)
      this.byName.delete(channel)
      this.unclaimed.delete(channel)
      return { log, kind: Kind.removed, body: [], sync: true, after: undefined }
    })
  }

  status(): WriteAheadLogStatus {
    let liveBytes = 0
    for (const log of this.byName.values()) liveBytes += log.liveBytes
    let bytes = this.segment.file.size
    for (const { size } of this.older) bytes += size
    return {
      segments: this.older.length + 1,
      bytes,
      liveBytes,
      pendingBytes: this.pendingBytes,
      syncs: this.syncs,
      failed: this.failed,
    }
  }

  /** Waits for queued changes and closes the files. Rejects with RAFT_LOG_FAILED if the final sync fails. */
  async close(): Promise<void> {
    if (this.closed) return
    this.closed = true
    await this.running
    try {
      if (this.failed === undefined) await this.segment.file.datasync()
    } catch (error) {
      throw this.fail(error)
    } finally {
      await this.segment.file.close()
      await this.lock.release()
    }
  }

  private channel(channel: string): ChannelLog {
    const log = this.byName.get(channel)
    if (log === undefined) throw outOfOrder(channel, 'has no log')
    return log
  }

  private checkSize(channel: string, body: readonly Uint8Array[], parts: readonly (Uint8Array | undefined)[]): void {
    const { maxEntryBytes } = this.options
    let total = 0
    for (const chunk of body) total += chunk.length
    for (const chunk of parts)
      if (chunk !== undefined && chunk.length > maxEntryBytes) throw tooLarge(channel, chunk.length, maxEntryBytes)
    if (total > MAX_FRAME_BODY_BYTES) throw tooLarge(channel, total, MAX_FRAME_BODY_BYTES)
  }

  /** Queues the record that `prepare` validates and builds. */
  private enqueue(prepare: (location: FrameLocation) => Omit<PendingRecord, 'location' | 'resolve' | 'reject'>): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.failed !== undefined) throw this.failed
      if (this.closed) throw new RaftLogError('RAFT_LOG_CLOSED', 'the Raft log is closed')
      const location: FrameLocation = { segment: 0, offset: 0, length: 0 }
      const record = prepare(location)
      for (const chunk of record.body) location.length += chunk.length
      this.pending.push({ ...record, location, resolve, reject })
      this.pendingBytes += location.length
      // Deferred, so that other changes in the same tick share the write.
      this.running ??= Promise.resolve().then(() => this.run())
    })
  }

  private async run(): Promise<void> {
    try {
      while (this.pending.length > 0 || this.mayShrink) await this.flush()
    } catch (error) {
      this.fail(error)
    } finally {
      this.running = undefined
    }
  }

  private async flush(): Promise<void> {
    if (this.pending.length > 0 && this.isFull()) await this.roll()
    // Nothing is awaited until the append, so the accepted state equals the written state while the plan is made.
    const batch = this.pending
    this.pending = []
    this.pendingBytes = 0
    try {
      const chunks: Uint8Array[] = []
      let size = this.segment.file.size
      for (const record of batch) size = this.encode(record, chunks, size)
      const current = this.segment.sequence
      const needed = oldestNeededSegment(this.written.values(), current)
      const plan = this.isOversized(needed) ? planCarry(this.written.values(), needed, current) : undefined
      this.mayShrink = plan !== undefined
      if (chunks.length > 0) await this.segment.file.append(chunks)
      if (batch.some(({ sync }) => sync)) await this.sync()
      for (const { resolve } of batch) resolve()
      if (plan !== undefined) await this.carry(plan)
      // The records that supersede these segments are durable by now.
      await this.removeBefore(plan?.needed ?? needed)
    } catch (error) {
      const failed = this.fail(error)
      for (const { reject } of batch) reject(failed)
    }
  }

  private encode(record: PendingRecord, chunks: Uint8Array[], offset: number): number {
    const { log, kind, body, location, after } = record
    location.segment = this.segment.sequence
    location.offset = offset
    log.written = after
    if (after === undefined) this.written.delete(log.id)
    else this.written.set(log.id, log)
    return offset + pushFrame(chunks, body, { kind, channel: log.id, durable: this.durable, salt: this.segment.salt })
  }

  private async sync(): Promise<void> {
    const { file } = this.segment
    const { size } = file
    const { clock } = this.deps.environment
    const started = clock.monotonic()
    await file.datasync()
    this.syncTime.observe((clock.monotonic() - started) / 1000)
    this.syncs++
    this.durable = size
  }

  private isFull(): boolean {
    return this.segment.file.size - this.segment.start >= this.options.segmentBytes
  }

  /** Syncs the current segment and starts a new one with a checkpoint of all channels. */
  private async roll(): Promise<void> {
    const { sequence, file, start } = this.segment
    // Release reserved space: the next segment's header records this one's size.
    await file.truncate(file.size)
    await this.sync()
    const { size } = file
    const states = [...this.written.values()].map((log) => ({ id: log.id, identity: log.identity, ...log.written! }))
    const next = await startSegment(this.deps, sequence + 1, size, states)
    await file.close()
    this.older.push({ sequence, size, start })
    this.segment = next
    this.durable = next.file.size
    this.mayShrink = true
  }

  /** Returns whether the log exceeds twice its live size plus three segments. */
  private isOversized(needed: number): boolean {
    if (!this.mayShrink || needed === this.segment.sequence) return false
    let held = this.segment.file.size - this.segment.start
    for (const { sequence, size, start } of this.older) if (sequence >= needed) held += size - start
    let live = 0
    for (const { liveBytes } of this.written.values()) live += liveBytes
    return held > 2 * live + 3 * this.options.segmentBytes
  }

  private async carry({ carried }: CarryPlan): Promise<void> {
    const { folder, environment } = this.deps
    const segment = this.segment
    for (const { id, entries } of carried) {
      let done = 0
      for await (const batch of readEntries(environment.disk, folder, segment, entries, CARRY_CHUNK_BYTES)) {
        const body = encodeCarried({ isFirst: done === 0, isLast: done + batch.length === entries.length, entries: batch })
        const location: FrameLocation = { segment: segment.sequence, offset: segment.file.size, length: 0 }
        for (const chunk of body) location.length += chunk.length
        const chunks: Uint8Array[] = []
        pushFrame(chunks, body, { kind: Kind.carried, channel: id, durable: this.durable, salt: segment.salt })
        await segment.file.append(chunks)
        for (const entry of entries.slice(done, done + batch.length)) entry.location = location
        done += batch.length
      }
    }
    await this.sync()
  }

  /** Deletes segments oldest first and syncs each deletion, so that a crash cannot leave a gap. */
  private async removeBefore(needed: number): Promise<void> {
    const { folder, environment } = this.deps
    while (this.older.length > 0 && this.older[0]!.sequence < needed) {
      await removeMarkedFile(environment.disk, segmentPath(folder, this.older[0]!.sequence))
      await environment.disk.syncFolder(folder)
      this.older.shift()
    }
  }

  /** Fails the log permanently: after a failed write or sync the disk's state is unknown. */
  private fail(error: unknown): RaftLogError {
    this.failed ??= new RaftLogError(
      'RAFT_LOG_FAILED',
      `failed to write the Raft log: ${(error as Error).message}`,
      { folder: this.deps.folder },
      { cause: error },
    )
    for (const { reject } of this.pending) reject(this.failed)
    this.pending = []
    this.pendingBytes = 0
    this.mayShrink = false
    return this.failed
  }
}

/** Creates a segment that starts with a checkpoint of the given channels. */
async function startSegment(
  { environment, folder, owner }: WriteAheadLogDeps,
  sequence: number,
  previousSize: number,
  states: readonly (Checkpoint & { readonly id: number })[],
): Promise<Segment> {
  const salt = Buffer.from(environment.random.bytes(4)).readUInt32BE()
  const headerBytes = headerLength(owner)
  const chunks: Uint8Array[] = []
  let start = headerBytes
  for (const state of states)
    start += pushFrame(chunks, encodeCheckpoint(state), { kind: Kind.checkpoint, channel: state.id, durable: 0, salt })
  const header = { headerBytes, sequence, salt, start, previousSize, owner }
  return createSegment(environment.disk, folder, header, [encodeSegmentHeader(header), ...chunks])
}

const outOfOrder = (channel: string, reason: string): RaftLogError =>
  new RaftLogError('RAFT_LOG_OUT_OF_ORDER', `channel ${channel} ${reason}`, { channel })

const tooLarge = (channel: string, size: number, limit: number): RaftLogError =>
  new RaftLogError('RAFT_LOG_TOO_LARGE', `a record of channel ${channel} has ${size} bytes; the limit is ${limit}`, {
    channel,
    size,
    limit,
  })
