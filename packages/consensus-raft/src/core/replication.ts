import { entryBytes } from './log.ts'
import { allMembers } from './membership.ts'
import { appendMessage } from './message.ts'
import type { NodeState } from './node-state.ts'
import { Progress } from './progress.ts'
import { isQuorum, reachedByQuorum } from './quorum.ts'
import type { DropReason, Entry, MemberId, Message, PeerStatus } from './types.ts'

/** The leader side of log replication (5.3) for one term: tracks followers, sends entries and advances the commit index. */
export class Replication {
  private readonly node: NodeState
  private readonly peers = new Map<MemberId, Progress>()
  /** The other members in ascending order of id, for the hot loops. */
  private others: Progress[] = []
  /** Removed members, kept until they learn of their removal or a timeout expires. They are in no quorum. */
  private departing: { readonly progress: Progress; readonly index: number; readonly until: number }[] = []
  private membershipIndex = -1
  private uncommitted = 0
  /** The slice last sent in this flush. Followers at the same index share the array. */
  private sliceFrom = 0
  private slice: readonly Entry[] = []
  private sliceBytes = 0
  private readonly matchOf: (id: MemberId) => number

  constructor(node: NodeState) {
    this.node = node
    this.matchOf = (id) => this.peers.get(id)?.match ?? 0
    const { log } = node
    for (let index = log.commit + 1; index <= log.last; index++) this.uncommitted += log.entryAt(index)!.payload.length
    this.syncMembership()
    this.updateOwnMatch()
  }

  get uncommittedBytes(): number {
    return this.uncommitted
  }

  peer(id: MemberId): Progress | undefined {
    return this.peers.get(id) ?? this.departing.find(({ progress }) => progress.id === id)?.progress
  }

  /** Appends one of this leader's entries to the log. It is sent at the next {@link flush}. */
  append(entry: Entry): void {
    this.node.log.append(entry)
    this.uncommitted += entry.payload.length
    if (entry.membership !== undefined) this.syncMembership()
  }

  /** Starts tracking added members and stops tracking removed ones, according to the current membership. */
  syncMembership(): void {
    const { log, options, id: self, now } = this.node
    const at = log.membershipAt
    if (at.index === this.membershipIndex) return
    this.membershipIndex = at.index
    const members = allMembers(at.membership)
    for (const progress of this.others)
      if (!members.includes(progress.id)) {
        this.peers.delete(progress.id)
        this.departing.push({ progress, index: at.index, until: now + 2 * options.electionTimeout })
      }
    for (const id of members)
      if (!this.peers.has(id)) {
        this.departing = this.departing.filter(({ progress }) => progress.id !== id)
        // A new member starts as active, so that a quorum check right after the change does not fail.
        this.peers.set(id, new Progress(id, log.last + 1, true, options.maxInflight, options.maxInflightBytes))
      }
    this.others = members.filter((id) => id !== self).map((id) => this.peers.get(id)!)
    this.updateOwnMatch()
  }

  /** Updates the leader's own match index, which counts only locally durable entries. */
  updateOwnMatch(): void {
    const { log, id } = this.node
    const own = this.peers.get(id)
    own?.advance(Math.min(log.stable, log.last))
  }

  /** Advances the commit index to the last entry of this term that a quorum has (5.3, 5.4.2). Returns true if it moved. */
  advanceCommit(): boolean {
    const { log, term } = this.node
    const reached = reachedByQuorum(log.membership, this.matchOf)
    // An entry of an earlier term is committed only indirectly, by a later entry of this term.
    if (reached <= log.commit || log.termAt(reached) !== term) return false
    for (let index = log.commit + 1; index <= reached; index++) this.uncommitted -= log.entryAt(index)!.payload.length
    log.commitTo(reached)
    return true
  }

  /** Sends new entries as far as the windows allow, probes, and commit index updates. */
  flush(): void {
    const others = this.others
    this.sliceFrom = 0
    for (let i = 0; i < others.length; i++) this.flushTo(others[i]!)
    if (this.departing.length > 0) this.flushDeparting()
    this.slice = []
  }

  private flushDeparting(): void {
    this.departing = this.departing.filter(({ progress, index, until }) => {
      this.flushTo(progress)
      return this.node.now < until && (progress.match < index || progress.sentCommit < index)
    })
  }

  private flushTo(progress: Progress): void {
    const { log } = this.node
    if (progress.state === 'snapshot' || progress.paused) return
    if (progress.state === 'probe') {
      if (progress.mustSend || progress.next <= log.last) this.sendAppend(progress)
      return
    }
    let sent = false
    while (progress.state === 'replicate' && progress.next <= log.last && !progress.inflights.full) {
      this.sendAppend(progress)
      sent = true
    }
    if (sent || progress.state !== 'replicate') return
    // An empty append detects lost messages after a heartbeat response, or carries the new commit index.
    if (progress.mustSend || (log.commit > progress.sentCommit && progress.sentCommit < progress.next - 1))
      this.sendAppend(progress)
  }

  private sendAppend(progress: Progress): void {
    const node = this.node
    const { log } = node
    const previousIndex = progress.next - 1
    const previousTerm = log.termAt(previousIndex)
    if (previousTerm < 0) {
      this.sendSnapshot(progress)
      return
    }
    let entries: readonly Entry[] = []
    let bytes = 0
    if (progress.next <= log.last && (progress.state === 'probe' ? !progress.probeHasEntries : !progress.inflights.full)) {
      if (this.sliceFrom !== progress.next) {
        this.slice = log.slice(progress.next, node.options.maxMessageBytes)
        this.sliceFrom = progress.next
        this.sliceBytes = 0
        for (let i = 0; i < this.slice.length; i++) this.sliceBytes += entryBytes(this.slice[i]!)
      }
      entries = this.slice
      bytes = this.sliceBytes
    }
    node.outbox.send(appendMessage(node, progress.id, previousIndex, previousTerm, log.commit, entries))
    progress.sent(entries.length, bytes, log.commit)
  }

  private sendSnapshot(progress: Progress): void {
    const { log } = this.node
    // Skip an inactive follower, because nothing probes a follower in the snapshot state.
    if (!progress.active || log.snapshot === undefined) return
    progress.becomeSnapshot(log.snapshot.index, this.node.now)
    this.node.send('snapshot', progress.id, { snapshot: log.snapshot })
  }

  /** Handles an append response. Returns true if the commit index may advance. */
  handleAppendResponse(progress: Progress, message: Message): boolean | DropReason {
    const { log } = this.node
    // A follower cannot match or reject an index that this leader does not have.
    if (message.index > log.last) return 'impossible-index'
    progress.active = true
    if (message.reject) {
      const hint = Math.min(message.hint, message.index)
      progress.backtrack(
        message.index,
        log.findConflictByTerm(hint, message.logTerm === 0 ? Number.MAX_SAFE_INTEGER : message.logTerm),
      )
      return false
    }
    const advanced = progress.advance(message.index)
    if (progress.state === 'probe') {
      if (advanced || message.index === progress.match) progress.becomeReplicate()
    } else if (progress.state === 'snapshot') {
      // Replication resumes once the log continues from the follower's index, whichever snapshot it installed.
      if (advanced && progress.match >= log.first - 1) progress.becomeReplicate()
    } else {
      progress.inflights.freeUpTo(message.index)
    }
    return advanced
  }

  /** Handles a heartbeat response. The follower is alive, so resend what may have been lost. */
  handleHeartbeatResponse(progress: Progress): void {
    const { log, now, options } = this.node
    progress.active = true
    progress.paused = false
    if (progress.state === 'snapshot') {
      if (now - progress.snapshotSentAt >= options.electionTimeout && log.snapshot !== undefined) this.sendSnapshot(progress)
    } else if (progress.match < log.last || progress.state === 'probe') {
      progress.mustSend = true
    }
  }

  /** Whether a heartbeat has a recipient. */
  get hasFollowers(): boolean {
    return this.others.length > 0
  }

  /** Broadcasts a heartbeat. */
  heartbeat(): void {
    const { log } = this.node
    for (const progress of this.others) {
      const commit = Math.min(progress.match, log.commit)
      this.node.send('heartbeat', progress.id, { commit })
      if (commit > progress.sentCommit) progress.sentCommit = commit
    }
  }

  /** Returns whether a quorum was active since the last check, and starts the next interval. */
  checkQuorum(): boolean {
    const { log, id: self } = this.node
    const isActive = (progress: Progress | undefined): boolean => progress?.active === true || progress?.isRestarting === true
    const alive = isQuorum(log.membership, (id) => id === self || isActive(this.peers.get(id)))
    for (const progress of this.others) {
      progress.isRestarting = false
      progress.wasActive = progress.active
      progress.active = false
    }
    return alive
  }

  unreachable(id: MemberId): void {
    const progress = this.peers.get(id)
    if (progress?.state === 'replicate') progress.becomeProbe()
  }

  /** Returns the most up-to-date of the other voters that were recently active, or 0. */
  pickTransferee(): MemberId {
    const { voters } = this.node.log.membership
    const others = this.others.filter(({ id }) => voters.includes(id))
    const recent = others.filter(({ active }) => active)
    let best: Progress | undefined
    // Right after a quorum check no follower is marked active yet.
    for (const progress of recent.length > 0 ? recent : others.filter(({ wasActive }) => wasActive))
      if (best === undefined || progress.match > best.match) best = progress
    return best?.id ?? 0
  }

  status(): PeerStatus[] {
    const own = this.peers.get(this.node.id)
    return [...this.peers.values()]
      .map(({ id, state, match, next, active }) => ({ id, state: id === own?.id ? 'replicate' : state, match, next, active }))
      .sort((a, b) => a.id - b.id)
  }
}
