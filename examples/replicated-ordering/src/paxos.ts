import type { LeaderHost, LeaderProtocol } from '@heddle/consensus-kit'
import type { Message, Promised, Slot, State } from './messages.ts'

const HEARTBEAT_MS = 100
const ELECTION_TIMEOUT_MS = 600
const MAX_BACKOFF_MS = 10_000

/** Multi-Paxos (Lamport, "Paxos Made Simple", 2001) with one undecided slot at a time, for a fixed set of members. */
export class Paxos implements LeaderProtocol<Message> {
  private state: State
  /** The promises so far, while this node is a candidate. */
  private promises: Map<string, Promised> | undefined
  private isLeader = false
  /** The slot that this leader has proposed, and the members that have accepted it. */
  private round: { readonly slot: Slot; readonly votes: Set<string> } | undefined
  /** The members that have answered this leader since it last postponed the election. */
  private readonly heard = new Set<string>()
  private timeout = ELECTION_TIMEOUT_MS
  private readonly host: LeaderHost<Message, State>

  constructor(host: LeaderHost<Message, State>) {
    this.host = host
    this.state = host.state ?? { term: host.lastTerm, isRejoining: host.hasLostState }
  }

  async start(): Promise<void> {
    // A new channel need not wait for a timeout.
    if (this.host.state === undefined && this.host.node === this.host.members[0]) await this.campaign()
    else this.postponeElection()
  }

  get hasLostState(): boolean {
    return this.state.isRejoining === true
  }

  propose(batch: Uint8Array): void {
    if (!this.isLeader) return
    this.round = { slot: { index: this.host.lastIndex + 1, term: this.state.term, batch }, votes: new Set() }
    this.sendRound(ELECTION_TIMEOUT_MS)
  }

  async receive(from: string, message: Message): Promise<void> {
    const { host } = this
    const { term } = message
    if (term < this.state.term) return
    const isNewTerm = term > this.state.term
    if (isNewTerm) this.enterTerm(term)
    if (message.type === 'promise') {
      this.promises?.set(from, message)
      this.tryToLead()
    } else if (message.type === 'accepted') this.countVote(from, message.index)
    // A node that has forgotten its promises makes no new ones until it has won an election.
    else if (this.state.isRejoining === true) return
    else if (message.type === 'accept') await this.follow(from, message.lastIndex, message.slot)
    else if (isNewTerm || from === host.node) {
      const promise = { type: 'promise', term, lastIndex: host.lastIndex, accepted: this.state.accepted } as const
      await host.save(this.state)
      host.send(from, promise)
    }
  }

  async caughtUp(): Promise<void> {
    // Another leader has committed these batches. Step down, or followers would commit this leader's outdated slot.
    if (this.isLeader) await this.campaign()
    else this.tryToLead()
  }

  /** Returns the slot that an earlier leader may have committed at the next index. */
  private inherited(promises: readonly Promised[]): Slot | undefined {
    const slots = promises.flatMap(({ accepted }) => (accepted?.index === this.host.lastIndex + 1 ? accepted : []))
    return slots.sort((a, b) => b.term - a.term)[0]
  }

  private enterTerm(term: number): void {
    this.state = { ...this.state, term }
    this.promises = undefined
    this.isLeader = false
    this.round = undefined
    this.host.setLeader(undefined, term)
    this.postponeElection(Math.min(1.5 * this.timeout, MAX_BACKOFF_MS))
  }

  /** The timeout grows with each election that fails, so that a slow disk or network can finish one. */
  private postponeElection(timeout = ELECTION_TIMEOUT_MS): void {
    this.heard.clear()
    this.timeout = timeout
    this.host.setTimer('election', timeout * (1 + this.host.random.float()), () => this.campaign())
  }

  private async campaign(): Promise<void> {
    const { members, node } = this.host
    // The members take turns, so that no two of them campaign for one term.
    const term = (Math.floor(this.state.term / members.length) + 1) * members.length + members.indexOf(node)
    this.enterTerm(term)
    this.promises = new Map()
    await this.host.save(this.state)
    this.broadcast({ type: 'prepare', term })
  }

  private tryToLead(): void {
    const { host, promises } = this
    const needed = this.state.isRejoining === true ? host.members.length - 1 : this.majority
    if (promises === undefined || promises.size < needed) return
    const ahead = [...promises].find(([, { lastIndex }]) => lastIndex > host.lastIndex)
    if (ahead !== undefined) {
      host.catchUp(ahead[0])
      return
    }
    const slot = this.inherited([...promises.values()])
    this.state = { ...this.state, accepted: slot ?? this.state.accepted, isRejoining: false }
    this.promises = undefined
    this.isLeader = true
    if (slot === undefined) host.setLeader(host.node, this.state.term)
    else this.propose(slot.batch)
    this.beat()
  }

  private beat(): void {
    if (!this.isLeader) return
    this.broadcast({ type: 'accept', term: this.state.term, lastIndex: this.host.lastIndex, slot: undefined })
    this.host.setTimer('heartbeat', HEARTBEAT_MS, () => this.beat())
  }

  /** Sends the slot to the members that have not accepted it, at growing intervals. */
  private sendRound(delay: number): void {
    const { host, round } = this
    if (round === undefined) return
    const message = { type: 'accept', term: this.state.term, lastIndex: host.lastIndex, slot: round.slot } as const
    for (const member of host.members) if (!round.votes.has(member)) host.send(member, message)
    host.setTimer('round', delay, () => this.sendRound(Math.min(2 * delay, MAX_BACKOFF_MS)))
  }

  private async follow(leader: string, committed: number, slot: Slot | undefined): Promise<void> {
    const { host } = this
    const { term, accepted } = this.state
    if (leader !== host.node) {
      this.postponeElection()
      host.setLeader(leader, term)
    }
    if (accepted?.term === term && accepted.index === host.lastIndex + 1 && accepted.index <= committed)
      host.commit(accepted.index, accepted.batch)
    if (host.lastIndex < committed) host.catchUp(leader)
    if (slot === undefined) host.send(leader, { type: 'accepted', term, index: 0 })
    if (slot === undefined || slot.index > host.lastIndex + 1) return
    if (slot.index > host.lastIndex) this.state = { term, accepted: slot }
    await host.save(this.state)
    host.send(leader, { type: 'accepted', term, index: slot.index })
  }

  private countVote(from: string, index: number): void {
    const { host, round } = this
    // A leader that hears no majority must step down, although its heartbeats may still arrive.
    if (this.heard.add(from).size >= this.majority) this.postponeElection()
    if (round?.slot.index !== index || round.votes.add(from).size < this.majority) return
    this.round = undefined
    host.commit(index, round.slot.batch)
    // After an inherited slot, the host may now propose batches of its own.
    host.setLeader(host.node, this.state.term)
    this.beat()
  }

  private get majority(): number {
    return Math.floor(this.host.members.length / 2) + 1
  }

  private broadcast(message: Message): void {
    for (const member of this.host.members) this.host.send(member, message)
  }
}
