import { definePlugin } from '@heddle/consensus-kit'
import {
  type BftOptions,
  bftMetadata,
  bftOptionsSchema,
  type Certificate,
  orderingFromQuorum,
  type Proposal,
  type QuorumHost,
  type QuorumProtocol,
  type Vote,
} from '@heddle/consensus-kit/quorum'

const STEPS = ['prepare', 'commit', 'timeout'] as const
type Step = (typeof STEPS)[number]

/** What a consenter must remember after a crash, besides its round and its votes, which the host keeps. */
interface State {
  /** The quorum of prepare votes after which this consenter last voted to commit. */
  readonly lock: Certificate<Step>
}

/**
 * Agrees on one block with two steps of voting and a lock, after HotStuff-2 (Malkhi and Nayak, 2023). The host creates it for each block,
 * and again after a restart. After each change to a rule, run `heddle plugin fuzz src/index.ts`.
 */
class TwoStep implements QuorumProtocol<Step> {
  private readonly host: QuorumHost<Step, State>

  constructor(host: QuorumHost<Step, State>) {
    this.host = host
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
    // A quorum of commit votes is final, even if this consenter has left their round.
    const committed = step === 'commit' ? host.certificate('commit', round) : undefined
    if (committed?.value !== undefined) host.decide(committed)
    // One of f + 1 consenters that give up on a round is correct, so this one joins them. A quorum of them ends the round.
    const abandoned = host.roundOf(host.faults + 1, 'timeout')
    if (abandoned > host.round) this.enter(abandoned)
    if (abandoned === host.round) this.giveUp()
    if (host.roundOf(host.quorum, 'timeout') >= host.round) this.enter(host.round + 1)
    else this.vote()
  }

  leaderFailed(): void {
    this.giveUp()
  }

  private enter(round: number): void {
    const { host } = this
    const timeout = host.roundTimeout * Math.min(1.5 ** round, 32)
    host.enterRound(round)
    host.setTimer('round', timeout, () => this.giveUp())
    if (this.leaderOf(round) === host.self && !host.hasVoted('proposal')) {
      if (round === 0) host.propose()
      // The leader waits until it has heard of the locks of all correct consenters, or they might refuse its proposal.
      else host.setTimer('propose', timeout / 4, () => this.propose())
    }
    this.vote()
  }

  /** Proposes the latest value that a quorum has prepared, because it may have been decided. Without one, proposes a new block. */
  private propose(): void {
    const { host } = this
    let prepared: Certificate<Step> | undefined
    for (let round = host.round - 1; round >= 0; round--) prepared ??= host.certificate('prepare', round)
    host.propose({ value: prepared?.value, lockRound: prepared?.round, proof: prepared?.votes })
  }

  private vote(): void {
    const { host } = this
    // The timeout vote has reported this consenter's lock, so the lock must not change until the next round.
    if (host.hasVoted('timeout')) return
    const proposal = host.proposal(host.round)
    if (proposal !== undefined && !host.hasVoted('prepare') && this.isSafe(proposal))
      host.vote({ step: 'prepare', value: proposal.value })
    const prepared = host.certificate('prepare', host.round)
    if (prepared === undefined || host.hasVoted('commit')) return
    host.save({ lock: prepared })
    host.vote({ step: 'commit', value: prepared.value })
  }

  /** A locked value may have been decided. A quorum for another value in a later round proves that it was not. */
  private isSafe({ value, lockRound = -1 }: Proposal<Step>): boolean {
    const lock = this.host.state?.lock
    if (lock === undefined || lock.value === value) return true
    return lockRound > lock.round && this.host.certificate('prepare', lockRound)?.value === value
  }

  /** Asks to leave the round. The receivers count the quoted votes, so the next leader learns of this consenter's lock. */
  private giveUp(): void {
    if (!this.host.hasVoted('timeout')) this.host.vote({ step: 'timeout', proof: this.host.state?.lock.votes })
  }
}

export default definePlugin<'ordering', BftOptions>({
  name: 'PLUGIN_NAME',
  provides: 'ordering',
  capabilities: { faultModel: 'byzantine', simulable: true, nodes: { min: 4 } },
  options: bftOptionsSchema,
  genesisMetadata: (_, options) => bftMetadata(options),
  create: (_, options) => orderingFromQuorum<Step, State>({ ...options, steps: STEPS, join: (host) => new TwoStep(host) }),
})
