import { ByteReader, ByteWriter, type Logger, messageOf, type Random } from '@heddle/api/utilities'
import { readPlainData, writePlainData } from '../../plain-data.ts'
import { callerOf, violation } from '../../violation.ts'
import type { Finality } from '../agreement/finality.ts'
import type { SpanContext } from '../agreement/types.ts'
import { DECISION, PROPOSAL } from '../format/fields.ts'
import type { OwnVote } from '../format/records.ts'
import { isValue } from '../format/values.ts'
import type { BatchKeeper } from './batch-keeper.ts'
import { extendsBranch, type LinkTree } from './link-tree.ts'
import type { OwnVotes } from './own-votes.ts'
import type {
  Certificate,
  ChainHost,
  ChainProposal,
  LinkDraft,
  LinkPosition,
  ProposalDraft,
  QuorumHost,
  Value,
  Vote,
  VoteDraft,
} from './ports.ts'
import type { Provenance } from './provenance.ts'
import { isRound, type VoteRules } from './vote-rules.ts'
import type { VoteStore } from './vote-store.ts'

export interface ProtocolHostDeps {
  readonly context: SpanContext
  readonly finality: Finality
  readonly links: LinkTree
  readonly provenance: Provenance
  readonly rules: VoteRules
  readonly store: VoteStore
  readonly own: OwnVotes
  readonly batches: Pick<BatchKeeper, 'pendingIn'>
  readonly leaderOf: (round: number) => number
  readonly proposals: ReadonlyMap<number, ChainProposal>
}

type Draft = Omit<OwnVote, 'type' | 'height'>

/** A proposal that waits for its batch: a new one if it has no value. */
export interface PendingProposal {
  readonly vote: Draft
  readonly parent: Value | undefined
}

/** A call of `decide`. */
interface Claim {
  readonly certificate: Certificate & { readonly value: Value }
  readonly value: Value
  /** The protocol's line, if the call is checked after it has returned. */
  readonly where?: string | undefined
}

type Action = 'enterRound' | 'save' | 'propose' | 'vote' | 'decide' | 'setTimer'

/** The host as a protocol sees it. It checks each call, and keeps the round, the state, the timers and the pending proposal. */
export class ProtocolHost implements QuorumHost, ChainHost {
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
  private violation: Error | undefined
  private mayAct = false
  private readonly deps: ProtocolHostDeps
  private readonly timers = new Map<string, { remainingMs: number; readonly task: () => void }>()
  private currentRound = 0
  private saved: Uint8Array | undefined
  private decision: Draft | undefined
  /** The decisions whose links this consenter is still fetching. */
  private readonly unchecked = new Map<string, Claim>()
  private action: Action | undefined

  constructor(deps: ProtocolHostDeps) {
    const { height, self, committee, previousProposer, setup, timeoutTicks, tickMs, records } = deps.context
    this.deps = deps
    this.height = height
    this.self = self
    this.consenters = Object.freeze([...committee.ids])
    this.faults = committee.faults
    this.quorum = committee.quorum
    // A consenter that opens a chained span midway does not know who proposed the block before it.
    this.previousProposer = setup.isChained ? undefined : committee.ids.find((id) => id === previousProposer)
    this.roundTimeout = timeoutTicks * tickMs
    this.logger = setup.environment.logger
    this.random = setup.environment.random
    for (const record of records) {
      if (record.type === 'round') this.currentRound = record.round
      else if (record.type === 'state') this.saved = record.state
      else if (record.type === 'own-vote') deps.provenance.addValue(record.value)
    }
  }

  get round(): number {
    return this.currentRound
  }

  /** A vote of the certificate by which the protocol has decided last. */
  get decidedBy(): Vote | undefined {
    return this.decision?.proof[0]
  }

  /** The values that the protocol's calls are waiting for. */
  get wanted(): Value[] {
    const own = this.pending?.vote.value ?? this.pending?.parent
    return [...this.unchecked.values().map(({ certificate }) => certificate.value), ...(own === undefined ? [] : [own])]
  }

  get state(): unknown {
    const state = this.saved && readPlainData(new ByteReader(this.saved))
    this.deps.provenance.addState(state)
    return state
  }

  enterRound(round: number): void {
    this.act('enterRound', () => {
      if (!isRound(round)) this.refuse('well-formed', `the protocol enters the round ${round}`)
      if (round < this.round) this.refuse('rounds-increase', `the protocol enters round ${round} after round ${this.round}`)
      this.timers.clear()
      this.pending = undefined
      if (round > this.round) this.deps.context.output.records.push({ type: 'round', height: this.height, round })
      this.currentRound = round
    })
  }

  save(state: unknown): void {
    this.act('save', () => {
      const bytes = writePlainData(new ByteWriter(), state).done()
      if (this.saved !== undefined && Buffer.compare(bytes, this.saved) === 0) return
      this.checkProvenance('state', state)
      this.saved = bytes
      this.deps.context.output.records.push({ type: 'state', height: this.height, state: bytes })
    })
  }

  propose(draft: ProposalDraft & LinkDraft = {}): void {
    this.act('propose', () => {
      const { round, self } = this
      const { value, parent, lockRound, proof = [] } = draft
      if (this.deps.leaderOf(round) !== self)
        this.refuse('leader-proposes', `consenter ${self} proposes in round ${round}, which it does not lead`)
      if (this.hasVoted(PROPOSAL)) this.refuse('one-vote', `the protocol makes a second proposal in round ${round}`)
      this.checkParent(value, parent)
      const vote = this.checked({ step: PROPOSAL, round, value, lockRound, proof, to: undefined })
      if (value !== undefined && this.deps.rules.isInFalseName(self, vote))
        this.refuse('leader-proposes', "the protocol proposes another consenter's value without quoting f + 1 votes for it")
      this.pending = { vote, parent }
    })
  }

  vote(draft: VoteDraft): void {
    this.act('vote', () => {
      const { step, round = this.round, value, lockRound, proof = [], to } = draft
      if (!this.deps.rules.isDeclared(step))
        this.refuse('well-formed', `the protocol votes in the step '${step}', which is not declared`)
      if (to !== undefined && !this.consenters.includes(to)) this.refuse('well-formed', `the protocol sends a vote to ${to}`)
      if (!this.deps.own.cast(this.checked({ step, round, value, lockRound, proof, to })))
        this.refuse('one-vote', `the protocol casts a second, different ${step} in round ${round}`)
    })
  }

  hasVoted(step: string, round = this.round): boolean {
    const { pending, deps } = this
    if (step !== PROPOSAL || pending?.vote.round !== round) return deps.own.has(step, round)
    // A faulty consenter can name a value whose batch takes minutes to fetch, so the protocol may choose again meanwhile.
    const needed = pending.vote.value ?? pending.parent
    return needed === undefined || deps.batches.pendingIn(needed) !== undefined
  }

  decide(claimed: Certificate | undefined, ancestor?: Value): void {
    this.act('decide', () => {
      if (claimed?.value === undefined) this.refuse('quorum-decides', 'the protocol decides without a certificate for a value')
      const { step, round, value } = claimed
      // Only the host's own count matters, whatever votes the argument lists.
      const counted = this.deps.rules.isDeclared(step) ? this.certificate(step, round) : undefined
      if (counted?.value !== value)
        this.refuse('quorum-decides', `the protocol decides ${value} without a quorum for it in ${step} of round ${round}`)
      const claim = { certificate: { ...counted, value }, value: ancestor ?? value }
      const key = `${value} ${claim.value}`
      if (!this.settle(claim) && !this.unchecked.has(key)) this.unchecked.set(key, { ...claim, where: callerOf(this.decide) })
    })
  }

  /** Carries out the decisions whose links have arrived. */
  settleDecisions(): void {
    for (const [key, claim] of this.unchecked) if (this.settle(claim)) this.unchecked.delete(key)
  }

  /**
   * Logs and sends the certificate of the protocol's decision, if it has made one. Most heights are sealed before anybody needs it, so this
   * waits until the height drags on, or until the protocol saves a state in which it may count on having decided.
   */
  passOnDecision(): void {
    if (this.decision !== undefined) this.deps.own.cast(this.decision)
  }

  setTimer(name: string, delay: number, task: () => void): void {
    this.act('setTimer', () => {
      if (!(delay >= 0)) this.refuse('well-formed', `the timer ${name} has the delay ${delay}`)
      // The next tick may come at once, so it does not count.
      this.timers.set(name, { remainingMs: delay + this.deps.context.tickMs, task })
    })
  }

  proposal(round: number): ChainProposal | undefined {
    return this.deps.proposals.get(round)
  }

  linkOf(value: Value): LinkPosition | undefined {
    const branch = this.deps.links.get(value)
    this.deps.provenance.addValue(branch?.parent)
    return branch && { round: branch.round, parent: branch.parent }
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

  /** Returns, for each running timer, the number of ticks that can pass before the one in which it expires. */
  timerTicks(): number[] {
    const ticks = [...this.timers.values()].map(({ remainingMs }) => Math.ceil(remainingMs / this.deps.context.tickMs) - 1)
    return ticks.filter(Number.isFinite).map((each) => Math.max(0, each))
  }

  /** Advances the timers by ticks in which none expires. */
  skip(ticks: number): void {
    for (const timer of this.timers.values()) timer.remainingMs -= ticks * this.deps.context.tickMs
  }

  /** Advances the timers by one tick, and yields the task of each that expires and that no earlier task has replaced. */
  *dueTimers(): Generator<() => void> {
    for (const [name, timer] of [...this.timers]) {
      timer.remainingMs -= this.deps.context.tickMs
      if (timer.remainingMs > 0 || this.timers.get(name) !== timer) continue
      this.timers.delete(name)
      yield timer.task
    }
  }

  /** @throws OrderError ORDER_PROTOCOL_VIOLATION */
  refuse(rule: Parameters<typeof violation>[0], what: string, where?: string): never {
    this.violation ??= violation(rule, `at height ${this.height}, ${what}`, where ?? (this.action && callerOf(this[this.action])))
    throw this.violation
  }

  /** Runs a method or a timer of the protocol, during which alone it may act. */
  allow(task: () => unknown): void {
    if (this.violation !== undefined) throw this.violation
    const { saved } = this
    this.mayAct = true
    try {
      const result = task()
      if (result instanceof Promise) {
        result.catch(() => {})
        this.refuse('synchronous', 'a method of the protocol returns a promise')
      }
    } finally {
      this.mayAct = false
    }
    if (this.violation !== undefined) throw this.violation
    // In a chain, the next decision makes up for one that a crash has undone.
    if (this.saved !== saved && !this.deps.context.setup.isChained) this.passOnDecision()
  }

  /** Carries out a call of the protocol. Whatever makes it fail is a violation, which the protocol cannot catch and ignore. */
  private act(method: Action, action: () => void): void {
    if (!this.mayAct) {
      // An error would reach only the process, or the protocol of another height.
      this.violation ??= violation(
        'synchronous',
        `the protocol of height ${this.height} calls ${method} while the host is not calling it`,
        callerOf(this[method]),
      )
      this.deps.context.setup.halt(this.violation)
      return
    }
    this.action = method
    try {
      action()
    } catch (error) {
      this.refuse('well-formed', `${method} has failed: ${messageOf(error)}`)
    } finally {
      this.action = undefined
    }
  }

  private checkParent(value: Value | undefined, parent: Value | undefined): void {
    const { context, links } = this.deps
    if (context.setup.isChained && value !== undefined)
      this.refuse('well-formed', 'a chained protocol proposes a value again; give it as the `parent` of a new link')
    if (parent === undefined) return
    if (!context.setup.isChained) this.refuse('well-formed', 'the protocol proposes a parent, but is not declared as `chained`')
    if (!isValue(parent)) this.refuse('genuine', "the protocol's proposal has a parent that is not a value from the host")
    this.checkProvenance('proposal', parent)
    const round = links.get(parent)?.round ?? -1
    if (round >= this.round)
      this.refuse('well-formed', `the protocol's proposal in round ${this.round} has a parent of round ${round}`)
  }

  /** Carries out a decision, and returns false if it has to wait for links. */
  private settle({ certificate, value, where }: Claim): boolean {
    const { links, finality } = this.deps
    const [certified, branch] = [links.get(certificate.value), links.get(value)]
    if (certified === undefined) return false
    if (branch === undefined || !extendsBranch(certified, branch))
      this.refuse(
        'quorum-decides',
        `the protocol decides ${value}, which the certified ${certificate.value} does not extend`,
        where,
      )
    const conflict = finality.conflictOf(branch)
    if (conflict !== undefined)
      this.refuse('quorum-decides', `consenter ${this.self} forks: it decides ${value} after ${conflict}`, where)
    const { round, votes: proof } = certificate
    if (finality.decide(branch)) this.decision = { step: DECISION, round, value, lockRound: undefined, proof, to: undefined }
    return true
  }

  /** Returns a copy of a well-formed vote, which the protocol cannot change afterward. */
  private checked(vote: Draft): Draft {
    const flaw = this.deps.rules.flawOf(vote)
    if (flaw !== undefined) this.refuse('well-formed', `the protocol's ${vote.step} ${flaw}`)
    const proof = vote.proof.map(({ signer, step, round, value, lockRound, signature }) => ({
      signer,
      step,
      round,
      value,
      lockRound,
      signature,
    }))
    this.checkProvenance(vote.step, [proof, vote.value])
    return { ...vote, proof }
  }

  private checkProvenance(what: string, data: unknown): void {
    const foreign = this.deps.provenance.foreignIn(data)
    if (foreign === undefined) return
    const name = typeof foreign === 'string' ? `the value ${foreign}` : `a ${foreign.step} of consenter ${foreign.signer}`
    this.refuse('genuine', `the protocol's ${what} has ${name}, which the host has not delivered at this height`)
  }
}
