import { beginChange, isJoint, leaveJoint, nonJointMembership, sameMembership, withIncarnations } from './membership.ts'
import type { NodeState } from './node-state.ts'
import { Replication } from './replication.ts'
import type {
  DropReason,
  EntryKind,
  MemberId,
  Membership,
  MembershipTarget,
  Message,
  PeerStatus,
  ProposeResult,
  RejectionReason,
} from './types.ts'

const NO_BYTES = new Uint8Array(0)

/**
 * The leader role for one term: proposals, commitment, membership changes and leadership transfer. It is created
 * when the node wins an election and discarded when the node steps down.
 */
export class Leader {
  private readonly node: NodeState
  private readonly replication: Replication
  private readonly stepDown: () => void
  /** Index of the first entry of this term. Once it is committed, all earlier entries are known to be committed. */
  private readonly termStart: number
  private heartbeatAt: number
  private quorumCheckAt: number
  private transferee: MemberId = 0
  private transferAt = 0
  /** Whether this leader, which is being removed, has already tried to transfer leadership before leaving joint consensus. */
  private triedTransfer = false
  /** The commit index and the local stable index at the last quorum check. */
  private previousCommit = 0
  private previousStable = 0

  /** @param stepDown makes the node a follower without a leader in the same term; this object is not used afterward */
  constructor(node: NodeState, stepDown: () => void) {
    this.node = node
    this.stepDown = stepDown
    this.replication = new Replication(node)
    this.quorumCheckAt = node.now + node.options.electionTimeout
    this.heartbeatAt = node.now + node.options.heartbeat
    // The no-op entry commits all earlier ones, since only entries of the current term are committed by counting
    // (5.4.2). The first entry of the log carries the initial membership, for members that join later and receive only
    // the log.
    const { id, incarnation, incarnations } = node
    const initialMembership = (): Membership =>
      withIncarnations(node.log.membership, (each) => (each === id ? incarnation : incarnations.get(each)))
    this.termStart = this.append('empty', NO_BYTES, node.log.last === 0 ? initialMembership() : undefined)
  }

  get deadline(): number {
    let at = this.replication.hasFollowers ? this.heartbeatAt : this.quorumCheckAt
    if (this.node.options.checkQuorum && this.quorumCheckAt < at) at = this.quorumCheckAt
    if (this.transferee !== 0 && this.transferAt < at) at = this.transferAt
    return at
  }

  get transferTo(): MemberId {
    return this.transferee
  }

  get uncommittedBytes(): number {
    return this.replication.uncommittedBytes
  }

  get peers(): PeerStatus[] {
    return this.replication.status()
  }

  /** Records that a member has restarted. Returns its match index in this term, or 0. */
  markRestarted(id: MemberId): number {
    const progress = this.replication.peer(id)
    if (progress === undefined) return 0
    progress.isRestarting = true
    return progress.match
  }

  /** Whether an entry of this term is committed. */
  private get hasCommittedInTerm(): boolean {
    return this.node.log.commit >= this.termStart
  }

  tick(): void {
    const { now, options, clock } = this.node
    if (clock.isDue(this.quorumCheckAt)) {
      this.quorumCheckAt = now + options.electionTimeout
      if (this.isDiskStalled()) this.transferLeadership()
      if (options.checkQuorum && !this.replication.checkQuorum()) {
        this.stepDown()
        return
      }
    }
    if (this.transferee !== 0 && clock.isDue(this.transferAt)) {
      this.transferee = 0
      this.leaveJoint()
    }
    if (clock.isDue(this.heartbeatAt)) this.heartbeat()
  }

  /**
   * Whether the local disk has stalled: for a full T it persisted none of the entries that a quorum has committed.
   * Heartbeats need no disk, so followers would not notice, and a leader that applies nothing soon stops proposing.
   */
  private isDiskStalled(): boolean {
    const { commit, stable } = this.node.log
    const isStalled = stable === this.previousStable && this.previousCommit > stable
    this.previousCommit = commit
    this.previousStable = stable
    return isStalled
  }

  /** Transfers leadership to the most up-to-date voter, unless a transfer is in progress. */
  private transferLeadership(): void {
    const transferee = this.transferee === 0 ? this.replication.pickTransferee() : 0
    if (transferee !== 0) this.startTransfer(transferee)
  }

  private heartbeat(): void {
    this.heartbeatAt = this.node.now + this.node.options.heartbeat
    this.replication.heartbeat()
  }

  /** Handles a response to an append or a heartbeat. */
  handleResponse(message: Message): DropReason | undefined {
    const progress = this.replication.peer(message.from)
    if (progress === undefined) return 'unknown-sender'
    if (message.type === 'heartbeat-result') {
      this.replication.handleHeartbeatResponse(progress)
      return undefined
    }
    const outcome = this.replication.handleAppendResponse(progress, message)
    if (typeof outcome === 'string') return outcome
    if (outcome) {
      if (this.transferee === message.from) this.advanceTransfer()
      this.advanceCommit()
    }
    return undefined
  }

  /** Called when more of the leader's own log is durable. */
  persisted(): void {
    this.replication.updateOwnMatch()
    this.advanceCommit()
  }

  /** Sends pending appends. */
  flush(): void {
    this.replication.flush()
  }

  unreachable(id: MemberId): void {
    this.replication.unreachable(id)
  }

  private append(kind: EntryKind, payload: Uint8Array, membership: Membership | undefined): number {
    const { log, term } = this.node
    const index = log.last + 1
    this.replication.append({ index, term, kind, payload, membership })
    if (membership !== undefined && !membership.voters.includes(this.transferee)) this.transferee = 0
    return index
  }

  private advanceCommit(): void {
    if (!this.replication.advanceCommit()) return
    this.leaveJoint()
    this.stepDownIfRemoved()
  }

  /**
   * Leaves the joint configuration once it is committed. A leader that is being removed first transfers leadership, so
   * that a remaining member appends the entry. If the transfer times out, it appends the entry itself.
   */
  private leaveJoint(): void {
    const { log, id } = this.node
    const { index, membership } = log.membershipAt
    if (!isJoint(membership) || index > log.commit || !this.hasCommittedInTerm || this.transferee !== 0) return
    if (!membership.voters.includes(id) && !this.triedTransfer) {
      this.triedTransfer = true
      const transferee = this.replication.pickTransferee()
      if (transferee !== 0) {
        this.startTransfer(transferee)
        return
      }
    }
    this.append('empty', NO_BYTES, leaveJoint(membership))
  }

  /** Steps down once this leader's removal is committed (section 6), and has the most up-to-date voter campaign. */
  private stepDownIfRemoved(): void {
    const { log, id } = this.node
    const { index, membership } = log.membershipAt
    if (isJoint(membership) || membership.voters.includes(id) || index > log.commit) return
    // Send the commit index first, because the remaining members may not know it yet.
    this.replication.flush()
    const transferee = this.replication.pickTransferee()
    if (transferee !== 0) this.node.send('timeout-now', transferee, {})
    this.stepDown()
  }

  private reject(reason: RejectionReason): ProposeResult {
    return { accepted: false, reason, leader: this.node.id }
  }

  /** Returns the reason why a proposal of this size cannot be appended now, if any. */
  private rejectionFor(bytes: number): RejectionReason | undefined {
    if (this.transferee !== 0) return 'transferring'
    const uncommitted = this.replication.uncommittedBytes
    if (uncommitted > 0 && bytes > 0 && uncommitted + bytes > this.node.options.maxUncommittedBytes) return 'too-much-uncommitted'
    return undefined
  }

  propose(payloads: readonly Uint8Array[]): ProposeResult {
    let bytes = 0
    for (const payload of payloads) {
      if (payload.length === 0) return this.reject('empty-proposal')
      bytes += payload.length
    }
    if (payloads.length === 0) return this.reject('empty-proposal')
    const rejection = this.rejectionFor(bytes)
    if (rejection !== undefined) return this.reject(rejection)
    const { log, term } = this.node
    const index = log.last + 1
    for (const payload of payloads) this.append('normal', payload, undefined)
    return { accepted: true, index, term }
  }

  proposeConfig(payload: Uint8Array, target: MembershipTarget | undefined): ProposeResult {
    if (payload.length === 0 && target === undefined) return this.reject('empty-proposal')
    const rejection = this.rejectionFor(payload.length)
    if (rejection !== undefined) return this.reject(rejection)
    let membership: Membership | undefined
    if (target !== undefined) {
      const { log } = this.node
      const settled = nonJointMembership(target)
      if (settled === undefined) return this.reject('invalid-membership')
      const current = log.membershipAt
      // The order matters: until it commits an entry of its term, a leader cannot know what is pending (see
      // membership.ts).
      if (!this.hasCommittedInTerm) return this.reject('leader-too-new')
      if (isJoint(current.membership) || current.index > log.commit) return this.reject('change-pending')
      if (!sameMembership(current.membership, settled)) {
        const { incarnations } = this.node
        membership = beginChange(current.membership, target, (id) => incarnations.get(id))
      }
    }
    const index = this.append(payload.length === 0 ? 'empty' : 'config', payload, membership)
    return { accepted: true, index, term: this.node.term }
  }

  transfer(to: MemberId): ProposeResult {
    const { log, id, term } = this.node
    const target = to === 0 ? this.replication.pickTransferee() : to
    if (target === id || !log.membership.voters.includes(target)) return this.reject('invalid-target')
    if (this.transferee !== target) this.startTransfer(target)
    return { accepted: true, index: log.last, term }
  }

  private startTransfer(to: MemberId): void {
    this.transferee = to
    this.transferAt = this.node.now + this.node.options.electionTimeout
    this.advanceTransfer()
  }

  /** Sends TimeoutNow to the transferee as soon as it has the complete log. */
  private advanceTransfer(): void {
    const progress = this.replication.peer(this.transferee)
    if (progress === undefined) return
    if (progress.match === this.node.log.last) this.node.send('timeout-now', this.transferee, {})
    else progress.mustSend = true
  }
}
