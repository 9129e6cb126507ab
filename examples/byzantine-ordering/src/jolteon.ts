// Jolteon, from Gelashvili, Kokoris-Kogias, Sonnino, Spiegelman and Xiang, "Jolteon and Ditto: Network-Adaptive Efficient Consensus with
// Asynchronous Fallback" (2021). A vote goes only to the next leader, whose proposal then carries the certificate.
import { definePlugin } from '@heddle/consensus-kit'
import type { BftOptions, Certificate, ChainHost, ChainProposal, QuorumProtocol, Vote } from '@heddle/consensus-kit/quorum'
import { bftMetadata, bftOptionsSchema, orderingFromQuorum } from '@heddle/consensus-kit/quorum'

const STEPS = ['vote', 'timeout'] as const
type Step = (typeof STEPS)[number]

/** The saved state is the highest certificate that this consenter has seen. */
function jolteon(host: ChainHost<Step, Certificate<Step>>): QuorumProtocol<Step> {
  const leaderOf = (round: number): number => host.consenters[(host.height + round) % host.consenters.length]!
  let high = host.state
  /** Since the last decision. */
  let timeouts = 0

  function enter(round: number): void {
    host.enterRound(round)
    host.setTimer('round', host.roundTimeout * (1 + timeouts / 2), () => {
      timeouts++
      timeOut()
    })
  }

  /** Gives up the round, and reports the highest certificate. */
  function timeOut(): void {
    if (!host.hasVoted('timeout')) host.vote({ step: 'timeout', lockRound: high?.round, proof: high?.votes })
  }

  function noteCertificate(certificate: Certificate<Step>): void {
    const { round, value } = certificate
    if (round > (high?.round ?? -1)) {
      high = certificate
      host.save(high)
    }
    // A link is final once it has a certified child in the very next round.
    const parent = host.linkOf(value!)?.parent
    if (parent !== undefined && host.linkOf(parent)!.round === round - 1) {
      host.decide(certificate, parent)
      timeouts = 0
    }
    if (round >= host.round) enter(round + 1)
  }

  /** One of f + 1 consenters that give up is correct. All follow them, so that the next leader gets enough reports. */
  function noteTimeouts(round: number): void {
    const { length } = host.votes('timeout', round)
    if (length <= host.faults || round < host.round) return
    if (round > host.round) enter(round)
    timeOut()
    if (length >= host.quorum) enter(round + 1)
  }

  /** Returns the timeouts of the previous round whose senders have no certificate after the round `last`. */
  function reportsUpTo(last: number, votes: readonly Vote<Step>[]): Vote<Step>[] {
    return votes.filter(({ step, round, lockRound = -1 }) => step === 'timeout' && round === host.round - 1 && lockRound <= last)
  }

  function propose(): void {
    const last = high?.round ?? -1
    const reports = reportsUpTo(last, host.votes('timeout', host.round - 1))
    if (last === host.round - 1 || reports.length >= host.quorum)
      host.propose({ parent: high?.value, proof: [...(high?.votes ?? []), ...reports] })
  }

  /** A link may skip rounds only if a quorum has reported no later certificate. That quorum would know of a final link. */
  function isJustified({ round, parent, proof }: ChainProposal<Step>): boolean {
    const last = parent === undefined ? -1 : host.linkOf(parent)!.round
    if (parent !== undefined && host.certificate('vote', last)?.value !== parent) return false
    return last === round - 1 || reportsUpTo(last, proof).length >= host.quorum
  }

  function advance(round: number): void {
    const certificate = host.certificate('vote', round)
    if (certificate !== undefined) noteCertificate(certificate)
    noteTimeouts(round)
    if (leaderOf(host.round) === host.self && !host.hasVoted('proposal')) propose()
    const proposal = host.proposal(host.round)
    if (proposal !== undefined && !host.hasVoted('vote') && !host.hasVoted('timeout') && isJustified(proposal))
      host.vote({ step: 'vote', value: proposal.value, to: leaderOf(host.round + 1) })
  }

  return {
    leaderOf,
    start() {
      enter(host.round)
      advance(host.round)
    },
    receive: ({ round }) => advance(round),
    leaderFailed: timeOut,
  }
}

/** Byzantine-fault-tolerant ordering with Jolteon: 3f + 1 orderers tolerate f that lie. */
export default definePlugin<'ordering', BftOptions>({
  name: 'jolteon',
  provides: 'ordering',
  capabilities: { faultModel: 'byzantine', simulable: true, nodes: { min: 4 } },
  options: bftOptionsSchema,
  genesisMetadata: (_, options) => bftMetadata(options),
  create: (_, options) => orderingFromQuorum({ ...options, chained: true, steps: STEPS, join: jolteon }),
})
