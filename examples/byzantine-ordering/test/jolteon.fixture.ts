import type { Certificate, QuorumHost, QuorumProtocol, Vote } from '@heddle/consensus-kit/quorum'

export const JOLTEON_STEPS = ['vote', 'timeout', 'enter'] as const
type Step = (typeof JOLTEON_STEPS)[number]

export type JolteonHost = QuorumHost<Step, { readonly high: Certificate<Step> }>
export type JolteonBug = 'one chain' | 'vote after timeout' | 'reports ignored'

/**
 * Jolteon (Gelashvili et al., 2021) for one block. It has a single kind of vote, so the step of a certificate does not tell whether it is
 * final: a value is decided only if its certificate builds on one of the round before.
 */
export function jolteon(host: JolteonHost, bug?: JolteonBug): QuorumProtocol<Step> {
  let high = host.state?.high
  const leaderOf = (round: number): number => host.consenters[(host.height + round) % host.consenters.length]!
  /** Returns the timeouts of a round whose senders had no certificate after the round `parent`. */
  const timeouts = (round: number, parent: number): Vote<Step>[] =>
    host.votes('timeout', round).filter(({ lockRound = -1 }) => lockRound <= parent || bug === 'reports ignored')
  const isJustified = (round: number, parent: number): boolean =>
    parent === round - 1 || timeouts(round - 1, parent).length >= host.quorum

  function timeOut(): void {
    if (!host.hasVoted('timeout')) host.vote({ step: 'timeout', lockRound: high?.round, proof: high?.votes })
  }

  function enter(round: number, proof?: readonly Vote<Step>[]): void {
    host.enterRound(round)
    if (proof !== undefined && !host.hasVoted('enter')) host.vote({ step: 'enter', proof })
    host.setTimer('round', host.roundTimeout * (1 + round / 2), timeOut)
  }

  function noteCertificate(round: number): void {
    const certificate = host.certificate('vote', round)
    if (certificate?.value === undefined) return
    if (round > (high?.round ?? -1)) {
      high = certificate
      host.save({ high })
    }
    const chained = certificate.votes.filter(({ lockRound }) => lockRound === round - 1)
    if (chained.length >= host.quorum || bug === 'one chain') host.decide(certificate)
    if (round >= host.round) enter(round + 1, certificate.votes)
  }

  function advance(round: number): void {
    noteCertificate(round)
    const parent = high?.round ?? -1
    if (round >= host.round && timeouts(round, parent).length >= host.quorum)
      enter(round + 1, [...timeouts(round, parent), ...(high?.votes ?? [])])
    // A faulty consenter can give this one a timeout that it cannot use, and the others one that completes their quorum.
    if (host.roundOf(host.faults + 1) > host.round) enter(host.roundOf(host.faults + 1))
    if (host.votes('timeout', host.round).length > host.faults) timeOut()
    if (leaderOf(host.round) === host.self && !host.hasVoted('proposal') && isJustified(host.round, parent)) {
      const proof = [...(high?.votes ?? []), ...timeouts(host.round - 1, parent)]
      host.propose({ value: high?.value, lockRound: high?.round, proof })
    }
    const proposal = host.proposal(host.round)
    if (proposal === undefined || host.hasVoted('vote') || (host.hasVoted('timeout') && bug !== 'vote after timeout')) return
    const { value, lockRound: claimed = -1 } = proposal
    if (claimed >= host.round || claimed > parent || (claimed >= 0 && host.certificate('vote', claimed)?.value !== value)) return
    if (isJustified(host.round, claimed)) host.vote({ step: 'vote', value, lockRound: proposal.lockRound })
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
