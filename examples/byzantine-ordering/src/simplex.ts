// Simplex, from Chan and Pass, "Simplex Consensus: A Simple and Fast Consensus Protocol" (2023). The paper's iterations are rounds here, and
// a vote for its dummy block is the step `nullify`.
import { definePlugin } from '@heddle/consensus-kit'
import type { BftOptions, Certificate, ChainHost, ChainProposal, QuorumProtocol } from '@heddle/consensus-kit/quorum'
import { bftMetadata, bftOptionsSchema, orderingFromQuorum } from '@heddle/consensus-kit/quorum'

const STEPS = ['notarize', 'nullify', 'finalize'] as const
type Step = (typeof STEPS)[number]

/** The saved state is the certificate by which this consenter has entered its round. */
function simplex(host: ChainHost<Step, Certificate<Step>>): QuorumProtocol<Step> {
  const leaderOf = (round: number): number => host.consenters[(host.height + round) % host.consenters.length]!
  const notarized = (round: number) => host.certificate('notarize', round)
  const nullified = (round: number) => host.certificate('nullify', round)
  let timeouts = 0

  function enter(round: number): void {
    host.enterRound(round)
    host.setTimer('round', host.roundTimeout * (1 + timeouts / 2), () => {
      timeouts++
      nullify()
    })
  }

  /** The paper forwards every certificate. The others lack one only if a round fails, so it is enough to quote it here. */
  function nullify(): void {
    host.vote({ step: 'nullify', proof: host.state?.votes })
  }

  function leave(exit: Certificate<Step>): void {
    const { step, round, value } = exit
    host.save(exit)
    enter(round + 1)
    // No consenter both nullifies and finalizes a round. So once a round is finalized, no later link can skip it.
    if (step === 'notarize' && !host.hasVoted('nullify', round)) host.vote({ step: 'finalize', round, value })
  }

  /** Extends the last notarized link, if all rounds since then are nullified. */
  function propose(): void {
    let last = host.round - 1
    while (last >= 0 && notarized(last) === undefined && nullified(last) !== undefined) last--
    const parent = last < 0 ? undefined : notarized(last)
    const skipped = last < host.round - 1 ? nullified(host.round - 1)!.votes : []
    if (last < 0 || parent !== undefined) host.propose({ parent: parent?.value, proof: [...(parent?.votes ?? []), ...skipped] })
  }

  function isJustified({ round, parent }: ChainProposal<Step>): boolean {
    const last = parent === undefined ? -1 : host.linkOf(parent)!.round
    if (parent !== undefined && notarized(last)?.value !== parent) return false
    for (let skipped = last + 1; skipped < round; skipped++) if (nullified(skipped) === undefined) return false
    return true
  }

  function advance(round: number): void {
    const final = host.certificate('finalize', round)
    if (final !== undefined) host.decide(final)
    const exit = notarized(round) ?? nullified(round)
    if (exit !== undefined && round >= host.round) leave(exit)
    if (leaderOf(host.round) === host.self && !host.hasVoted('proposal')) propose()
    const proposal = host.proposal(host.round)
    if (proposal !== undefined && !host.hasVoted('notarize') && isJustified(proposal))
      host.vote({ step: 'notarize', value: proposal.value })
  }

  return {
    leaderOf,
    start() {
      enter(host.round)
      advance(host.round)
    },
    receive: ({ round }) => advance(round),
    leaderFailed: nullify,
  }
}

/** Byzantine-fault-tolerant ordering with chained Simplex: 3f + 1 orderers tolerate f that lie. */
export default definePlugin<'ordering', BftOptions>({
  name: 'simplex',
  provides: 'ordering',
  capabilities: { faultModel: 'byzantine', simulable: true, nodes: { min: 4 } },
  options: bftOptionsSchema,
  genesisMetadata: (_, options) => bftMetadata(options),
  create: (_, options) => orderingFromQuorum({ ...options, chained: true, steps: STEPS, join: simplex }),
})
