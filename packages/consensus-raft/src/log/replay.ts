import { classifyTail, type Disk, displayPath, type Frame, type Logger, scanFrames } from '@heddle/api/utilities'
import type { Entry, HardState, Snapshot } from '../core/types.ts'
import { RaftLogError } from '../errors.ts'
import { Kind, type WalFrameHeader, walFrames } from './frame.ts'
import { type ChannelIdentity, type Checkpoint, decodeCarried, decodeChange, decodeCheckpoint, type LogState } from './record.ts'
import { asCorruption, corrupt, listSegments, openSegment, type Segment } from './segment.ts'

/** A frame's location. Segment and offset are filled in when the frame is written. */
export interface FrameLocation {
  segment: number
  offset: number
  /** The length of the body. */
  length: number
}

/** A channel's log as reconstructed from the segments. */
export class ReplayedChannel implements LogState {
  readonly id: number
  readonly identity: ChannelIdentity
  hardState: HardState | undefined
  snapshot: Snapshot | undefined
  lastIndex: number
  lastTerm: number
  /**
   * Contiguous entries up to `lastIndex`. During replay there may be a gap between the snapshot and the first entry:
   * the missing entries were in deleted segments, so a later record must supersede them.
   */
  entries: Entry[] = []
  /** The location of each entry. */
  locations: FrameLocation[] = []

  constructor(id: number, { identity, hardState, snapshot, lastIndex, lastTerm }: Checkpoint) {
    this.id = id
    this.identity = identity
    this.hardState = hardState
    this.snapshot = snapshot
    this.lastIndex = lastIndex
    this.lastTerm = lastTerm
  }

  /** Applies a change record. Returns a description of the problem if it is inconsistent. */
  change(body: Uint8Array, location: FrameLocation): string | undefined {
    const { hardState, snapshot, resets, entries } = decodeChange(body)
    if (snapshot !== undefined) {
      this.snapshot = snapshot
      if (resets) {
        this.entries = []
        this.locations = []
        this.lastIndex = snapshot.index
        this.lastTerm = snapshot.term
      } else this.dropUpTo(snapshot.index)
    }
    const first = entries[0]
    if (first !== undefined) {
      if (first.index > this.lastIndex + 1 || first.index <= (this.snapshot?.index ?? 0))
        return `has entry ${first.index}, which cannot follow entry ${this.lastIndex}`
      const keep = Math.max(0, first.index - (this.entries[0]?.index ?? first.index))
      this.entries.length = Math.min(keep, this.entries.length)
      this.locations.length = this.entries.length
      for (const entry of entries) {
        this.entries.push(entry)
        this.locations.push(location)
      }
      const last = entries.at(-1)!
      this.lastIndex = last.index
      this.lastTerm = last.term
    }
    if (hardState !== undefined) this.hardState = hardState
    return undefined
  }

  /** Replaces the live entries with their carried copies. Returns a description of the problem if they do not match. */
  carried(entries: Entry[], locations: FrameLocation[]): string | undefined {
    const last = entries.at(-1)
    if (last?.index !== this.lastIndex || last.term !== this.lastTerm || entries[0]!.index !== (this.snapshot?.index ?? 0) + 1)
      return 'carries entries that do not match the log'
    this.entries = entries
    this.locations = locations
    return undefined
  }

  sameAs(other: Checkpoint): boolean {
    return (
      this.lastIndex === other.lastIndex &&
      this.lastTerm === other.lastTerm &&
      this.snapshot?.index === other.snapshot?.index &&
      this.snapshot?.term === other.snapshot?.term &&
      this.hardState?.term === other.hardState?.term &&
      this.hardState?.vote === other.hardState?.vote &&
      this.hardState?.commit === other.hardState?.commit &&
      this.identity.incarnation === other.identity.incarnation
    )
  }

  /** Returns whether all entries after the snapshot are present. */
  isComplete(): boolean {
    const base = this.snapshot?.index ?? 0
    return this.entries.length === 0 ? this.lastIndex <= base : this.entries[0]!.index <= base + 1
  }

  private dropUpTo(index: number): void {
    const first = this.entries[0]?.index
    if (first === undefined || first > index) return
    this.entries.splice(0, index - first + 1)
    this.locations.splice(0, index - first + 1)
  }
}

/** A segment to which no more records are appended. */
export interface ClosedSegment {
  readonly sequence: number
  readonly size: number
  /** The offset after its checkpoint. */
  readonly start: number
}

export interface Replayed {
  readonly channels: ReadonlyMap<number, ReplayedChannel>
  /** Oldest first. */
  readonly older: readonly ClosedSegment[]
  /** The open segment for further records; undefined if the folder is empty. */
  readonly last: Segment | undefined
}

class Replay {
  readonly channels = new Map<number, ReplayedChannel>()
  private readonly segment = { current: undefined as Segment | undefined, seen: new Set<number>() }
  private carrying: { channel: number; entries: Entry[]; locations: FrameLocation[] } | undefined

  startSegment(segment: Segment): void {
    this.segment.current = segment
    this.segment.seen.clear()
    this.carrying = undefined
  }

  /** Verifies that the checkpoint, which has just been read, includes every channel. */
  endCheckpoint(): void {
    const segment = this.segment.current!
    for (const [id, { identity }] of this.channels)
      if (!this.segment.seen.has(id)) throw corrupt(segment, segment.start, `omits channel ${identity.channel}`)
  }

  replayFrame(frame: Frame<WalFrameHeader>): void {
    const segment = this.segment.current!
    let problem: string | undefined
    try {
      problem = this.apply(frame, segment)
    } catch (error) {
      if (!(error instanceof RangeError)) throw error
      problem = `cannot be decoded: ${error.message}`
    }
    if (problem !== undefined) throw corrupt(segment, frame.offset, problem)
  }

  private apply({ kind, channel, body, offset, length }: Frame<WalFrameHeader>, segment: Segment): string | undefined {
    const location: FrameLocation = { segment: segment.sequence, offset, length }
    if (kind === Kind.mark) return undefined
    if (kind === Kind.carried) return this.carried(channel, body, location)
    this.carrying = undefined
    const known = this.channels.get(channel)
    if (kind === Kind.checkpoint) {
      const checkpoint = decodeCheckpoint(body)
      this.segment.seen.add(channel)
      if (known === undefined) this.channels.set(channel, new ReplayedChannel(channel, checkpoint))
      else if (!known.sameAs(checkpoint)) return 'does not match the state at the end of the previous segment'
      return undefined
    }
    if (known === undefined) return `belongs to unknown channel number ${channel}`
    if (kind === Kind.change) return known.change(body, location)
    if (kind !== Kind.removed) return `has unknown kind ${kind}`
    this.channels.delete(channel)
    return undefined
  }

  private carried(channel: number, body: Uint8Array, location: FrameLocation): string | undefined {
    const { isFirst, isLast, entries } = decodeCarried(body)
    if (isFirst) this.carrying = { channel, entries: [], locations: [] }
    const carrying = this.carrying
    if (carrying?.channel !== channel) return 'continues carried entries that have no first chunk'
    for (const entry of entries) {
      carrying.entries.push(entry)
      carrying.locations.push(location)
    }
    if (!isLast) return undefined
    this.carrying = undefined
    const known = this.channels.get(channel)
    if (known === undefined) return `belongs to unknown channel number ${channel}`
    return known.carried(carrying.entries, carrying.locations)
  }
}

/**
 * Replays all segments and truncates a torn tail of the last one. Any other damage, including a file that cannot be
 * read, throws RaftLogError. The returned state is durable.
 */
export async function replay(disk: Disk, folder: string, owner: string, logger: Logger): Promise<Replayed> {
  const state = new Replay()
  const older: ClosedSegment[] = []
  const sequences = await listSegments(disk, folder)
  for (const [i, sequence] of sequences.entries()) {
    const segment = await openSegment(disk, folder, sequence).catch(asCorruption)
    try {
      checkHeader(segment, owner, older.at(-1)?.size)
      const end = await replaySegment(segment, state).catch(asCorruption)
      const isLast = i === sequences.length - 1
      const { size } = segment.file
      // Checkpoints and earlier segments were fully synced, so they cannot be torn.
      if (end < (isLast ? segment.start : size)) throw corrupt(segment, end, 'is corrupt')
      if (!isLast) {
        older.push({ sequence, size: segment.file.size, start: segment.start })
        await segment.file.close()
        continue
      }
      const tail = await classifyTail(segment.file, walFrames(segment.salt), end, end).catch(asCorruption)
      if (tail === 'corrupt') throw corrupt(segment, end, 'is corrupt')
      checkComplete(state.channels, displayPath(disk, folder))
      // A killed process may not have synced the segment's directory entry. Losing it would lose later appends too, and its mark must not outlast it.
      await disk.syncFolder(folder)
      // Only an intact log is changed. The sync is for frames of a killed process that only the page cache holds.
      await segment.file.truncate(end)
      await segment.file.datasync()
      if (tail === 'torn') logger.warn({ file: segment.path, from: end, size }, 'truncated the torn tail of the Raft log')
      return { channels: state.channels, older, last: segment }
    } catch (error) {
      await segment.file.close()
      throw error
    }
  }
  return { channels: state.channels, older, last: undefined }
}

function checkHeader(segment: Segment, owner: string, sizeBefore: number | undefined): void {
  const { path } = segment
  if (segment.owner !== owner) {
    const message = `${path} belongs to ${segment.owner}, but this node is ${owner}`
    throw new RaftLogError('RAFT_LOG_FOREIGN', message, { path, owner: segment.owner, expected: owner })
  }
  if (sizeBefore !== undefined && sizeBefore !== segment.previousSize) {
    const message = `the segment before ${path} has ${sizeBefore} bytes, but should have ${segment.previousSize}`
    throw new RaftLogError('RAFT_LOG_LOST', message, { path, size: sizeBefore, expected: segment.previousSize })
  }
}

async function replaySegment(segment: Segment, state: Replay): Promise<number> {
  state.startSegment(segment)
  let end = segment.headerBytes
  if (end >= segment.start) state.endCheckpoint()
  for await (const frame of scanFrames(segment.file, walFrames(segment.salt), end)) {
    state.replayFrame(frame)
    end = frame.end
    if (frame.offset < segment.start && end >= segment.start) state.endCheckpoint()
  }
  return end
}

function checkComplete(channels: ReadonlyMap<number, ReplayedChannel>, folder: string): void {
  for (const channel of channels.values()) {
    if (channel.isComplete()) continue
    const { channel: name } = channel.identity
    const data = { folder, channel: name, snapshot: channel.snapshot?.index ?? 0, first: channel.entries[0]?.index ?? null }
    throw new RaftLogError(
      'RAFT_LOG_LOST',
      `${folder} lacks the first entries of channel ${name}: segment files are missing`,
      data,
    )
  }
}
