import type { Certificate, Proposal, QuorumHost, QuorumProtocol, Vote } from '@heddle/consensus-kit/quorum'

export const IBFT_STEPS = ['prepare', 'commit', 'round-change'] as const
type Step = (typeof IBFT_STEPS)[number]

export type IbftHost = QuorumHost<Step, { readonly prepared: Certificate<Step> }>
export type IbftBug = 'value not checked' | 'small round change quorum'

/** IBFT (Moniz, 2020). Its consenters have no lock of their own: each proposal must be justified by a quorum of round changes. */
export class Ibft implements QuorumProtocol<Step> {
  private readonly host: IbftHost
  private readonly bug: IbftBug | undefined
  private readonly reportsNeeded: number
  /** The last round whose timer has started. */
  private timedRound = -1

  constructor(host: IbftHost, bug?: IbftBug) {
    this.host = host
    this.bug = bug
    this.reportsNeeded = host.quorum - Number(bug === 'small round change quorum')
  }

  leaderOf(round: number): number {
    const { consenters, height } = this.host
    return consenters[(height + round) % consenters.length]!
  }

  start(): void {
    this.enter(this.host.round)
  }

  receive({ step, round }: Vote<Step>): void {
    const { host } = this
    const committed = step === 'commit' ? host.certificate(step, round) : undefined
    if (committed?.value !== undefined) host.decide(committed)
    const reached = host.roundOf(host.faults + 1)
    if (reached > host.round) this.enter(reached)
    else this.advance()
  }

  private enter(round: number): void {
    const { host } = this
    const prepared = host.state?.prepared
    host.enterRound(round)
    if (round > 0 && !host.hasVoted('round-change'))
      host.vote({ step: 'round-change', value: prepared?.value, lockRound: prepared?.round, proof: prepared?.votes })
    this.advance()
  }

  private advance(): void {
    const { host } = this
    const { round } = host
    // A consenter waits until a quorum has reached its round, so that it cannot run ahead alone.
    if (this.timedRound < round && (round === 0 || host.roundOf(this.reportsNeeded) >= round)) {
      this.timedRound = round
      host.setTimer('round', host.roundTimeout * Math.min(1.5 ** round, 32), () => this.enter(round + 1))
    }
    if (this.leaderOf(round) === host.self && !host.hasVoted('proposal')) this.lead()
    const proposal = host.proposal(round)
    // After a restart, a faulty leader may present another proposal.
    if (proposal !== undefined && !host.hasVoted('prepare') && this.isJustified(proposal))
      host.vote({ step: 'prepare', value: proposal.value })
    const prepared = host.certificate('prepare', round)
    if (prepared?.value === undefined || host.hasVoted('commit')) return
    host.save({ prepared })
    host.vote({ step: 'commit', value: prepared.value })
  }

  private lead(): void {
    const { host } = this
    const proofOf = ({ lockRound = -1 }: Vote<Step>) => host.certificate('prepare', lockRound)
    const reports = host
      .votes('round-change', host.round)
      .filter(
        (vote) =>
          vote.lockRound === undefined ||
          (vote.lockRound < host.round && vote.value !== undefined && proofOf(vote)?.value === vote.value),
      )
    if (host.round > 0 && reports.length < this.reportsNeeded) return
    const highest = highestOf(reports)
    host.propose({ value: highest?.value, proof: [...reports, ...(highest === undefined ? [] : proofOf(highest)!.votes)] })
  }

  private isJustified({ round, value, proof }: Proposal<Step>): boolean {
    const reports = proof.filter((vote) => vote.step === 'round-change' && vote.round === round)
    if (round > 0 && reports.length < this.reportsNeeded) return false
    const lockRound = highestOf(reports)?.lockRound
    return (
      lockRound === undefined || this.bug === 'value not checked' || this.host.certificate('prepare', lockRound)?.value === value
    )
  }
}

function highestOf(reports: readonly Vote<Step>[]): Vote<Step> | undefined {
  return reports.filter(({ lockRound }) => lockRound !== undefined).sort((a, b) => b.lockRound! - a.lockRound!)[0]
}
