import { DECISION, PROPOSAL } from '../format/fields.ts'
import type { HeightMessage, Seal, VoteMessage } from '../format/messages.ts'
import type { NamedBatch } from '../format/values.ts'
import { MAX_EXTENSION_TIMEOUTS, RESENDS_PER_TIMEOUT } from '../limits.ts'
import { BatchKeeper } from '../protocol/batch-keeper.ts'
import { OwnVotes } from '../protocol/own-votes.ts'
import type { Proposal, QuorumProtocol, Value, Vote, VoteWithProof } from '../protocol/ports.ts'
import { ProtocolHost } from '../protocol/protocol-host.ts'
import { Provenance } from '../protocol/provenance.ts'
import { VoteRules } from '../protocol/vote-rules.ts'
import { type HeldVote, VoteStore } from '../protocol/vote-store.ts'
import { Seals } from './seals.ts'
import type { Candidate, DropReason, HeightContext, TickState } from './types.ts'

/**
 * Runs a `QuorumProtocol` for one height, as a state machine without I/O or time: it counts the votes, has proposals validated, repeats
 * messages and finds missing batches. It keeps voting after its decision, until the block is in the chain, because other consenters may
 * need its votes to decide and it needs their seals.
 */
export class Height {
  readonly number: number
  readonly seals: Seals
  readonly host: ProtocolHost
  private readonly context: HeightContext
  private readonly rules: VoteRules
  private readonly store: VoteStore
  private readonly provenance = new Provenance()
  private readonly batches: BatchKeeper
  private readonly own: OwnVotes
  private readonly protocol: QuorumProtocol
  /** The leaders' valid proposals, by round. */
  private readonly proposals = new Map<number, Proposal>()
  /** The consenters whose new proposals are refused, and who are not waited for. */
  private readonly distrusted = new Set<number>()
  private readonly accused = new Set<number>()
  /** The rounds whose proposal was invalid. That may be this node's own failure, so their leaders get another chance. */
  private readonly invalidRounds = new Set<number>()
  /** The last round whose leader was reported as failed. */
  private failedRound = -1
  /** The ticks of a round that did not count because its batch was on the way. */
  private extension = { round: 0, ticks: 0 }
  private lastPassed: VoteWithProof | undefined
  private isCounting = false
  private ticksSinceRepeat = 0

  constructor(context: HeightContext) {
    this.number = context.height
    this.context = context
    this.seals = new Seals(context)
    this.rules = new VoteRules(context.setup.steps, context.committee)
    this.store = new VoteStore(context, () => this.round)
    this.batches = new BatchKeeper(context)
    this.own = new OwnVotes(context, this.batches)
    const { seals, rules, store, own, batches, provenance, proposals } = this
    const leaderOf = (round: number): number => this.leaderOf(round)
    this.host = new ProtocolHost({ context, seals, provenance, rules, store, own, batches, leaderOf, proposals })
    for (const record of context.records) if (record.type === 'own-vote' && record.step === DECISION) seals.decide(record.value!)
    this.protocol = context.setup.join(this.host)
    this.leaderOf(this.round)
    this.call(() => this.protocol.start())
  }

  get round(): number {
    return this.host.round
  }

  get leader(): number {
    return this.leaderOf(this.round)
  }

  /** Whether this consenter waits for a new batch to propose. */
  get canPropose(): boolean {
    return this.host.pending !== undefined && this.host.pending.value === undefined && this.seals.decided === undefined
  }

  /** The decided value, once this consenter has its batch. */
  get block(): { readonly value: Value; readonly batch: NamedBatch } | undefined {
    const value = this.seals.decided
    const batch = value && this.batches.get(value)
    return batch && { value: value!, batch }
  }

  /** The value whose batch this consenter needs, to store the block or to propose it again. */
  get missing(): Value | undefined {
    const value = this.seals.decided ?? this.host.pending?.value
    return value && this.batches.get(value) === undefined ? value : undefined
  }

  status(): Readonly<Record<string, unknown>> | undefined {
    return this.protocol.status?.()
  }

  /** Returns why `step` would ignore a message, so that the replica need not verify its signatures. */
  screen(from: number, message: HeightMessage): DropReason | undefined {
    if (message.type === 'seal') return this.seals.get(from)?.value === message.value ? 'duplicate' : undefined
    if (message.type === 'batch') return message.value === this.missing ? undefined : 'late'
    if (message.type !== 'vote') return undefined
    const { step, round, value, lockRound } = message
    const held = this.store.get(from, step, round)
    if (held !== undefined && held.value === value && held.lockRound === lockRound) return 'duplicate'
    if (this.store.isSuperseded(from, round) || (step === DECISION && this.seals.decided !== undefined)) return 'late'
    if (this.rules.flawOf(message) !== undefined) return 'unjustified'
    if (step !== PROPOSAL) return undefined
    // The protocol is not asked for the leader of a round that a faulty consenter may have invented.
    if (!this.store.isFar(round) && from !== this.leaderOf(round)) return 'wrong-leader'
    return this.rules.isInFalseName(from, message) ? 'unjustified' : undefined
  }

  /** Handles a message whose signatures are all verified. Returns why it was ignored, if it was. */
  step(from: number, message: HeightMessage): DropReason | undefined {
    const isOwn = from === this.context.self
    const dropped = isOwn ? undefined : this.screen(from, message)
    if (dropped !== undefined) return dropped
    if (message.type === 'proposal-request') return this.batches.serve(from, this.own.proposal(message.round))
    if (message.type === 'batch-request') return this.batches.serveBatch(from, message.value)
    if (message.type === 'batch') return this.batches.offered(from, message)
    const earlier = message.type === 'seal' ? this.seals.get(from) : this.store.get(from, message.step, message.round)
    if (earlier !== undefined) return this.accuse(from, { ...message, ...earlier } as typeof message, message)
    if (message.type === 'seal') this.seals.add(from, message)
    else this.accept(from, message)
    this.proceed()
    return undefined
  }

  /** Proposes a valid batch. The replica calls it only while `canPropose` is true. */
  propose(value: Value, batch: NamedBatch): void {
    this.batches.add(value, batch)
    this.host.pending = { ...this.host.pending!, value }
    this.proceed()
  }

  /** @param batch undefined if the candidate is invalid */
  validated({ round, value, from }: Candidate, batch: NamedBatch | undefined): void {
    if (batch !== undefined) this.batches.add(value, batch)
    if (round === undefined) this.proceed()
    else if (batch === undefined) this.invalidRounds.add(round)
    else this.deliver(this.store.get(from, PROPOSAL, round)!)
  }

  /** @param isLeaderSilent whether the leader has sent nothing for a round timeout, or has said that it stops */
  tick({ hasWork, isTransferring }: TickState, isLeaderSilent: boolean): void {
    if (++this.ticksSinceRepeat >= Math.ceil(this.context.timeoutTicks / RESENDS_PER_TIMEOUT)) this.repeat(hasWork)
    if ((hasWork || this.protocol.replacesIdleLeader === true) && this.mustReportLeader(isLeaderSilent)) {
      this.failedRound = this.round
      this.call(() => this.protocol.leaderFailed?.())
    }
    if (hasWork && !(isTransferring && this.extend())) for (const task of this.host.dueTimers()) this.call(task)
    this.seals.tick()
  }

  /** Returns, for each call of the protocol that time will cause if the leader stays audible, the ticks that can pass before it. */
  idleTicks(): number[] {
    return [...this.host.timerTicks(), ...(this.mustReportLeader(false) ? [0] : [])]
  }

  /** Lets idle ticks pass at once. If they would have repeated messages, the next tick does. */
  skip(ticks: number): void {
    this.ticksSinceRepeat += ticks
    this.host.skip(ticks)
  }

  /** Names a consenter that keeps leaving out a valid envelope. Its new proposals are refused. */
  oppose(censor: number): void {
    this.distrusted.add(censor)
  }

  private leaderOf(round: number): number {
    const leader = this.protocol.leaderOf(round)
    if (!this.context.committee.has(leader))
      this.host.refuse(
        'well-formed',
        `leaderOf(${round}) returns ${leader}, which is not among ${this.host.consenters.join(', ')}`,
      )
    return leader
  }

  private mustReportLeader(isSilent: boolean): boolean {
    const { round } = this
    return this.failedRound < round && (isSilent || this.invalidRounds.has(round) || this.distrusted.has(this.leader))
  }

  /** Returns whether the round gets one more tick. There is a bound, because a faulty leader can send its batch as slowly as it likes. */
  private extend(): boolean {
    if (this.extension.round !== this.round) this.extension = { round: this.round, ticks: 0 }
    return this.extension.ticks++ < MAX_EXTENSION_TIMEOUTS * this.context.timeoutTicks
  }

  /** Reports proof that a consenter is faulty, once per height. A signature covers neither quotes nor ids, which would make a huge log line. */
  private accuse(consenter: number, ...messages: (VoteMessage | Seal)[]): DropReason {
    const evidence = messages.map((each) => (each.type === 'seal' ? each : { ...each, proof: [], ids: [] }))
    if (!this.accused.has(consenter)) this.context.output.equivocations.push({ consenter, evidence })
    this.accused.add(consenter)
    this.distrusted.add(consenter)
    return 'equivocation'
  }

  private accept(signer: number, message: VoteMessage): void {
    const { type: _, height: __, ...vote } = message
    if (signer === this.context.self) this.own.signed(message)
    const hasRaised = this.store.add({ ...vote, signer })
    // The vote has to wait, but the protocol looks at `roundOf` only when it gets one.
    if (hasRaised && this.store.isFar(vote.round) && this.lastPassed !== undefined) this.pass(this.lastPassed)
  }

  /** Tells the protocol of a vote that has been counted. A proposal is validated first. */
  private announce(vote: HeldVote, quoted: readonly Vote[]): void {
    const { self, height, output } = this.context
    const { signer, step, round, value, ids } = vote
    for (const each of [vote, ...vote.proof]) this.provenance.addVote(each)
    for (const each of quoted) this.pass({ ...each, proof: [] })
    if (this.rules.isDeclared(step)) this.pass(withoutIds(vote))
    if (step !== PROPOSAL) return
    if (signer !== this.leaderOf(round)) this.store.discard(vote)
    else if (signer !== self && this.distrusted.has(signer) && this.rules.isNew(vote)) return
    else if (this.batches.get(value!) !== undefined) this.deliver(vote)
    else output.validations.push({ height, round, value: value!, ids, from: signer })
  }

  private deliver(held: HeldVote): void {
    const proposal = withoutIds(held) as Proposal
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

  private repeat(hasWork: boolean): void {
    this.ticksSinceRepeat = 0
    const { round, leader: to } = this
    const { height, self, output } = this.context
    const isExpected = hasWork || this.store.hasVoteForValue(round)
    if (isExpected && to !== self && this.store.get(to, PROPOSAL, round) === undefined)
      output.messages.push({ message: { type: 'proposal-request', height, round }, to })
    this.own.resend(round)
    this.host.passOnDecision()
    this.batches.nextPeriod(this.missing)
  }
}

function withoutIds({ ids: _, ...vote }: HeldVote): Omit<HeldVote, 'ids'> {
  return vote
}
