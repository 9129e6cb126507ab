import { MonotonicClock } from './clock.ts'
import { RaftOptionsError } from './errors.ts'
import { RaftLog } from './log.ts'
import { createMessage, isSnapshot, type MessageFields } from './message.ts'
import { type ResolvedOptions, resolveOptions } from './options.ts'
import { Outbox } from './outbox.ts'
import type { HardState, MemberId, MessageType, RaftCoreOptions, Restored, Role } from './types.ts'
import { randomizedTimeout } from './votes.ts'

/**
 * Validates the restored state, so that a node never starts on a log with a gap.
 *
 * @throws RaftOptionsError
 */
const restoreLog = (id: MemberId, restored: Restored): { log: RaftLog; hardState: HardState; written: HardState } => {
  const { snapshot, entries = [] } = restored
  if (snapshot !== undefined && !isSnapshot(snapshot)) throw new RaftOptionsError('the restored snapshot is malformed')
  if (snapshot !== undefined && (snapshot.index === 0) !== (snapshot.term === 0))
    throw new RaftOptionsError(`invalid snapshot position: index ${snapshot.index}, term ${snapshot.term}`)
  let index = snapshot?.index ?? 0
  let term = snapshot?.term ?? 0
  for (const entry of entries) {
    if (entry.index !== index + 1 || entry.term < Math.max(term, 1))
      throw new RaftOptionsError(`restored entry ${entry.index} of term ${entry.term} does not follow ${index} of term ${term}`)
    index = entry.index
    term = entry.term
  }
  const log = new RaftLog(id, snapshot, entries)
  const written = restored.hardState ?? { term: snapshot?.term ?? 0, vote: 0, commit: log.commit }
  // A crash separated a batch's entries from its hard state. No vote in the later term was sent, or it would be
  // durable.
  const hardState = written.term < term ? { term, vote: 0, commit: written.commit } : written
  if (hardState.commit > index)
    throw new RaftOptionsError(`the restored log ends at ${index}, but ${hardState.commit} was committed`)
  log.commitTo(hardState.commit)
  const applied = Math.min(restored.applied ?? log.applied, log.commit)
  log.applied = Math.max(log.applied, applied)
  log.applying = log.applied
  return { log, hardState, written }
}

/** The position of a log's last entry. Positions compare by term, then by index (5.4.1). */
export interface LogEnd {
  readonly term: number
  readonly index: number
}

const NO_LOG: LogEnd = { term: 0, index: 0 }

/** Whether a log that ends at `a` is less up-to-date than one that ends at `b`. */
export const isBefore = (a: LogEnd, b: LogEnd): boolean => a.term < b.term || (a.term === b.term && a.index < b.index)

/** The state shared by all components of the core: identity, term, vote, role, log and outbox. */
export class NodeState {
  readonly id: MemberId
  readonly incarnation: number
  readonly options: ResolvedOptions
  readonly log: RaftLog
  /**
   * The highest index known to be committed, from this node's blocks (which may be ahead of its log) or the restart
   * probe. A candidate with a shorter log could win only if logs were lost (5.4.3), so it gets no vote.
   */
  knownCommit: number
  /** The most up-to-date log position that another member reported after this node restarted; see `restart-probe.ts`. */
  reportedLogEnd: LogEnd = NO_LOG
  readonly outbox: Outbox
  readonly clock: MonotonicClock
  private readonly random: () => number
  term: number
  vote: MemberId
  role: Role = 'follower'
  leader: MemberId = 0
  /** When the election timer fires and when the leader was last heard from, in core time. */
  electionAt = 0
  private timeout = 0
  contactAt = 0
  elections = 0
  /** The first incarnation seen for each member. */
  readonly incarnations = new Map<MemberId, number>()
  /** `no`, or why this node does not participate; see {@link CoreStatus.silent}. */
  silent: 'no' | 'survey' | 'returning' | 'disowned' = 'no'

  constructor(options: RaftCoreOptions, restored: Restored, random: () => number, now: number) {
    this.options = resolveOptions(options)
    this.id = this.options.id
    this.incarnation = this.options.incarnation
    this.random = random
    const { log, hardState, written } = restoreLog(this.id, restored)
    this.log = log
    this.knownCommit = restored.applied ?? 0
    this.term = hardState.term
    this.vote = hardState.vote
    this.clock = new MonotonicClock(now)
    this.outbox = new Outbox(this.id, log, written)
    this.resetElectionTimer()
  }

  get now(): number {
    return this.clock.elapsed
  }

  /**
   * Whether this node may campaign. Learners and removed members may not. A member whose removal is uncommitted may,
   * without counting its own vote (dissertation 4.2.2): if only it has the removal entry, no other member can win.
   */
  get promotable(): boolean {
    return this.log.mayVote(this.id) && this.log.last >= this.knownCommit && !this.isBehind
  }

  /** Whether this node's log is behind the logs that other members reported after its restart. */
  get isBehind(): boolean {
    return !this.reachesReportedEnd(this.log.lastTerm, this.log.last)
  }

  /** Whether a log with this last term and index is as up-to-date as every log reported after the restart. */
  reachesReportedEnd(term: number, index: number): boolean {
    return !isBefore({ term, index }, this.reportedLogEnd)
  }

  /** Stops requiring candidates to reach the reported log position. */
  clearReportedEnd(): void {
    this.reportedLogEnd = NO_LOG
  }

  /** Picks a new randomized election timeout and starts it. Doing so for each election resolves split votes (5.2). */
  resetElectionTimer(minimum: number = this.options.electionTimeout): void {
    this.timeout = randomizedTimeout(minimum, this.random())
    this.restartElectionTimer()
  }

  /** Makes the election timer fire at a random time within `within` milliseconds. */
  expediteElection(within: number): void {
    this.electionAt = Math.min(this.electionAt, this.now + this.random() * within)
  }

  restartElectionTimer(): void {
    this.electionAt = this.now + this.timeout
  }

  send(type: MessageType, to: MemberId, fields: MessageFields, term: number = this.term): void {
    this.outbox.send(createMessage(this, type, to, fields, term))
  }

  /** Sends a message once all of this node's pending writes are durable. */
  sendDurably(type: MessageType, to: MemberId, fields: MessageFields, term: number = this.term): void {
    this.outbox.hold(createMessage(this, type, to, fields, term), this.term, this.vote)
  }
}
