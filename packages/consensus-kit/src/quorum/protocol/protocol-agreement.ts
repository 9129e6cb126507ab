import type { Environment } from '@heddle/api/utilities'
import type {
  Agreement,
  AgreementHost,
  BlockValue,
  Candidate,
  DropReason,
  Envelopes,
  ValueWithBatch,
} from '../agreement/types.ts'
import { RESENDS_PER_TIMEOUT } from '../limits.ts'
import { BatchKeeper } from './batch-keeper.ts'
import { OwnVotes } from './own-votes.ts'
import type { Proposal, QuorumHost, QuorumProtocol, Value, Vote, VoteWithProof } from './ports.ts'
import { ProtocolHost } from './protocol-host.ts'
import { Provenance } from './provenance.ts'
import { DECISION, fromValue, PROPOSAL, toValue, type VoteMessage, type VotingMessage, type VotingRecord } from './vote-format.ts'
import { VoteRules } from './vote-rules.ts'
import { type HeldVote, VoteStore } from './vote-store.ts'

export interface ProtocolAgreementDeps {
  readonly steps: readonly string[]
  readonly join: (host: QuorumHost) => QuorumProtocol
  readonly environment: Pick<Environment, 'logger' | 'random'>
  /** Halts the channel on this node. */
  readonly halt: (violation: Error) => void
}

/** Runs a `QuorumProtocol` for one height: it counts the votes, has proposals validated, repeats messages and fetches missing batches. */
export class ProtocolAgreement implements Agreement<VotingMessage> {
  private readonly agreement: AgreementHost<VotingMessage, VotingRecord>
  private readonly rules: VoteRules
  private readonly store: VoteStore
  private readonly provenance = new Provenance()
  private readonly batches: BatchKeeper
  private readonly own: OwnVotes
  private readonly host: ProtocolHost
  private readonly protocol: QuorumProtocol
  /** The leaders' valid proposals, by round. */
  private readonly proposals = new Map<number, Proposal>()
  /** The consenters whose new proposals are refused, and who are not waited for. */
  private readonly distrusted = new Set<number>()
  /** The rounds whose proposal was invalid. That may be this node's own failure, so their leaders get another chance. */
  private readonly invalidRounds = new Set<number>()
  /** The last round whose leader was reported as failed. */
  private failedRound = -1
  private lastPassed: VoteWithProof | undefined
  private isCounting = false
  private ticksSinceRepeat = 0

  constructor(agreement: AgreementHost<VotingMessage, VotingRecord>, { steps, join, environment, halt }: ProtocolAgreementDeps) {
    this.agreement = agreement
    this.rules = new VoteRules(steps, agreement.committee)
    this.store = new VoteStore(agreement, () => this.round)
    this.batches = new BatchKeeper(agreement, this.store)
    this.own = new OwnVotes(agreement, this.batches)
    const { rules, store, own, provenance } = this
    const leaderOf = (round: number): number => this.leaderOf(round)
    this.host = new ProtocolHost({
      agreement,
      environment,
      halt,
      provenance,
      rules,
      store,
      own,
      leaderOf,
      proposal: (round) => this.proposals.get(round),
    })
    for (const record of agreement.records)
      if (record.type === 'own-vote' && record.step === DECISION) agreement.decide(fromValue(record.value!), record.round)
    this.protocol = join(this.host)
    this.leaderOf(this.round)
    this.call(() => this.protocol.start())
  }

  get round(): number {
    return this.host.round
  }

  get canPropose(): boolean {
    return this.host.pending !== undefined && this.host.pending.value === undefined
  }

  get isActive(): boolean {
    return this.proposals.get(this.round) !== undefined
  }

  leaderOf(round: number): number {
    const leader = this.protocol.leaderOf(round)
    if (!this.agreement.committee.has(leader))
      this.host.refuse(
        'well-formed',
        `leaderOf(${round}) returns ${leader}, which is not among ${this.host.consenters.join(', ')}`,
      )
    return leader
  }

  status(): Readonly<Record<string, unknown>> | undefined {
    return this.protocol.status?.()
  }

  screen(from: number, message: VotingMessage): DropReason | undefined {
    if (message.type === 'batch-request' || message.type === 'proposal-request') return undefined
    if (message.type === 'batch') return message.value === this.missing ? undefined : 'late'
    const { step, round, value, lockRound } = message
    const held = this.store.get(from, step, round)
    if (held !== undefined && held.value === value && held.lockRound === lockRound) return 'duplicate'
    if (this.store.isSuperseded(from, round) || (step === DECISION && this.agreement.decision !== undefined)) return 'late'
    if (this.rules.flawOf(message) !== undefined) return 'unjustified'
    if (step !== PROPOSAL) return undefined
    // The protocol is not asked for the leader of a round that a faulty consenter may have invented.
    if (!this.store.isFar(round) && from !== this.leaderOf(round)) return 'wrong-leader'
    return this.rules.isInFalseName(from, message) ? 'unjustified' : undefined
  }

  step(from: number, message: VotingMessage): DropReason | undefined {
    const isOwn = from === this.agreement.self
    const dropped = isOwn ? undefined : this.screen(from, message)
    if (dropped !== undefined) return dropped
    if (message.type === 'batch-request' || message.type === 'proposal-request') {
      const answer = 'round' in message ? this.own.proposal(message.round) : this.batches.answerFor(message.value)
      return this.batches.serve(from, answer) ? undefined : 'late'
    }
    if (message.type === 'batch') this.batches.keep(message.value, message.batch)
    else {
      if (isOwn) this.own.signed(message)
      if (!this.accept(from, message)) return 'equivocation'
    }
    this.proceed()
    return undefined
  }

  propose({ value, batch }: ValueWithBatch): void {
    this.batches.keep(toValue(value), batch)
    this.host.pending = { ...this.host.pending!, value: toValue(value) }
    this.proceed()
  }

  validated({ round }: Candidate, isValid: boolean): void {
    const proposal = this.store.get(this.leaderOf(round), PROPOSAL, round)!
    if (isValid) this.deliver(proposal)
    else this.invalidRounds.add(round)
  }

  batchOf(value: BlockValue): Envelopes | undefined {
    return this.batches.get(toValue(value))
  }

  tick(hasWork: boolean, silentTicks: number): void {
    const { timeoutTicks } = this.agreement
    if (++this.ticksSinceRepeat >= Math.ceil(timeoutTicks / RESENDS_PER_TIMEOUT)) this.repeat()
    if (!hasWork) return
    if (this.mustReportLeader(silentTicks)) {
      this.failedRound = this.round
      this.call(() => this.protocol.leaderFailed?.())
    }
    for (const task of this.host.dueTimers()) this.call(task)
  }

  /** Returns, for each call of the protocol that time will cause if the leader stays audible, the ticks that can pass before it. */
  idleTicks(): number[] {
    return [...this.host.timerTicks(), ...(this.mustReportLeader(0) ? [0] : [])]
  }

  /** Lets idle ticks pass at once. If they would have repeated messages, the next tick does. */
  skip(ticks: number): void {
    this.ticksSinceRepeat += ticks
    this.host.skip(ticks)
  }

  oppose(censor: number): void {
    this.distrusted.add(censor)
  }

  accused(consenter: number): void {
    this.distrusted.add(consenter)
  }

  /** The value whose batch this consenter needs, to store the block or to propose it again. */
  get missing(): Value | undefined {
    const { decision } = this.agreement
    if (decision === undefined) return this.host.pending?.value
    return decision.batch === undefined ? toValue(decision.value) : undefined
  }

  private mustReportLeader(silentTicks: number): boolean {
    const { round } = this
    const hasFailed =
      silentTicks > this.agreement.timeoutTicks || this.invalidRounds.has(round) || this.distrusted.has(this.leaderOf(round))
    return hasFailed && this.failedRound < round
  }

  /** Stores a vote. Returns false if it contradicts an earlier one. */
  private accept(signer: number, message: VoteMessage): boolean {
    const { type: _, height, ...vote } = message
    const earlier = this.store.get(signer, vote.step, vote.round)
    if (earlier !== undefined) {
      const evidence = [earlier, vote].map((each) => ({ from: signer, message: asEvidence(height, each) }))
      this.agreement.accuse(signer, evidence)
      return false
    }
    const hasRaised = this.store.add({ ...vote, signer })
    // The vote has to wait, but the protocol looks at `roundOf` only when it gets one.
    if (hasRaised && this.store.isFar(vote.round) && this.lastPassed !== undefined) this.pass(this.lastPassed)
    return true
  }

  /** Tells the protocol of a vote that has been counted. A proposal is validated first. */
  private announce(vote: HeldVote, quoted: readonly Vote[]): void {
    const { self, height, output } = this.agreement
    const { signer, step, round } = vote
    for (const each of [vote, ...vote.proof]) this.provenance.addVote(each)
    for (const each of quoted) this.pass({ ...each, proof: [] })
    if (this.rules.isDeclared(step)) this.pass(withoutBatch(vote))
    if (step !== PROPOSAL) return
    if (signer !== this.leaderOf(round)) this.store.discard(vote)
    else if (signer === self) this.deliver(vote)
    else if (!this.distrusted.has(signer) || !this.rules.isNew(vote))
      output.validations.push({ height, round, value: fromValue(vote.value!), batch: vote.batch! })
  }

  private deliver(held: HeldVote): void {
    const proposal = withoutBatch(held) as Proposal
    this.proposals.set(proposal.round, proposal)
    this.pass(proposal)
  }

  private pass(vote: VoteWithProof): void {
    this.lastPassed = vote
    this.call(() => this.protocol.receive(vote))
  }

  /** Calls the protocol, and then does what has become possible. */
  private call(task: () => unknown): void {
    this.host.allow(task)
    this.proceed()
  }

  private proceed(): void {
    const { pending } = this.host
    if (pending?.value !== undefined && this.batches.get(pending.value) !== undefined) {
      this.host.pending = undefined
      this.own.cast(pending)
    }
    if (this.isCounting) return
    this.isCounting = true
    for (let next = this.store.countNext(); next !== undefined; next = this.store.countNext())
      this.announce(next.vote, next.quoted)
    this.isCounting = false
  }

  private repeat(): void {
    this.ticksSinceRepeat = 0
    const { round } = this
    const { height, self, output } = this.agreement
    const to = this.leaderOf(round)
    if (to !== self && this.store.get(to, PROPOSAL, round) === undefined)
      output.messages.push({ message: { type: 'proposal-request', height, round }, to })
    this.own.resend(round)
    this.batches.nextPeriod(this.missing)
  }
}

/** A signature covers neither the proof nor the batch, which would make a huge log line. */
function asEvidence(height: number, { step, round, value, lockRound, signature, batch }: Omit<HeldVote, 'signer'>): VoteMessage {
  return { type: 'vote', height, step, round, value, lockRound, signature, proof: [], batch: batch && [] }
}

function withoutBatch({ batch: _, ...vote }: HeldVote): Omit<HeldVote, 'batch'> {
  return vote
}
