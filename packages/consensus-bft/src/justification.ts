// The rules that carry a possibly decided value into later rounds: `isProposalJustification` and `validRoundChange` of
// the QBFT specification, and Algorithm 4 of the IBFT paper. The host verifies the signatures.

import { type Committee, sameValue } from '@heddle/consensus-kit/quorum'
import type { Certificate, Prepared, Proposal, RoundChange } from './types.ts'

/** Returns whether a certificate proves a lock from a round before `round`. */
export function isCertificate(certificate: Certificate, round: number, committee: Committee): boolean {
  return certificate.round < round && committee.isQuorum(certificate.prepares)
}

/**
 * Returns whether `leader` may propose this value. In round 0 it may propose a value of its own. In a later round it
 * must quote a quorum of round changes and, if any of them reports a lock, propose the value of the highest lock.
 */
export function isJustified({ round, value, reports, certificate }: Proposal, leader: number, committee: Committee): boolean {
  if (round === 0 ? reports.length > 0 : !committee.isQuorum(reports)) return false
  const locks = reports.flatMap(({ lock }) => lock ?? [])
  if (certificate === undefined) return locks.length === 0 && value.proposer === leader
  return (
    isCertificate(certificate, round, committee) &&
    sameValue(certificate.value, value) &&
    locks.every((lock) => lock.round <= certificate.round) &&
    locks.some((lock) => lock.round === certificate.round && sameValue(lock.value, value))
  )
}

/** Returns the lock of the latest round among round changes, or undefined if none has a lock. */
export function highestPrepared(changes: Iterable<RoundChange>): Prepared | undefined {
  let highest: Prepared | undefined
  for (const { prepared } of changes) {
    if (prepared !== undefined && prepared.certificate.round > (highest?.certificate.round ?? -1)) highest = prepared
  }
  return highest
}
