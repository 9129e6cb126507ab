import { mspIdOf } from '@heddle/api/internal/channel/roles'
import type { SignaturePolicy } from '@heddle/api/model'
import { decoded, type MSPPrincipal, MSPPrincipalClassification, MSPRole } from '@heddle/api/model'
import type { PolicyShape } from './policy.ts'

/**
 * Explains why members of these MSPs cannot satisfy a policy: it names missing MSPs or policies. Returns undefined if
 * they can satisfy it, or if it is deliberately unsatisfiable, like `OutOf(2, 'A.admin')`.
 */
export function unsatisfiableReasons(shape: PolicyShape, mspIds: readonly string[]): readonly string[] | undefined {
  const known = new Set(mspIds)
  return isSatisfiable(shape, known) || !isSatisfiable(shape, undefined) ? undefined : missingIn(shape, known)
}

/**
 * Whether the members of some MSPs can satisfy a policy together.
 *
 * @param mspIds the available MSPs, or undefined to assume that everything the policy names exists
 */
export function isSatisfiable(shape: PolicyShape, mspIds: ReadonlySet<string> | undefined): boolean {
  const isAvailable = (principal: MSPPrincipal): boolean => {
    const mspId = mspIdOf(principal)
    return mspIds === undefined || mspId === undefined || mspIds.has(mspId)
  }
  return isSatisfiableWith(shape, isAvailable, mspIds === undefined)
}

/**
 * Whether a policy can be satisfied by any number of signatures for the available principals.
 *
 * @param assumeMissing whether a sub-policy that does not exist counts as satisfied
 */
export function isSatisfiableWith(
  shape: PolicyShape,
  isAvailable: (principal: MSPPrincipal) => boolean,
  assumeMissing = false,
): boolean {
  if (shape.kind === 'reject') return assumeMissing
  if (shape.kind === 'implicit-meta')
    return shape.parts.filter((part) => isSatisfiableWith(part, isAvailable, assumeMissing)).length >= shape.threshold
  const { identities, rule } = shape.envelope
  const isMet = ({ signedBy, nOutOf }: SignaturePolicy): boolean => {
    if (nOutOf !== undefined) return nOutOf.rules.filter(isMet).length >= nOutOf.n
    const principal = identities[signedBy ?? -1]
    return principal === undefined || isAvailable(principal)
  }
  return rule === undefined || isMet(rule)
}

/** Whether a single member of one of these MSPs can satisfy a policy. Returns false for a missing policy. */
export function isSatisfiableAlone(shape: PolicyShape | undefined, mspIds: readonly string[]): boolean {
  return shape !== undefined && mspIds.some((mspId) => suffices(shape, mspId))
}

function suffices(shape: PolicyShape, own: string): boolean {
  if (shape.kind === 'reject') return false
  if (shape.kind === 'implicit-meta') return shape.parts.filter((part) => suffices(part, own)).length >= shape.threshold
  const { identities, rule } = shape.envelope
  const signaturesFor = ({ signedBy, nOutOf }: SignaturePolicy): number => {
    if (nOutOf !== undefined) {
      const costs = nOutOf.rules.map(signaturesFor).sort((a, b) => a - b)
      return costs.length < nOutOf.n ? Number.POSITIVE_INFINITY : costs.slice(0, nOutOf.n).reduce((sum, each) => sum + each, 0)
    }
    const mspId = mspIdOf(identities[signedBy ?? -1])
    return mspId === undefined || mspId === own ? 1 : Number.POSITIVE_INFINITY
  }
  return rule === undefined || signaturesFor(rule) <= 1
}

function missingIn(shape: PolicyShape, mspIds: ReadonlySet<string>): readonly string[] {
  if (shape.kind === 'reject') return [shape.reason]
  if (shape.kind === 'implicit-meta') return [...new Set(shape.parts.flatMap((part) => missingIn(part, mspIds)))]
  const unknownMspIds = shape.envelope.identities
    .flatMap((principal) => mspIdOf(principal) ?? [])
    .filter((mspId) => !mspIds.has(mspId))
  return [...new Set(unknownMspIds)].map((mspId) => `${mspId} is not an MSP of the channel`)
}

/** Returns the role that a principal requires, as an `MSPRoleType`, or undefined for another kind of principal. */
export function roleOf({ principalClassification: kind, principal }: MSPPrincipal): number | undefined {
  return kind === MSPPrincipalClassification.ROLE ? decoded(() => MSPRole.decode(principal).role) : undefined
}
