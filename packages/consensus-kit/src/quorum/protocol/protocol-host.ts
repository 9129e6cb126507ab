import { ByteReader, ByteWriter, type Environment, type Logger, type Random } from '@heddle/api/utilities'
import { readPlainData, writePlainData } from '../../plain-data.ts'
import { violation } from '../../violation.ts'
import type { AgreementHost } from '../agreement/types.ts'
import type { OwnVotes } from './own-votes.ts'
import type { Certificate, Proposal, ProposalDraft, QuorumHost, Value, Vote, VoteDraft } from './ports.ts'
import { DECISION, fromValue, type OwnVote, PROPOSAL, toValue, type VotingMessage, type VotingRecord } from './vote-format.ts'
import { isRound, type VoteRules } from './vote-rules.ts'
import type { VoteStore } from './vote-store.ts'

export interface ProtocolHostDeps {
  readonly agreement: AgreementHost<VotingMessage, VotingRecord>
  readonly environment: Pick<Environment, 'logger' | 'random'>
  readonly rules: VoteRules
  readonly store: VoteStore
  readonly own: OwnVotes
  readonly leaderOf: (round: number) => number
  readonly proposal: (round: number) => Proposal | undefined
}

/** A proposal that waits for its batch: a new one if it has no value. */
export type PendingProposal = Omit<OwnVote, 'type' | 'height'>

/** The host as a protocol sees it. It checks each call, and keeps the round, the state, the timers and the pending proposal. */
export class ProtocolHost implements QuorumHost {
  readonly height: number
  readonly self: number
  readonly consenters: readonly number[]
  readonly faults: number
  readonly quorum: number
  readonly previousProposer: number | undefined
  readonly roundTimeout: number
  readonly logger: Logger
  readonly random: Random
  pending: PendingProposal | undefined
  /** The first rule that the protocol has broken. It is kept, because the protocol could catch the error and go on. */
  violation: Error | undefined
  private readonly deps: ProtocolHostDeps
  private readonly timers = new Map<string, { remainingMs: number; readonly task: () => void }>()
  private currentRound = 0
  private saved: Uint8Array | undefined

  constructor(deps: ProtocolHostDeps) {
    const { height, self, committee, parent, timeoutTicks, tickMs, records } = deps.agreement
    this.deps = deps
    this.height = height
    this.self = self
    this.consenters = Object.freeze([...committee.ids])
    this.faults = committee.faults
    this.quorum = committee.quorum
    this.previousProposer = parent.proposer
    this.roundTimeout = timeoutTicks * tickMs
    this.logger = deps.environment.logger
    this.random = deps.environment.random
    for (const record of records) {
      if (record.type === 'round') this.currentRound = record.round
      else if (record.type === 'state') this.saved = record.state
    }
  }

  get round(): number {
    return this.currentRound
  }

  get state(): unknown {
    return this.saved && readPlainData(new ByteReader(this.saved))
  }

  enterRound(round: number): void {
    if (!isRound(round)) this.refuse('well-formed', `the protocol enters the round ${round}`)
    if (round < this.round) this.refuse('rounds-increase', `the protocol enters round ${round} after round ${this.round}`)
    this.timers.clear()
    this.pending = undefined
    if (round > this.round) this.deps.agreement.output.records.push({ type: 'round', height: this.height, round })
    this.currentRound = round
  }

  save(state: unknown): void {
    this.saved = writePlainData(new ByteWriter(), state).done()
    this.deps.agreement.output.records.push({ type: 'state', height: this.height, state: this.saved })
  }

  propose({ value, lockRound, proof = [] }: ProposalDraft = {}): void {
    const { round, self } = this
    const proposal = this.checked({ step: PROPOSAL, round, value, lockRound, proof, to: undefined })
    if (this.deps.leaderOf(round) !== self)
      this.refuse('leader-proposes', `consenter ${self} proposes in round ${round}, which it does not lead`)
    if (this.hasVoted(PROPOSAL)) this.refuse('one-vote', `the protocol makes a second proposal in round ${round}`)
    if (value !== undefined && this.deps.rules.isInFalseName(self, proposal))
      this.refuse('leader-proposes', "the protocol proposes another consenter's value without quoting f + 1 votes for it")
    this.pending = proposal
  }

  vote({ step, round = this.round, value, lockRound, proof = [], to }: VoteDraft): void {
    if (!this.deps.rules.isDeclared(step))
      this.refuse('well-formed', `the protocol votes in the step '${step}', which is not declared`)
    if (to !== undefined && !this.consenters.includes(to)) this.refuse('well-formed', `the protocol sends a vote to ${to}`)
    const vote = this.checked({ step, round, value, lockRound, proof, to })
    try {
      this.deps.own.cast(vote)
    } catch (error) {
      this.violation ??= error as Error
      throw error
    }
  }

  hasVoted(step: string, round = this.round): boolean {
    return this.deps.own.has(step, round) || (step === PROPOSAL && this.pending?.round === round)
  }

  decide({ step, round, value }: Certificate): void {
    const { agreement, own, rules } = this.deps
    // Only the host's own count matters, whatever votes the argument lists.
    const certificate = rules.isDeclared(step) ? this.certificate(step, round) : undefined
    if (value === undefined || certificate?.value !== value)
      this.refuse('quorum-decides', `the protocol decides ${value ?? 'nil'} without a quorum for it in ${step} of round ${round}`)
    const { decision } = agreement
    if (decision !== undefined && toValue(decision.value) !== value)
      this.refuse('quorum-decides', `the protocol decides ${value} after ${toValue(decision.value)}`)
    if (decision !== undefined) return
    // The seal waits for this record. So whoever has sealed can show the others why, also after a restart.
    own.cast({ step: DECISION, round, value, lockRound: undefined, proof: certificate.votes, to: undefined })
    agreement.decide(fromValue(value), round)
  }

  setTimer(name: string, delay: number, task: () => void): void {
    // The next tick may come at once, so it does not count.
    this.timers.set(name, { remainingMs: delay + this.deps.agreement.tickMs, task })
  }

  proposal(round: number): Proposal | undefined {
    return this.deps.proposal(round)
  }

  votes(step: string, round: number): readonly Vote[] {
    return this.deps.store.votes(step, round)
  }

  certificate(step: string, round: number): Certificate | undefined {
    return this.deps.store.certificate(step, round)
  }

  roundOf(count: number, step?: string): number {
    return this.deps.store.roundOf(count, step)
  }

  /** Advances the timers by one tick, and yields the task of each that expires and that no earlier task has replaced. */
  *dueTimers(): Generator<() => void> {
    for (const [name, timer] of [...this.timers]) {
      timer.remainingMs -= this.deps.agreement.tickMs
      if (timer.remainingMs > 0 || this.timers.get(name) !== timer) continue
      this.timers.delete(name)
      yield timer.task
    }
  }

  /** @throws OrderError ORDER_PROTOCOL_VIOLATION */
  refuse(rule: Parameters<typeof violation>[0], what: string): never {
    this.violation ??= violation(rule, `at height ${this.height}, ${what}`)
    throw this.violation
  }

  /** Returns a copy of a well-formed vote, which the protocol cannot change afterward. */
  private checked(vote: PendingProposal): PendingProposal {
    const flaw = this.deps.rules.flawOf(vote)
    if (flaw !== undefined) this.refuse('well-formed', `the protocol's ${vote.step} ${flaw}`)
    const proof = vote.proof.map(({ signer, step, round, value, lockRound, signature }) => ({
      signer,
      step,
      round,
      value: value as Value | undefined,
      lockRound,
      signature,
    }))
    return { ...vote, proof }
  }
}
