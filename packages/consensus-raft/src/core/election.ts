import { PRE_VOTE_RETRY_FRACTION, SPLIT_VOTE_RETRY_FRACTION } from './limits.ts'
import { allMembers, isVoter } from './membership.ts'
import type { NodeState } from './node-state.ts'
import { type Tally, tally } from './quorum.ts'
import type { DropReason, MemberId, Message } from './types.ts'
import { isLeased, mayVote } from './votes.ts'

/** Leader election (5.2, 5.4.1) with pre-vote (dissertation 9.6): requests, counts and grants votes. */
export class Election {
  private readonly node: NodeState
  private readonly votes = new Map<MemberId, boolean>()

  constructor(node: NodeState) {
    this.node = node
  }

  clear(): void {
    this.votes.clear()
  }

  /** Starts a pre-vote round without incrementing the term. A single voter wins immediately. */
  preCampaign(): Tally {
    const node = this.node
    node.role = 'pre-candidate'
    node.leader = 0
    this.reset(PRE_VOTE_RETRY_FRACTION * node.options.electionTimeout)
    this.requestVotes('pre-vote', node.term + 1, false)
    return this.recordVote(node.id, true)
  }

  /**
   * Starts an election in a new term. Vote requests wait until the term and the log are durable; otherwise a restarted
   * candidate could campaign again in the same term with a shorter log and count the responses to its first request.
   * The node's own vote returns to it as a message once it is durable.
   */
  campaign(isTransfer: boolean): void {
    const node = this.node
    node.role = 'candidate'
    node.leader = 0
    node.term++
    node.vote = node.id
    node.elections++
    this.reset(node.options.electionTimeout)
    this.requestVotes('vote', node.term, isTransfer)
    node.sendDurably('vote-result', node.id, {})
  }

  private reset(timeout: number): void {
    this.votes.clear()
    this.node.resetElectionTimer(timeout)
  }

  private requestVotes(type: 'vote' | 'pre-vote', term: number, isTransfer: boolean): void {
    const node = this.node
    const { log } = node
    const fields = { index: log.last, logTerm: log.lastTerm, context: isTransfer ? 1 : 0 }
    for (const id of allMembers(log.membership)) {
      if (id === node.id || !isVoter(log.membership, id)) continue
      if (type === 'vote') node.sendDurably(type, id, fields, term)
      else node.send(type, id, fields, term)
    }
  }

  private recordVote(from: MemberId, granted: boolean): Tally {
    // Only the first response counts, so a duplicate cannot change it.
    if (!this.votes.has(from)) this.votes.set(from, granted)
    return tally(this.node.log.membership, this.votes)
  }

  /** Handles a response to this node's vote or pre-vote request. */
  handleResponse(message: Message): Tally | DropReason {
    const node = this.node
    const expectedType = node.role === 'pre-candidate' ? 'pre-vote-result' : node.role === 'candidate' ? 'vote-result' : undefined
    if (message.type !== expectedType) return 'unexpected'
    // A pre-vote is granted for the requested term, so a grant for an earlier request does not count.
    if (!message.reject && message.term !== (node.role === 'candidate' ? node.term : node.term + 1)) return 'stale-term'
    if (!isVoter(node.log.membership, message.from)) return 'unknown-sender'
    // After a split vote there is no leader to wait for, so retry sooner than T. This needs pre-vote: without it, a
    // node with a short log could disrupt the others indefinitely.
    if (message.reject && node.role === 'candidate' && node.options.preVote)
      node.expediteElection(SPLIT_VOTE_RETRY_FRACTION * node.options.electionTimeout)
    return this.recordVote(message.from, !message.reject)
  }

  /** Whether a request for a later term is ignored because this node has a current leader or is the leader. */
  isLeased(message: Message): boolean {
    const { options, leader, role, now, contactAt } = this.node
    const since = role === 'leader' ? 0 : now - contactAt
    return isLeased(options.checkQuorum, leader, since, options.electionTimeout, message.context === 1)
  }

  /**
   * Handles a vote request for this node's term, or a pre-vote request for this or a later term. Learners vote too: an
   * entry that the learner has not received may have promoted it, and its vote may be needed to elect a leader.
   */
  handleRequest(message: Message): void {
    const node = this.node
    const preVote = message.type === 'pre-vote'
    const responseType = preVote ? 'pre-vote-result' : 'vote-result'
    const { index, logTerm } = message
    const isUpToDate = index >= node.knownCommit && node.reachesReportedEnd(logTerm, index) && node.log.isUpToDate(index, logTerm)
    if (isUpToDate && mayVote(node, message.from, message.term, preVote)) {
      if (!preVote) {
        node.vote = message.from
        node.restartElectionTimer()
      }
      // Respond in the candidate's term, which for a pre-vote differs from this node's.
      node.sendDurably(responseType, message.from, {}, message.term)
    } else {
      node.sendDurably(responseType, message.from, { reject: true })
    }
  }
}
