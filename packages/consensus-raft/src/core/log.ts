import { RaftInvariantError } from './errors.ts'
import { isVoter, NO_MEMBERS } from './membership.ts'
import type { Entry, MemberId, Membership, Snapshot } from './types.ts'

/** Bytes charged per entry in addition to its payload, so that many tiny payloads cannot form a huge message. */
const ENTRY_OVERHEAD_BYTES = 32

export const entryBytes = (entry: Entry): number => entry.payload.length + ENTRY_OVERHEAD_BYTES

/** A membership and the index at which it took effect. */
export interface MembershipAt {
  readonly index: number
  readonly membership: Membership
}

const NO_ENTRIES: readonly Entry[] = Object.freeze([])

/**
 * The in-memory log since the last compaction, with its cursors:
 *
 *     base < first ... applying ≤ commit ... last    applying: passed to the state machine; applied ≤ applying
 *                      stable ... unsaved-1          stable: durable locally; unsaved: first entry not yet passed to storage
 *
 * The current membership comes from the last entry that carries one, or the snapshot, so it follows appends and truncations.
 */
export class RaftLog {
  private readonly owner: MemberId
  private entries: Entry[] = []
  private base: number
  private baseTerm: number
  private memberships: MembershipAt[]
  private commitIndex: number
  private stableIndex: number
  snapshot: Snapshot | undefined
  applying: number
  applied: number
  unsaved: number

  constructor(owner: MemberId, snapshot: Snapshot | undefined, entries: readonly Entry[]) {
    this.owner = owner
    this.base = snapshot?.index ?? 0
    this.baseTerm = snapshot?.term ?? 0
    this.memberships = [{ index: this.base, membership: snapshot?.membership ?? NO_MEMBERS }]
    this.snapshot = snapshot !== undefined && snapshot.index > 0 ? snapshot : undefined
    this.commitIndex = this.base
    this.applying = this.base
    this.applied = this.base
    this.stableIndex = this.base
    this.unsaved = this.base + 1
    for (const entry of entries) this.append(entry)
    this.stableIndex = this.last
    this.unsaved = this.last + 1
  }

  get first(): number {
    return this.base + 1
  }

  get last(): number {
    return this.base + this.entries.length
  }

  get lastTerm(): number {
    const length = this.entries.length
    return length === 0 ? this.baseTerm : this.entries[length - 1]!.term
  }

  get commit(): number {
    return this.commitIndex
  }

  get stable(): number {
    return this.stableIndex
  }

  /** The current membership and the index at which it took effect. */
  get membershipAt(): MembershipAt {
    return this.memberships[this.memberships.length - 1]!
  }

  get membership(): Membership {
    return this.membershipAt.membership
  }

  /** Returns the membership as of an index that has not been compacted. */
  membershipAsOf(index: number): Membership {
    for (let i = this.memberships.length - 1; i >= 0; i--) {
      const { index: from, membership } = this.memberships[i]!
      if (from <= index) return membership
    }
    throw new RaftInvariantError('MEMBERSHIP_LOST', this.owner, `no membership is known as of ${index}`)
  }

  /** Whether an id is a voter in the last committed membership or in any later one. */
  mayVote(id: MemberId): boolean {
    for (let i = this.memberships.length - 1; i >= 0; i--) {
      const { index, membership } = this.memberships[i]!
      if (isVoter(membership, id)) return true
      if (index <= this.commitIndex) return false
    }
    return false
  }

  /** Returns the term of the entry at an index, or -1 if the entry is compacted or does not exist. */
  termAt(index: number): number {
    const at = index - this.base - 1
    if (at >= 0) return at < this.entries.length ? this.entries[at]!.term : -1
    return at === -1 ? this.baseTerm : -1
  }

  entryAt(index: number): Entry | undefined {
    return this.entries[index - this.base - 1]
  }

  /** Whether a log with this last index and term is at least as up-to-date as this log (5.4.1). */
  isUpToDate(lastIndex: number, lastTerm: number): boolean {
    const ours = this.lastTerm
    return lastTerm > ours || (lastTerm === ours && lastIndex >= this.last)
  }

  append(entry: Entry): void {
    if (entry.index !== this.last + 1 || entry.term < this.lastTerm)
      throw new RaftInvariantError(
        'LOG_GAP',
        this.owner,
        `entry ${entry.index} of term ${entry.term} cannot follow ${this.last} of term ${this.lastTerm}`,
      )
    this.entries.push(entry)
    if (entry.membership !== undefined) this.memberships.push({ index: entry.index, membership: entry.membership })
  }

  /**
   * Appends a leader's entries after a matching entry (5.3). Skips entries that are present and overwrites from the
   * first conflict. Returns the index at which the log was truncated, or 0.
   */
  merge(entries: readonly Entry[]): number {
    let truncated = 0
    for (let i = 0; i < entries.length; i++) {
      const entry = entries[i]!
      if (entry.index <= this.last) {
        if (this.termAt(entry.index) === entry.term) continue
        this.truncate(entry.index)
        truncated = entry.index
      }
      for (let j = i; j < entries.length; j++) this.append(entries[j]!)
      break
    }
    return truncated
  }

  private truncate(from: number): void {
    if (from <= this.commitIndex)
      throw new RaftInvariantError('TRUNCATES_COMMITTED', this.owner, `index ${from} is committed (up to ${this.commitIndex})`)
    this.entries.length = from - this.base - 1
    while (this.memberships.length > 1 && this.membershipAt.index >= from) this.memberships.pop()
    if (this.stableIndex >= from) this.stableIndex = from - 1
    if (this.unsaved > from) this.unsaved = from
  }

  commitTo(index: number): void {
    if (index <= this.commitIndex) return
    if (index > this.last)
      throw new RaftInvariantError('COMMIT_BEYOND_LOG', this.owner, `commit ${index}, but the log ends at ${this.last}`)
    this.commitIndex = index
  }

  /** Marks entries up to `index` as durable. The caller guarantees that they were not truncated in the meantime. */
  stableTo(index: number): void {
    if (index > this.stableIndex) this.stableIndex = index
  }

  /** Returns the entries not yet passed to storage, and marks them as passed. */
  takeUnsaved(): readonly Entry[] {
    if (this.unsaved > this.last) return NO_ENTRIES
    const entries = this.entries.slice(this.unsaved - this.base - 1)
    this.unsaved = this.last + 1
    return entries
  }

  /** Returns the committed, locally durable entries not yet passed to the state machine, and marks them as passed. */
  takeCommitted(): readonly Entry[] {
    const to = Math.min(this.commitIndex, this.stableIndex)
    if (to <= this.applying) return NO_ENTRIES
    const entries = this.entries.slice(this.applying - this.base, to - this.base)
    this.applying = to
    return entries
  }

  /** Returns the entries starting at `from` that fit in `maxBytes`, but at least one if any exists. */
  slice(from: number, maxBytes: number): readonly Entry[] {
    let at = from - this.base - 1
    const start = at
    const end = this.entries.length
    if (at < 0 || at >= end) return NO_ENTRIES
    let bytes = 0
    while (at < end) {
      bytes += entryBytes(this.entries[at]!)
      if (bytes > maxBytes && at > start) break
      at++
    }
    return this.entries.slice(start, at)
  }

  /**
   * Returns the highest index at or below `index` whose term is not above `term`. Later entries have higher terms and
   * cannot match the other log (the backtracking optimization of 5.3).
   */
  findConflictByTerm(index: number, term: number): number {
    let at = Math.min(index, this.last)
    while (at > this.base && this.termAt(at) > term) at--
    return at
  }

  /** Records a new snapshot and discards the entries before it, except for the last `retain`. */
  compact(snapshot: Snapshot, retain: number): void {
    this.snapshot = snapshot
    const base = Math.max(this.base, snapshot.index - retain)
    if (base === this.base) return
    this.baseTerm = this.termAt(base)
    this.entries.splice(0, base - this.base)
    this.base = base
    while (this.memberships.length > 1 && this.memberships[1]!.index <= base) this.memberships.shift()
  }

  /** Replaces the log with a snapshot (section 7). `stable` is 0 until the snapshot is durable. */
  reset(snapshot: Snapshot): void {
    this.entries = []
    this.base = snapshot.index
    this.baseTerm = snapshot.term
    this.memberships = [{ index: snapshot.index, membership: snapshot.membership }]
    this.snapshot = snapshot
    this.commitIndex = snapshot.index
    this.applying = snapshot.index
    this.applied = snapshot.index
    this.stableIndex = 0
    this.unsaved = snapshot.index + 1
  }
}
