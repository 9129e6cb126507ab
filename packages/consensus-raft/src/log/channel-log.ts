import type { Entry, HardState, Snapshot } from '../core/types.ts'
import { RaftLogError } from '../errors.ts'
import type { ChannelIdentity, LogState } from './record.ts'
import type { FrameLocation, ReplayedChannel } from './replay.ts'

/** The in-memory metadata of an entry. Its payload is only on disk. */
export interface EntryMetadata {
  readonly index: number
  readonly term: number
  /** The entry's approximate size in a segment. */
  readonly bytes: number
  location: FrameLocation
}

/** An entry's approximate size in a segment, without its payload. */
const ENTRY_OVERHEAD_BYTES = 48

/**
 * A channel's state including all accepted changes, written or not. It rejects inconsistent changes, because stopping
 * the node is safer than storing a gap or a second vote in one term.
 */
export class ChannelLog implements LogState {
  readonly id: number
  readonly identity: ChannelIdentity
  hardState: HardState | undefined
  snapshot: Snapshot | undefined
  lastIndex = 0
  lastTerm = 0
  /** The contiguous entries after the snapshot. */
  entries: EntryMetadata[] = []
  /** The approximate size of the entries on disk. */
  liveBytes = 0
  /** The state that has been written to the segments. The fields above may be ahead of it. */
  written: LogState | undefined

  constructor(id: number, identity: ChannelIdentity) {
    this.id = id
    this.identity = identity
  }

  static restored(replayed: ReplayedChannel): ChannelLog {
    const log = new ChannelLog(replayed.id, replayed.identity)
    log.hardState = replayed.hardState
    log.snapshot = replayed.snapshot
    log.lastIndex = replayed.lastIndex
    log.lastTerm = replayed.lastTerm
    for (const [i, entry] of replayed.entries.entries()) log.push(entry, replayed.locations[i]!)
    log.written = log.state()
    return log
  }

  state(): LogState {
    const { hardState, snapshot, lastIndex, lastTerm } = this
    return { hardState, snapshot, lastIndex, lastTerm }
  }

  /** Applies a change, or throws RAFT_LOG_OUT_OF_ORDER without changing anything. */
  append(
    hardState: HardState | undefined,
    snapshot: Snapshot | undefined,
    entries: readonly Entry[],
    location: FrameLocation,
  ): void {
    this.checkAppend(hardState, snapshot, entries)
    if (snapshot !== undefined) {
      this.entries = []
      this.liveBytes = 0
      this.snapshot = snapshot
      this.lastIndex = snapshot.index
      this.lastTerm = snapshot.term
    }
    const first = entries[0]
    if (first !== undefined) {
      this.truncate(first.index)
      for (const entry of entries) this.push(entry, location)
      this.lastIndex = entries.at(-1)!.index
      this.lastTerm = entries.at(-1)!.term
    }
    if (hardState !== undefined) this.hardState = hardState
  }

  /** Replaces the entries up to the snapshot's index with the snapshot. Throws RAFT_LOG_OUT_OF_ORDER. */
  compact(snapshot: Snapshot): void {
    const { index, term } = snapshot
    const base = this.snapshot
    const known = index === (base?.index ?? 0) ? (base?.term ?? 0) : this.entries[index - (base?.index ?? 0) - 1]?.term
    if (known !== term)
      throw this.outOfOrder(`the snapshot at entry ${index} has term ${term}, but the log has ${known ?? 'no such entry'}`)
    const removed = this.entries.splice(0, index - (base?.index ?? 0))
    for (const { bytes } of removed) this.liveBytes -= bytes
    this.snapshot = snapshot
  }

  private checkAppend(hardState: HardState | undefined, snapshot: Snapshot | undefined, entries: readonly Entry[]): void {
    const base = snapshot ?? this.snapshot
    const baseIndex = base?.index ?? 0
    let last = snapshot === undefined ? this.lastIndex : snapshot.index
    if (
      snapshot !== undefined &&
      (snapshot.index < (this.snapshot?.index ?? 0) || snapshot.index < (this.hardState?.commit ?? 0))
    )
      throw this.outOfOrder(`the snapshot at entry ${snapshot.index} is older than the committed state`)
    const first = entries[0]
    if (first !== undefined) {
      if (first.index > last + 1 || first.index <= baseIndex)
        throw this.outOfOrder(`entry ${first.index} does not fit a log with last entry ${last} and a snapshot at ${baseIndex}`)
      if (snapshot === undefined && first.index <= Math.min(this.hardState?.commit ?? 0, this.lastIndex))
        throw this.outOfOrder(`entry ${first.index} would replace a committed entry`)
      let term = first.index - 1 === baseIndex ? (base?.term ?? 0) : this.entries[first.index - baseIndex - 2]!.term
      for (const [i, entry] of entries.entries()) {
        if (entry.index !== first.index + i || entry.term < term)
          throw this.outOfOrder(
            `entry ${entry.index} of term ${entry.term} cannot follow entry ${first.index + i - 1} of term ${term}`,
          )
        term = entry.term
      }
      last = entries.at(-1)!.index
    }
    if (hardState === undefined) return
    const { term, vote, commit } = hardState
    const before = this.hardState
    if (before !== undefined && (term < before.term || (term === before.term && before.vote !== 0 && vote !== before.vote)))
      throw this.outOfOrder(`vote ${vote} in term ${term} conflicts with vote ${before.vote} in term ${before.term}`)
    if (commit > last) throw this.outOfOrder(`commit index ${commit} is past the last entry ${last}`)
  }

  private push({ index, term, payload, membership }: Entry, location: FrameLocation): void {
    let bytes = payload.length + ENTRY_OVERHEAD_BYTES
    if (membership !== undefined)
      bytes += 8 * (membership.voters.length + membership.outgoing.length + membership.learners.length)
    this.entries.push({ index, term, bytes, location })
    this.liveBytes += bytes
  }

  private truncate(index: number): void {
    const removed = this.entries.splice(index - (this.snapshot?.index ?? 0) - 1)
    for (const { bytes } of removed) this.liveBytes -= bytes
  }

  private outOfOrder(reason: string): RaftLogError {
    const { channel } = this.identity
    return new RaftLogError('RAFT_LOG_OUT_OF_ORDER', `channel ${channel}: ${reason}`, { channel, lastIndex: this.lastIndex })
  }
}
