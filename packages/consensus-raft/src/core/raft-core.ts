import { Admission, isProbe } from './admission.ts'
import { Election } from './election.ts'
import { Follower } from './follower.ts'
import { Leader } from './leader.ts'
import { incarnationOf, isJoint, isMember } from './membership.ts'
import { isWellFormed } from './message.ts'
import { NodeState } from './node-state.ts'
import type {
  CoreStatus,
  DropReason,
  Effects,
  Entry,
  MemberId,
  Membership,
  MembershipTarget,
  Message,
  ProposeResult,
  RaftCoreOptions,
  Restored,
  RoleState,
  Snapshot,
} from './types.ts'

const isFromLeader = ({ type }: Message): boolean => type === 'append' || type === 'heartbeat' || type === 'snapshot'

/**
 * One member of a Raft cluster, as a state machine. `types.ts` describes how to drive it and handle its effects;
 * `membership.ts` describes membership changes and recovery from a lost disk.
 *
 * `now` is in milliseconds and may come from any clock. Safety does not depend on it; see `clock.ts`.
 */
export class RaftCore {
  private readonly node: NodeState
  private readonly election: Election
  private readonly follower: Follower
  private readonly admission: Admission
  /** Set while this node is the leader. */
  private leader: Leader | undefined
  private reportedRole: RoleState
  private reportedMembership: { index: number; membership: Membership }
  private reportDisowned = false

  /**
   * @param random returns numbers in [0, 1), for election timeouts
   * @throws RaftOptionsError if the options or the restored state are invalid
   */
  constructor(options: RaftCoreOptions, restored: Restored, random: () => number, now: number) {
    const node = new NodeState(options, restored, random, now)
    this.node = node
    this.election = new Election(node)
    this.follower = new Follower(node)
    this.reportedRole = { role: node.role, term: node.term, leader: node.leader }
    this.reportedMembership = node.log.membershipAt
    this.admission = new Admission(node, restored)
    const { membership } = node.log
    // A single voter campaigns immediately.
    if (membership.voters.length === 1 && node.promotable && !isJoint(membership)) node.electionAt = node.now
  }

  get id(): MemberId {
    return this.node.id
  }

  /**
   * When `tick` is next due, on the driver's clock, or Infinity. Each message from the leader postpones it, but the
   * driver need not reset an armed timer: an early `tick` does nothing, and the driver then arms the next one.
   */
  get deadline(): number {
    const node = this.node
    if (node.silent === 'disowned') return Number.POSITIVE_INFINITY
    let at = this.admission.deadline
    if (this.leader !== undefined) at = Math.min(at, this.leader.deadline)
    else if (node.silent === 'no' && (node.promotable || node.leader !== 0)) at = Math.min(at, node.electionAt)
    return at === Number.POSITIVE_INFINITY ? at : node.clock.toDriverTime(at)
  }

  get status(): CoreStatus {
    const node = this.node
    const { log } = node
    return {
      id: node.id,
      role: node.role,
      term: node.term,
      leader: node.leader,
      vote: node.vote,
      commit: log.commit,
      applied: log.applied,
      firstIndex: log.first,
      lastIndex: log.last,
      lastTerm: log.lastTerm,
      stable: log.stable,
      uncommittedBytes: this.leader?.uncommittedBytes ?? 0,
      membership: log.membership,
      membershipIndex: log.membershipAt.index,
      transferTo: this.leader?.transferTo ?? 0,
      silent: node.silent,
      elections: node.elections,
      peers: this.leader?.peers ?? [],
    }
  }

  /** Returns the only incarnation that this node accepts for a member, if it has settled on one. */
  incarnationOf(id: MemberId): number | undefined {
    return incarnationOf(this.node.log.membership, id) ?? this.node.incarnations.get(id)
  }

  /** Returns the entry at an index, unless it has been compacted. */
  entryAt(index: number): Entry | undefined {
    return this.node.log.entryAt(index)
  }

  /** Runs the timers that are due: elections, heartbeats, quorum checks and transfer timeouts. */
  tick(now: number): void {
    const node = this.node
    node.clock.advance(now)
    if (node.silent === 'disowned') return
    this.admission.tick()
    if (node.silent !== 'no') return
    if (this.leader !== undefined) this.leader.tick()
    else if (node.clock.isDue(node.electionAt)) {
      if (node.promotable) this.campaign()
      else {
        // A node that cannot campaign still forgets an unresponsive leader, because it may have been removed.
        node.leader = 0
        node.restartElectionTimer()
      }
    }
  }

  /**
   * Handles a message and returns the reason if it was dropped. No message content can throw or corrupt the node.
   * @throws RaftInvariantError if this node's own state violates an invariant; the node must stop
   */
  receive(message: Message, now: number): DropReason | undefined {
    const node = this.node
    node.clock.advance(now)
    if (!isWellFormed(message)) return 'malformed'
    if (message.to !== node.id) return 'wrong-receiver'
    if (message.from === node.id) return 'unknown-sender'
    if (node.silent === 'disowned') return 'silent'
    if (message.type === 'disown') return this.handleDisown(message)
    if (this.hasWrongIncarnation(message)) {
      node.send('disown', message.from, { context: message.incarnation })
      return 'amnesiac-sender'
    }
    if (isProbe(message)) return this.handleProbe(message)
    if (node.silent !== 'no') {
      if (this.admission.isOverdue && isFromLeader(message)) this.becomeDisowned()
      return 'silent'
    }
    if (message.term > node.term) {
      if (!this.enterTerm(message)) return 'leased'
    } else if (message.term < node.term) {
      return this.rejectStaleTerm(message)
    }
    return this.dispatch(message)
  }

  /**
   * Whether the sender lost its disk and restarted under its old id. Only the incarnation recorded in the log is
   * accepted or, if the log has none, the first one seen.
   */
  private hasWrongIncarnation({ from, incarnation }: Message): boolean {
    const { log, incarnations } = this.node
    const known = this.incarnationOf(from)
    if (known !== undefined) return known !== incarnation
    if (isMember(log.membership, from)) incarnations.set(from, incarnation)
    return false
  }

  private handleDisown(message: Message): DropReason | undefined {
    // The message is for another incarnation of this id, or is forged.
    if (message.context !== this.node.incarnation) return 'unexpected'
    this.becomeDisowned()
    return undefined
  }

  private becomeDisowned(): void {
    const node = this.node
    this.leader = undefined
    node.role = 'follower'
    node.leader = 0
    node.silent = 'disowned'
    node.outbox.discardMessages()
    this.reportDisowned = true
  }

  private handleProbe(message: Message): DropReason | undefined {
    const outcome = this.admission.handle(message, (id) => this.leader?.markRestarted(id) ?? 0)
    if (outcome !== 'disowned') return outcome
    this.becomeDisowned()
    return undefined
  }

  /** Handles a message from a later term (5.1). Returns false for a vote request that the leader lease rejects. */
  private enterTerm(message: Message): boolean {
    const { type, term, from } = message
    if (type === 'vote' || type === 'pre-vote') {
      if (this.election.isLeased(message)) return false
      // A pre-vote names a term that has not started yet.
      if (type === 'pre-vote') return true
    } else if (type === 'pre-vote-result' && !message.reject) {
      return true
    }
    this.becomeFollower(term, isFromLeader(message) ? from : 0)
    return true
  }

  /** Rejects a message from an earlier term, so that a stale leader or candidate learns the current term. */
  private rejectStaleTerm(message: Message): DropReason {
    const node = this.node
    const { type, from, index } = message
    if (isFromLeader(message)) node.sendDurably('append-result', from, { index, reject: true })
    else if (type === 'vote') node.sendDurably('vote-result', from, { reject: true })
    else if (type === 'pre-vote') node.sendDurably('pre-vote-result', from, { reject: true })
    return 'stale-term'
  }

  private dispatch(message: Message): DropReason | undefined {
    switch (message.type) {
      case 'append':
      case 'heartbeat':
      case 'snapshot':
        return this.handleLeaderMessage(message)
      case 'vote':
      case 'pre-vote':
        this.election.handleRequest(message)
        return undefined
      case 'vote-result':
      case 'pre-vote-result':
        return this.handleVoteResponse(message)
      case 'append-result':
      case 'heartbeat-result':
        return this.leader === undefined ? 'not-leader' : this.leader.handleResponse(message)
      case 'timeout-now':
        return this.handleTimeoutNow(message)
      default:
        return 'unexpected'
    }
  }

  private handleLeaderMessage(message: Message): DropReason | undefined {
    const node = this.node
    if (node.role === 'leader' || (node.leader !== 0 && node.leader !== message.from)) return 'second-leader'
    if (node.role !== 'follower') this.becomeFollower(node.term, message.from)
    node.leader = message.from
    node.contactAt = node.now
    node.restartElectionTimer()
    if (message.type === 'snapshot') {
      this.follower.snapshot(message)
      return undefined
    }
    const dropped = message.type === 'append' ? this.follower.handleAppend(message) : this.follower.handleHeartbeat(message)
    if (dropped !== undefined) this.becomeDisowned()
    return dropped
  }

  private handleVoteResponse(message: Message): DropReason | undefined {
    const outcome = this.election.handleResponse(message)
    if (outcome === 'won') {
      if (this.node.role === 'pre-candidate') this.election.campaign(false)
      else this.becomeLeader()
    } else if (outcome === 'lost') {
      this.becomeFollower(this.node.term, 0)
    } else if (outcome !== 'pending') {
      return outcome
    }
    return undefined
  }

  private handleTimeoutNow(message: Message): DropReason | undefined {
    const node = this.node
    if (node.role !== 'follower' || node.leader !== message.from) return 'unexpected'
    if (!node.promotable) return 'unexpected'
    // Skip pre-vote, because the leader itself requested this election (3.10).
    this.election.campaign(true)
    return undefined
  }

  private campaign(): void {
    if (!this.node.options.preVote || this.election.preCampaign() === 'won') this.election.campaign(false)
  }

  private becomeFollower(term: number, leader: MemberId): void {
    const node = this.node
    this.leader = undefined
    this.election.clear()
    if (term > node.term) {
      node.term = term
      node.vote = 0
    }
    node.role = 'follower'
    node.leader = leader
    if (leader !== 0) node.contactAt = node.now
    node.resetElectionTimer()
  }

  private becomeLeader(): void {
    const node = this.node
    this.election.clear()
    node.role = 'leader'
    node.leader = node.id
    this.leader = new Leader(node, () => this.becomeFollower(node.term, 0))
  }

  private notLeader(): ProposeResult {
    return { accepted: false, reason: 'not-leader', leader: this.node.leader }
  }

  /** Leader only. Appends all payloads as `normal` entries, or none. They are sent together at the next `take`. */
  propose(payloads: readonly Uint8Array[], now: number): ProposeResult {
    this.node.clock.advance(now)
    return this.leader?.propose(payloads) ?? this.notLeader()
  }

  /**
   * Leader only. Appends one entry with a config envelope and, if `target` is given, the accompanying membership
   * change. An empty payload appends an `empty` entry that changes only the membership, such as a learner's promotion.
   * A target equal to the current membership changes nothing. The joint configuration is left automatically, and a
   * leader that removes itself transfers leadership once the change is committed.
   */
  proposeConfig(payload: Uint8Array, target: MembershipTarget | undefined, now: number): ProposeResult {
    this.node.clock.advance(now)
    return this.leader?.proposeConfig(payload, target) ?? this.notLeader()
  }

  /**
   * Leader only. Starts a leadership transfer (3.10) to a voter, or to the most up-to-date voter if `to` is 0.
   * Proposals are rejected until another leader is elected or T has passed.
   */
  transfer(to: MemberId, now: number): ProposeResult {
    this.node.clock.advance(now)
    return this.leader?.transfer(to) ?? this.notLeader()
  }

  /**
   * Reports that all batches up to `sequence` are durable. Never call it after a failed write; stop the node instead.
   * @throws RaftInvariantError for a batch that was never issued
   */
  persisted(sequence: number, now: number): void {
    const node = this.node
    node.clock.advance(now)
    const own = node.outbox.persisted(sequence)
    if (node.silent === 'disowned') return
    for (const message of own) if (message.term === node.term && message.type === 'vote-result') this.handleVoteResponse(message)
    this.leader?.persisted()
  }

  /** Reports that the state machine has durably applied all entries up to `index`. This bounds compaction. */
  applied(index: number): void {
    const { log } = this.node
    log.applied = Math.max(log.applied, Math.min(index, log.applying))
  }

  /** Reports that the state machine has durably installed the snapshot from `Effects.install`. */
  installed(index: number, now: number): void {
    this.node.clock.advance(now)
    if (this.node.silent !== 'no') return
    this.follower.installed(index)
  }

  /** Reports that installation failed. The core discards the snapshot and accepts the leader's next one. */
  installFailed(index: number): void {
    this.follower.installFailed(index)
  }

  /**
   * Builds a snapshot at an applied index, with the term and membership from the log. Does not change the log.
   * @throws RangeError if the index is compacted or not applied
   */
  snapshotAt(index: number, data: Uint8Array): Snapshot {
    const { log } = this.node
    const term = log.termAt(index)
    if (index > log.applied || term <= 0) throw new RangeError(`cannot snapshot at index ${index}: applied up to ${log.applied}`)
    return { index, term, membership: log.membershipAsOf(index), data }
  }

  /**
   * Compacts the log to `retain` entries before a snapshot from {@link snapshotAt}. Members that need older entries get
   * the snapshot. Call it only after the snapshot is durable in the write-ahead log. An outdated snapshot is ignored.
   */
  compact(snapshot: Snapshot, retain: number): void {
    const { log } = this.node
    if (snapshot.index > log.applied || log.termAt(snapshot.index) !== snapshot.term) return
    if (snapshot.index <= (log.snapshot?.index ?? 0)) return
    log.compact(snapshot, Math.max(0, Math.floor(retain)))
  }

  /** Reports that the transport could not reach a peer. The leader stops pipelining and probes it. */
  unreachable(id: MemberId): void {
    this.leader?.unreachable(id)
  }

  /**
   * Returns the effects produced since the last call, or undefined. Call it after each batch of events. Appends are
   * generated here, so that a batch's proposals and commits share messages.
   */
  take(now: number): Effects | undefined {
    const node = this.node
    node.clock.advance(now)
    this.leader?.flush()
    const { outbox, log } = node
    const persist = node.silent === 'disowned' ? undefined : outbox.takePersist(node.term, node.vote, log.commit)
    const messages = outbox.takeMessages()
    const committed = log.takeCommitted()
    const install = this.follower.takeInstall()
    const reported = this.reportedRole
    const roleChanged = reported.role !== node.role || reported.term !== node.term || reported.leader !== node.leader
    const membershipAt = log.membershipAt
    const membershipChanged = membershipAt !== this.reportedMembership
    const disowned = this.reportDisowned
    if (
      persist === undefined &&
      messages.length === 0 &&
      committed.length === 0 &&
      install === undefined &&
      !roleChanged &&
      !membershipChanged &&
      !disowned
    )
      return undefined
    if (roleChanged) this.reportedRole = { role: node.role, term: node.term, leader: node.leader }
    if (membershipChanged) {
      this.reportedMembership = membershipAt
      for (const id of node.incarnations.keys()) if (!isMember(membershipAt.membership, id)) node.incarnations.delete(id)
    }
    this.reportDisowned = false
    return {
      persist,
      messages,
      committed,
      install,
      role: roleChanged ? this.reportedRole : undefined,
      membership: membershipChanged ? membershipAt : undefined,
      disowned,
    }
  }
}
