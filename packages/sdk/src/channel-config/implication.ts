import { mspIdOf } from '@heddle/api/internal/channel/roles'
import type { SignaturePolicy } from '@heddle/api/model'
import { type MSPPrincipal, MSPRoleType } from '@heddle/api/model'
import type { PolicyShape } from '@heddle/core/internal/channel/policy/policy'
import { roleOf } from '@heddle/core/internal/channel/policy/satisfiability'

/** Every subset of a policy's principals is tried, so a policy with more is not analyzed. */
const MAX_PRINCIPALS = 12

/**
 * Whether signers that satisfy one policy always satisfy another. Returns false if that cannot be shown. It does not count
 * the signers of one principal, because an organization can issue any number of them.
 */
export function implies(policy: PolicyShape, other: PolicyShape): boolean {
  const principals = principalsOf(policy).filter((each, i, all) => all.findIndex((found) => isSame(found, each)) === i)
  if (principals.length > MAX_PRINCIPALS) return false
  /** For each principal of either policy, the set of `principals` that satisfy it, as bits. */
  const masks = new Map(
    [...principalsOf(policy), ...principalsOf(other)].map((wanted) => [
      wanted,
      principals.reduce((mask, held, i) => (satisfies(held, wanted) ? mask | (1 << i) : mask), 0),
    ]),
  )
  for (let signers = 0; signers < 1 << principals.length; signers++) {
    const isSigned = (principal: MSPPrincipal | undefined): boolean =>
      principal !== undefined && (masks.get(principal)! & signers) !== 0
    if (holds(policy, isSigned) && !holds(other, isSigned)) return false
  }
  return true
}

function holds(shape: PolicyShape, isSigned: (principal: MSPPrincipal | undefined) => boolean): boolean {
  if (shape.kind === 'reject') return false
  if (shape.kind === 'implicit-meta') return shape.parts.filter((part) => holds(part, isSigned)).length >= shape.threshold
  const { identities, rule } = shape.envelope
  const isMet = ({ signedBy, nOutOf }: SignaturePolicy): boolean =>
    nOutOf === undefined ? isSigned(identities[signedBy ?? -1]) : nOutOf.rules.filter(isMet).length >= nOutOf.n
  return rule === undefined || isMet(rule)
}

function principalsOf(shape: PolicyShape): readonly MSPPrincipal[] {
  if (shape.kind === 'reject') return []
  return shape.kind === 'signature' ? shape.envelope.identities : shape.parts.flatMap(principalsOf)
}

function isSame(a: MSPPrincipal, b: MSPPrincipal): boolean {
  return a.principalClassification === b.principalClassification && Buffer.compare(a.principal, b.principal) === 0
}

function satisfies(held: MSPPrincipal, wanted: MSPPrincipal): boolean {
  return isSame(held, wanted) || (roleOf(wanted) === MSPRoleType.MEMBER && mspIdOf(held) === mspIdOf(wanted))
}
