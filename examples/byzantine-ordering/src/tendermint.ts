import type { Certificate, QuorumHost, QuorumProtocol, Value, Vote } from '@heddle/consensus-kit/quorum'

export const STEPS = ['prevote', 'precommit'] as const
export type Step = (typeof STEPS)[number]

/** What a consenter must remember after a crash, besides its round and its votes, which the host keeps. */
export interface State {
  /** The value that this consenter precommitted last, and the round in which it did. */
  readonly lock?: { readonly value: Value; readonly round: number }
  /** The latest quorum of prevotes for a value that this consenter has seen. The paper calls its parts validValue and validRound. */
  readonly valid?: Certificate<Step>
}

/** Timeouts grow by half with each round, so that a slow network can finish one, up to this many times their first length. */
const MAX_TIMEOUT_FACTOR = 32

/**
 * Tendermint, for one block: Algorithm 1 of Buchman, Kwon and Milosevic, "The latest gossip on BFT consensus" (2018). The comments name its
 * lines. The paper assumes that every message which one correct consenter receives is gossiped to all. The host repeats only a consenter's
 * own votes, so two additions take the place of gossip; they are marked below.
 */
export class Tendermint implements QuorumProtocol<Step> {
  protected state: State
  private readonly host: QuorumHost<Step, State>
  /** The steps of the current round whose timers have started. */
  private readonly waitingFor = new Set<Step>()

  constructor(host: QuorumHost<Step, State>) {
    this.host = host
    this.state = host.state ?? {}
  }

  /** The leader changes with every block and every round, so one that leaves out an envelope only delays it. */
  leaderOf(round: number): number {
    const { consenters, height } = this.host
    return consenters[(height + round) % consenters.length]!
  }

  start(): void {
    this.startRound(this.host.round)
  }

  receive({ step, round }: Vote<Step>): void {
    const { host } = this
    const certificate = step === 'proposal' ? undefined : host.certificate(step, round)
    if (certificate?.value !== undefined) {
      // Lines 49 to 54: a quorum of precommits decides, in any round.
      if (step === 'precommit') host.decide(certificate)
      // Lines 42 and 43.
      else if (round > (this.state.valid?.round ?? -1)) this.save({ valid: certificate })
    }
    // Lines 55 and 56: one of f + 1 consenters in a later round is correct.
    const reached = host.roundOf(host.faults + 1)
    if (reached > host.round) this.startRound(reached)
    else this.advance()
  }

  leaderFailed(): void {
    this.giveUp('prevote')
  }

  status() {
    return { lockedRound: this.state.lock?.round ?? -1, validRound: this.state.valid?.round ?? -1 }
  }

  /**
   * Lines 23 and 29: returns whether this consenter's lock lets it prevote for a value.
   *
   * @param backedIn the round in which a quorum has prevoted for the value, or -1 for a new value
   */
  protected accepts(value: Value, backedIn: number): boolean {
    const { lock } = this.state
    return lock === undefined || lock.value === value || lock.round <= backedIn
  }

  /** Lines 11 to 21. */
  private startRound(round: number): void {
    const { host } = this
    const { valid } = this.state
    // In place of gossip: those who are still in the previous round may need these votes to leave it.
    if (round > 0) for (const step of STEPS) this.giveUp(step, round - 1)
    host.enterRound(round)
    this.waitingFor.clear()
    if (this.leaderOf(round) === host.self && !host.hasVoted('proposal')) {
      if (valid === undefined || valid.round >= round) host.propose()
      else host.propose({ value: valid.value, lockRound: valid.round, proof: valid.votes })
    }
    // Lines 57 to 60.
    host.setTimer('proposal', this.timeout(1), () => this.giveUp('prevote'))
    this.advance()
  }

  /** Applies the rules of the current round whose conditions hold. */
  private advance(): void {
    const { host } = this
    if (!host.hasVoted('prevote')) this.prevote()
    if (host.hasVoted('prevote') && !host.hasVoted('precommit')) this.precommit()
    // Lines 47, 48 and 65 to 67. After a quorum for nil, there is nothing to wait for.
    const precommits = host.certificate('precommit', host.round)
    if (precommits !== undefined && precommits.value === undefined) this.startRound(host.round + 1)
    else this.waitAfterQuorum('precommit', () => this.startRound(host.round + 1))
  }

  /** Lines 22 to 33. */
  private prevote(): void {
    const { host } = this
    const proposal = host.proposal(host.round)
    if (proposal === undefined) return
    const { value, lockRound = -1 } = proposal
    const isBacked = lockRound < host.round && host.certificate('prevote', lockRound)?.value === value
    host.vote({ step: 'prevote', value: this.accepts(value, isBacked ? lockRound : -1) ? value : undefined })
  }

  /** Lines 34 to 46, and 61 to 64. */
  private precommit(): void {
    const { host } = this
    const prevotes = host.certificate('prevote', host.round)
    if (prevotes === undefined) this.waitAfterQuorum('prevote', () => this.giveUp('precommit'))
    else if (prevotes.value === undefined) host.vote({ step: 'precommit' })
    else {
      this.save({ lock: { value: prevotes.value, round: host.round } })
      // In place of gossip: the proof lets the next leader propose this value, even if faulty voters have shown their prevotes only here.
      host.vote({ step: 'precommit', value: prevotes.value, proof: prevotes.votes })
    }
  }

  /** Starts the timer of a step, once a quorum has voted in it for anything. */
  private waitAfterQuorum(step: Step, task: () => void): void {
    const { host } = this
    if (this.waitingFor.has(step) || host.votes(step, host.round).length < host.quorum) return
    this.waitingFor.add(step)
    host.setTimer(step, this.timeout(0.25), task)
  }

  /** Votes for nil, unless this consenter has voted in the step. That is always safe. */
  private giveUp(step: Step, round = this.host.round): void {
    if (!this.host.hasVoted(step, round)) this.host.vote({ step, round })
  }

  private save(change: State): void {
    this.state = { ...this.state, ...change }
    this.host.save(this.state)
  }

  /** @param share the share of the channel's round timeout that the step gets in round 0 */
  private timeout(share: number): number {
    return share * this.host.roundTimeout * Math.min(1.5 ** this.host.round, MAX_TIMEOUT_FACTOR)
  }
}
