import type { Certificate, QuorumHost, QuorumProtocol, Value, VoteWithProof } from '@heddle/consensus-kit/quorum'

/** Replicas send the first three to the leader, who answers each quorum with the next of its announcements. */
const VOTES = ['prepare', 'pre-commit', 'commit'] as const
const ANNOUNCEMENTS = ['prepared', 'pre-committed'] as const
export const HOTSTUFF_STEPS = [...VOTES, ...ANNOUNCEMENTS, 'timeout', 'new-view'] as const
type Step = (typeof HOTSTUFF_STEPS)[number]

interface State {
  readonly highest?: Certificate<Step>
  readonly lock?: { readonly value: Value; readonly round: number }
}

export type HotStuffBug = 'no lock' | 'any older certificate unlocks' | 'unbacked lockRound'

/**
 * Basic HotStuff (Yin et al., 2019) for one block, with a leader that stays until it fails. It differs from Tendermint in all that the host
 * leaves open: three phases, votes that go only to the leader, and rounds that change by a quorum of timeouts.
 */
export class HotStuff implements QuorumProtocol<Step> {
  private state: State

  private readonly host: QuorumHost<Step, State>
  private readonly bug: HotStuffBug | undefined

  constructor(host: QuorumHost<Step, State>, bug?: HotStuffBug) {
    this.host = host
    this.bug = bug
    this.state = host.state ?? {}
  }

  leaderOf(round: number): number {
    const { consenters, previousProposer } = this.host
    return consenters[(Math.max(0, consenters.indexOf(previousProposer ?? -1)) + round) % consenters.length]!
  }

  start(): void {
    this.enter(this.host.round)
  }

  leaderFailed(): void {
    this.host.vote({ step: 'timeout' })
  }

  receive({ step, round }: VoteWithProof<Step>): void {
    const { host } = this
    const certificate = step === 'proposal' ? undefined : host.certificate(step, round)
    if (certificate?.value !== undefined && step === 'commit') host.decide(certificate)
    if (certificate?.value !== undefined && step === 'prepare' && round > (this.state.highest?.round ?? -1))
      this.save({ highest: certificate })
    const [supported, agreed] = [host.roundOf(host.faults + 1, 'timeout'), host.roundOf(host.quorum, 'timeout')]
    if (supported >= host.round) host.vote({ step: 'timeout', round: supported })
    if (agreed >= host.round) this.enter(agreed + 1)
    else this.advance()
  }

  private enter(round: number): void {
    const { host } = this
    const { highest } = this.state
    host.enterRound(round)
    if (round > 0 && !host.hasVoted('new-view') && (highest?.round ?? -1) < round)
      host.vote({
        step: 'new-view',
        value: highest?.value,
        lockRound: highest?.round,
        proof: highest?.votes,
        to: this.leaderOf(round),
      })
    host.setTimer('view', host.roundTimeout * Math.min(1.5 ** round, 32), () => this.leaderFailed())
    this.advance()
  }

  private advance(): void {
    const { host } = this
    const { round } = host
    const to = this.leaderOf(round)
    if (to === host.self) this.lead()
    const proposal = host.proposal(round)
    if (proposal !== undefined && !host.hasVoted('prepare') && this.isSafe(proposal.value, proposal.lockRound))
      host.vote({ step: 'prepare', value: proposal.value, to })
    const [prepared, preCommitted] = [host.certificate('prepare', round)?.value, host.certificate('pre-commit', round)?.value]
    if (prepared !== undefined) host.vote({ step: 'pre-commit', value: prepared, to })
    if (preCommitted === undefined || host.hasVoted('commit')) return
    this.save({ lock: { value: preCommitted, round } })
    host.vote({ step: 'commit', value: preCommitted, to })
  }

  private lead(): void {
    const { host } = this
    const { highest } = this.state
    const isReady = host.round === 0 || host.votes('new-view', host.round).length >= host.quorum
    if (isReady && !host.hasVoted('proposal') && (highest?.round ?? -1) < host.round)
      host.propose(highest && { value: highest.value, lockRound: highest.round, proof: highest.votes })
    for (const [i, step] of ANNOUNCEMENTS.entries()) {
      const certificate = host.certificate(VOTES[i]!, host.round)
      if (certificate?.value !== undefined) host.vote({ step, value: certificate.value, proof: certificate.votes })
    }
  }

  private isSafe(value: Value, lockRound = -1): boolean {
    const { lock } = this.state
    if (lock === undefined || lock.value === value || this.bug === 'no lock') return true
    const isBacked = this.bug === 'unbacked lockRound' || this.host.certificate('prepare', lockRound)?.value === value
    return (
      isBacked &&
      lockRound > (this.bug === 'any older certificate unlocks' ? -1 : lock.round) - (this.bug === 'unbacked lockRound' ? 1 : 0)
    )
  }

  private save(change: State): void {
    this.state = { ...this.state, ...change }
    this.host.save(this.state)
  }
}
