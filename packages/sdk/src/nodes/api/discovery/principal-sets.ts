import type { SignaturePolicy } from '@heddle/api/model'
import {
  type MSPPrincipal,
  MSPPrincipalClassification,
  MSPRole,
  MSPRoleType,
  OrganizationUnit,
  SerializedIdentity,
  sha256Hex,
} from '@heddle/api/model'
import type { PolicyShape } from '@heddle/core/internal/channel/policy/policy'
import { NodeError } from '@heddle/core/internal/node/errors'

/** A principal and the fields used to compare it. */
export interface Principal {
  /** Equal for equal principals. */
  readonly id: string
  readonly principal: MSPPrincipal
  readonly mspId: string
  /** Whether every member of the MSP satisfies it. */
  readonly isMember: boolean
}

/** Principals that must each be satisfied by a different endorser. A principal that appears twice needs two. */
export type PrincipalSet = readonly Principal[]

/** Maximum number of combinations considered for one or more policies (Fabric's combinationsUpperBound). */
const MAX_PRINCIPAL_SETS = 10_000
/**
 * The budget of one interest across all its policies, needed because clients supply their own. Copying or comparing one principal
 * costs 1, and every loop over sets is charged before it runs. The budget lasts for about 50 ms.
 */
const MAX_EFFORT = 3_000_000
/** The cost of creating a set, and of sorting and looking up one principal of a set. */
const SET_COST = 8
const SORT_COST = 10
/** The cost of considering one more sub-policy. */
const RULE_COST = 24
/** The cost of a principal that names a role or unit, and of one that is a certificate, which must be validated. */
const PRINCIPAL_COST = 2_000
const CERTIFICATE_COST = 60_000
/** A longer MSP ID is compared by its start, and a longer principal by its hash. */
const MAX_COMPARED_CHARS = 256
/** Maximum number of endorsers in a combination. */
const MAX_SIGNERS = 64
/** Maximum number of sets that are compared pairwise to keep only minimal ones. Beyond it, only duplicates are removed. */
const MAX_COMPARED_SETS = 400

/**
 * Returns the minimal principal sets that satisfy all the policies (Fabric: common/policies/inquire).
 *
 * @throws NodeError NODE_DISCOVERY_FAILED if there are too many combinations, or a principal cannot be compared
 */
export function combinedPrincipalSets(shapes: readonly PolicyShape[]): readonly PrincipalSet[] {
  const effort = { left: MAX_EFFORT }
  const ways = shapes.map((shape) => principalSets(shape, effort))
  // Start with the simplest policies, so that they are merged once instead of once per combination of the others.
  const [first = [], ...others] = ways.sort((a, b) => a.length - b.length)
  return others.reduce((all, next) => bothOf(all, next, effort), first)
}

/** The remaining cost budget. */
interface Effort {
  left: number
}

function spend(effort: Effort, cost: number): void {
  effort.left -= cost
  if (effort.left < 0)
    throw failed(`the policies together can be satisfied in too many ways: the search is limited to ${MAX_EFFORT} steps`)
}

/** Returns the principal sets that satisfy one policy. */
export function principalSets(shape: PolicyShape, effort: Effort = { left: MAX_EFFORT }): readonly PrincipalSet[] {
  return reduced(enumerate(shape, effort), effort)
}

/** Returns the principal sets that satisfy both of two policies. One endorser may satisfy a principal in each. */
export function bothOf(
  first: readonly PrincipalSet[],
  second: readonly PrincipalSet[],
  effort: Effort = { left: MAX_EFFORT },
): readonly PrincipalSet[] {
  checkCount(first.length * second.length)
  spend(effort, (sizeOf(first, SET_COST) * sizeOf(second, 1)) / 2)
  return reduced(checkSigners(first.flatMap((one) => second.map((other) => merged(one, other)))), effort)
}

function enumerate(shape: PolicyShape, effort: Effort): readonly PrincipalSet[] {
  switch (shape.kind) {
    case 'signature': {
      // Many rules may name one large principal, so each is decoded once.
      const known: Principal[] = []
      const { rule, identities } = shape.envelope
      const principalAt = (index: number): Principal | undefined => {
        if (identities[index] !== undefined) known[index] ??= comparable(identities[index], effort)
        return known[index]
      }
      return enumerateRule(rule, principalAt, effort)
    }
    case 'implicit-meta':
      return outOf(
        shape.threshold,
        shape.parts.map((part) => enumerate(part, effort)),
        effort,
      )
    case 'reject':
      return []
  }
}

function enumerateRule(
  rule: SignaturePolicy | undefined,
  principalAt: (index: number) => Principal | undefined,
  effort: Effort,
): readonly PrincipalSet[] {
  if (rule?.nOutOf !== undefined)
    return outOf(
      rule.nOutOf.n,
      rule.nOutOf.rules.map((each) => enumerateRule(each, principalAt, effort)),
      effort,
    )
  const principal = rule?.signedBy === undefined ? undefined : principalAt(rule.signedBy)
  if (principal === undefined) throw failed('a rule of the policy names no identity')
  return [[principal]]
}

/** Returns the principal sets that satisfy `threshold` of the sub-policies. */
function outOf(threshold: number, deps: readonly (readonly PrincipalSet[])[], effort: Effort): readonly PrincipalSet[] {
  if (threshold <= 0) return [[]]
  // Keyed by the number of sub-policies satisfied so far. Counts that can no longer reach the threshold are dropped.
  let ways = new Map<number, readonly PrincipalSet[]>([[0, [[]]]])
  for (const [index, part] of deps.entries()) {
    const left = deps.length - index - 1
    const next = new Map<number, PrincipalSet[]>()
    const add = (count: number, size: number, sets: () => readonly PrincipalSet[]): void => {
      if (count > threshold || count + left < threshold || size === 0) return
      const found = next.get(count) ?? []
      checkCount(found.length + size)
      spend(effort, RULE_COST + (found.length + size) / SET_COST)
      next.set(count, found.concat(sets()))
    }
    for (const [count, sets] of ways) {
      add(count, sets.length, () => sets)
      add(count + 1, sets.length * part.length, () => {
        spend(effort, part.length * sizeOf(sets, SET_COST) + sets.length * sizeOf(part, 0))
        return sets.flatMap((one) => part.map((other) => [...one, ...other]))
      })
    }
    ways = next
  }
  return checkSigners(ways.get(threshold) ?? [])
}

/** Merges two sets. Two principals that one endorser can satisfy are counted once, as the stricter of the two. */
function merged(one: PrincipalSet, other: PrincipalSet): PrincipalSet {
  const result: Principal[] = [...one]
  const free = new Set(one.keys())
  // Match equal principals first, so that a member principal does not use up the match of a peer principal.
  const rest = other.filter((wanted) => !take(wanted, (held) => held.id === wanted.id))
  for (const wanted of rest) {
    if (take(wanted, (held) => implies(held, wanted)) || take(wanted, (held) => implies(wanted, held))) continue
    result.push(wanted)
  }
  return result

  function take(wanted: Principal, matches: (held: Principal) => boolean): boolean {
    for (const index of free) {
      const held = result[index]!
      if (!matches(held)) continue
      free.delete(index)
      if (!implies(held, wanted)) result[index] = wanted
      return true
    }
    return false
  }
}

/** Removes duplicates, and sets that require everything another set does and more. */
function reduced(sets: readonly PrincipalSet[], effort: Effort): readonly PrincipalSet[] {
  spend(effort, SORT_COST * sizeOf(sets, 1))
  const unique = new Map<string, PrincipalSet>()
  for (const set of sets) {
    const sorted = [...set].sort((a, b) => (a.id < b.id ? -1 : 1))
    unique.set(sorted.map(({ id }) => id).join(), sorted)
  }
  const all = [...unique.values()].sort((a, b) => a.length - b.length)
  if (all.length > MAX_COMPARED_SETS) return all
  const comparisons = sizeOf(all, 1) ** 2 / 4
  // Sets that are not minimal are still correct.
  if (comparisons > effort.left / 2) return all
  spend(effort, comparisons)
  return all.filter((set) => !all.some((other) => other !== set && other.length <= set.length && covers(set, other)))
}

/** Returns the number of principals in the sets, plus `each` for every set. */
function sizeOf(sets: readonly PrincipalSet[], each: number): number {
  return sets.reduce((sum, set) => sum + set.length + each, 0)
}

function covers(set: PrincipalSet, smaller: PrincipalSet): boolean {
  const free = [...set]
  return smaller.every((wanted) => {
    const at = free.findIndex((held) => implies(held, wanted))
    if (at >= 0) free.splice(at, 1)
    return at >= 0
  })
}

/** Returns whether every identity that satisfies `one` also satisfies `other`. */
function implies(one: Principal, other: Principal): boolean {
  return one.id === other.id || (one.mspId === other.mspId && other.isMember)
}

function comparable(principal: MSPPrincipal, effort: Effort): Principal {
  const { principalClassification: classification, principal: bytes } = principal
  spend(effort, classification === MSPPrincipalClassification.IDENTITY ? CERTIFICATE_COST : PRINCIPAL_COST)
  const of = (mspId: string): Principal => ({
    id: `${classification}:${sha256Hex(bytes)}`,
    principal,
    mspId: mspId.slice(0, MAX_COMPARED_CHARS),
    isMember: false,
  })
  switch (classification) {
    case MSPPrincipalClassification.ROLE: {
      const { mspIdentifier: mspId, role } = MSPRole.decode(bytes)
      if (mspId.length > MAX_COMPARED_CHARS) return of(mspId)
      return { id: `role:${role}:${mspId}`, principal, mspId, isMember: role === MSPRoleType.MEMBER }
    }
    case MSPPrincipalClassification.ORGANIZATION_UNIT:
      return of(OrganizationUnit.decode(bytes).mspIdentifier)
    case MSPPrincipalClassification.IDENTITY:
      return of(SerializedIdentity.decode(bytes).mspid)
    default:
      throw failed(`the policy has a principal of the unsupported type ${classification}`)
  }
}

function checkSigners(sets: readonly PrincipalSet[]): readonly PrincipalSet[] {
  if (sets.some((set) => set.length > MAX_SIGNERS)) throw failed(`the policy asks for more than ${MAX_SIGNERS} endorsers`)
  return sets
}

function checkCount(count: number): void {
  if (count > MAX_PRINCIPAL_SETS) throw failed(`the policies can be satisfied in more than ${MAX_PRINCIPAL_SETS} ways`)
}

function failed(reason: string): NodeError {
  return new NodeError('NODE_DISCOVERY_FAILED', reason)
}
