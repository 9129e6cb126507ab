import type { QuorumHost, QuorumProtocol, Value, Vote } from '@heddle/consensus-kit/quorum'

export const STEPS = ['prepare', 'commit', 'complaint', 'round-change'] as const
export type Step = (typeof STEPS)[number]

/** The value that this consenter has committed last, the round in which it did, and the prepare votes that let it. */
export interface Lock {
  readonly round: number
  readonly value: Value
  readonly prepares: readonly Vote<Step>[]
}

/** The round timeout doubles each time that it expires at one height, at most this many times. */
const MAX_TIMEOUT_DOUBLINGS = 6

/**
 * QBFT, for one block. The README has the steps, the differences from the specification and the proof of safety. The saved state is the
 * lock; the host keeps the round and the votes.
 */
export class Qbft implements QuorumProtocol<Step> {
  /** A complaint promises nothing, so one about an idle leader does no harm. */
  readonly replacesIdleLeader = true
  private readonly host: QuorumHost<Step, Lock>
  private lock: Lock | undefined
  private timeouts = 0

  constructor(host: QuorumHost<Step, Lock>) {
    this.host = host
    this.lock = host.state
  }

  /** The proposer of a block stays the leader until it is replaced. */
  leaderOf(round: number): number {
    const { consenters, previousProposer = consenters[0]! } = this.host
    return consenters[(consenters.indexOf(previousProposer) + round) % consenters.length]!
  }

  start(): void {
    this.enter(this.host.round)
  }

  receive({ step, round }: Vote<Step>): void {
    const { host } = this
    const commits = step === 'commit' ? host.certificate('commit', round) : undefined
    if (commits?.value !== undefined) host.decide(commits)
    // The synchronizer: one of f + 1 complainers is correct, and once a quorum has complained, every correct consenter will see f + 1.
    this.complain(host.roundOf(host.faults + 1, 'complaint'))
    // A quorum of round changes, which a justified proposal quotes, shows the same as a quorum of complaints.
    const agreed = Math.max(host.roundOf(host.quorum, 'complaint'), host.roundOf(host.quorum, 'round-change'))
    if (agreed > host.round) this.enter(agreed)
    else this.advance()
  }

  leaderFailed(): void {
    this.complain(this.host.round + 1)
  }

  status() {
    return { lockedRound: this.lock?.round ?? -1 }
  }

  /** Asks to move to a round. This consenter keeps voting until a quorum has asked, so it cannot run ahead alone. */
  private complain(round: number): void {
    if (round > 0 && round >= this.host.round) this.host.vote({ step: 'complaint', round })
  }

  private enter(round: number): void {
    const { host, lock } = this
    host.enterRound(round)
    this.complain(round)
    // After a restart, the lock may be of this round. Its leader has then had all the round changes that it needed.
    if (round > (lock?.round ?? 0) && !host.hasVoted('round-change')) {
      const to = this.leaderOf(round)
      host.vote({ step: 'round-change', value: lock?.value, lockRound: lock?.round, proof: lock?.prepares, to })
    }
    host.setTimer('round', host.roundTimeout * 2 ** Math.min(this.timeouts, MAX_TIMEOUT_DOUBLINGS), () => {
      this.timeouts++
      this.complain(round + 1)
    })
    this.advance()
  }

  /** Applies the rules of the current round whose conditions hold. */
  private advance(): void {
    const { host } = this
    const { round, self } = host
    if (!host.hasVoted('prepare')) {
      if (this.leaderOf(round) === self && !host.hasVoted('proposal')) this.propose()
      const proposal = host.proposal(round)
      if (proposal !== undefined && this.isJustified(proposal)) host.vote({ step: 'prepare', value: proposal.value })
    }
    const prepares = host.certificate('prepare', round)
    // Its own prepare vote shows that this consenter has the batch.
    if (prepares?.value === undefined || host.hasVoted('commit') || !prepares.votes.some(({ signer }) => signer === self)) return
    this.lock = { round, value: prepares.value, prepares: prepares.votes }
    host.save(this.lock)
    host.vote({ step: 'commit', value: prepares.value })
  }

  /** Proposes a new block if a quorum has no lock, and otherwise a locked value that a quorum does not contradict. */
  private propose(): void {
    const { host } = this
    const reports = host.votes('round-change', host.round)
    for (const { value, lockRound } of [{ value: undefined, lockRound: undefined }, ...reports]) {
      const prepares = lockRound === undefined ? [] : host.votes('prepare', lockRound).filter((vote) => vote.value === value)
      const proof = [...reports.filter((report) => allows(report, value, lockRound)), ...prepares]
      const draft = { value: lockRound === undefined ? undefined : value, lockRound, proof }
      if (!this.isJustified({ ...draft, round: host.round })) continue
      host.propose(draft)
      return
    }
  }

  /**
   * The rule that carries a possibly decided value into later rounds: conditions A1, A2 and B in Figure 4 of Castro and Liskov, "Practical
   * Byzantine Fault Tolerance and Proactive Recovery" (2002).
   */
  private isJustified({ round, value, lockRound, proof }: Claim & { readonly proof: readonly Vote<Step>[] }): boolean {
    if (round === 0) return true
    const reports = proof.filter((vote) => vote.step === 'round-change' && vote.round === round && allows(vote, value, lockRound))
    if (reports.length < this.host.quorum) return false
    if (lockRound === undefined) return true
    const prepares = proof.filter((vote) => vote.step === 'prepare' && vote.round === lockRound && vote.value === value)
    return value !== undefined && lockRound < round && prepares.length > this.host.faults
  }
}

type Claim = Pick<Vote, 'round' | 'value' | 'lockRound'>

/** Returns whether a round change lets its leader propose a value that was prepared in `lockRound`, or a new one without that. */
function allows(report: Claim, value: Value | undefined, lockRound = -1): boolean {
  return (
    report.lockRound === undefined || report.lockRound < lockRound || (report.lockRound === lockRound && report.value === value)
  )
}
