import type { Identity } from '@heddle/api'
import type { Membership } from '@heddle/api/identity'
import { PolicyError } from '@heddle/api/internal/channel/errors'
import { MAX_POLICY_CHECKS, MAX_POLICY_PRINCIPALS, MAX_POLICY_RULES } from '@heddle/api/internal/model/protocol-limits'
import type { MSPPrincipal } from '@heddle/api/model'
import { type SignaturePolicy, SignaturePolicyEnvelope } from '@heddle/api/model'
import { DistinctPolicy, type Policy, type PolicyShape } from './policy.ts'

/** The identities that rules have consumed so far. A failed gate releases the ones that it consumed. */
interface Consumption {
  /** The cached principal matches of each identity. */
  readonly verdicts: readonly Uint8Array[]
  readonly used: Uint8Array
  /** Indices in the order in which they were consumed. */
  readonly trail: number[]
}

interface Node {
  satisfied(identities: readonly Identity[], consumption: Consumption): boolean
}

/** Caches whether an identity satisfies each of the policy's principals: 0 unknown, 1 yes, 2 no. */
class Principals {
  private readonly list: readonly MSPPrincipal[]
  private readonly membership: Membership
  private readonly verdicts = new WeakMap<Identity, Uint8Array>()

  constructor(list: readonly MSPPrincipal[], membership: Membership) {
    this.list = list
    this.membership = membership
  }

  get count(): number {
    return this.list.length
  }

  /** @param known the identity's cached matches */
  matches(index: number, identity: Identity, known: Uint8Array): boolean {
    if (known[index] === 0) known[index] = this.membership.satisfies(identity, this.list[index]!) ? 1 : 2
    return known[index] === 1
  }

  verdictsOf(identity: Identity): Uint8Array {
    const known = this.verdicts.get(identity)
    if (known !== undefined) return known
    const fresh = new Uint8Array(this.list.length)
    this.verdicts.set(identity, fresh)
    return fresh
  }
}

class SignedBy implements Node {
  private readonly principals: Principals
  private readonly index: number

  constructor(principals: Principals, index: number) {
    this.principals = principals
    this.index = index
  }

  satisfied(identities: readonly Identity[], { verdicts, used, trail }: Consumption): boolean {
    for (let i = 0; i < identities.length; i++) {
      if (used[i] === 1 || !this.principals.matches(this.index, identities[i]!, verdicts[i]!)) continue
      used[i] = 1
      trail.push(i)
      return true
    }
    return false
  }
}

/**
 * Evaluates every rule, even after the threshold is met, because a satisfied rule consumes identities that enclosing gates then
 * cannot use. Fabric does the same (common/cauthdsl); stopping early would change which transactions are valid.
 */
class OutOf implements Node {
  private readonly threshold: number
  private readonly rules: readonly Node[]

  constructor(threshold: number, rules: readonly Node[]) {
    this.threshold = threshold
    this.rules = rules
  }

  satisfied(identities: readonly Identity[], consumption: Consumption): boolean {
    const { used, trail } = consumption
    let satisfied = 0
    for (const rule of this.rules) {
      const mark = trail.length
      if (rule.satisfied(identities, consumption)) satisfied++
      else while (trail.length > mark) used[trail.pop()!] = 0
    }
    return satisfied >= this.threshold
  }
}

function compile(rule: SignaturePolicy | undefined, principals: Principals, count: { rules: number }): Node {
  if (++count.rules > MAX_POLICY_RULES) throw tooComplex(`rules, at most ${MAX_POLICY_RULES}`)
  if (rule?.nOutOf !== undefined) {
    return new OutOf(
      rule.nOutOf.n,
      rule.nOutOf.rules.map((each) => compile(each, principals, count)),
    )
  }
  const index = rule?.signedBy
  if (index === undefined) throw new PolicyError('POLICY_MALFORMED', 'a rule of the policy is empty')
  if (index < 0 || index >= principals.count) {
    throw new PolicyError('POLICY_MALFORMED', `the policy refers to identity ${index} and lists ${principals.count}`, { index })
  }
  return new SignedBy(principals, index)
}

function tooComplex(what: string): PolicyError {
  return new PolicyError('POLICY_TOO_COMPLEX', `a signature policy has too many ${what}`)
}

class CompiledSignaturePolicy extends DistinctPolicy {
  readonly shape: PolicyShape
  private readonly principals: Principals
  private readonly root: Node
  private readonly maxIdentities: number

  constructor(envelope: SignaturePolicyEnvelope, membership: Membership) {
    super()
    this.shape = { kind: 'signature', envelope }
    if (envelope.identities.length > MAX_POLICY_PRINCIPALS) throw tooComplex(`identities, at most ${MAX_POLICY_PRINCIPALS}`)
    this.principals = new Principals(envelope.identities, membership)
    const count = { rules: 0 }
    this.root = compile(envelope.rule, this.principals, count)
    this.maxIdentities = Math.floor(MAX_POLICY_CHECKS / count.rules)
  }

  satisfied(all: readonly Identity[]): boolean {
    const identities = all.length <= this.maxIdentities ? all : all.slice(0, this.maxIdentities)
    const verdicts = identities.map((identity) => this.principals.verdictsOf(identity))
    return this.root.satisfied(identities, { verdicts, used: new Uint8Array(identities.length), trail: [] })
  }
}

/**
 * Compiles a signature policy for the members of a channel.
 *
 * Evaluation matches Fabric: rules run in order, and each principal consumes the first unused identity that satisfies
 * it. It is greedy, so `AND('Org1MSP.member', 'Org1MSP.admin')` fails if given an admin first and a member second.
 *
 * @throws PolicyError POLICY_MALFORMED, POLICY_TOO_COMPLEX
 */
export function compileSignaturePolicy(envelope: SignaturePolicyEnvelope, membership: Membership): Policy {
  return compileDistinctSignaturePolicy(envelope, membership)
}

/** Like {@link compileSignaturePolicy}, for use as a sub-policy. */
export function compileDistinctSignaturePolicy(envelope: SignaturePolicyEnvelope, membership: Membership): DistinctPolicy {
  return new CompiledSignaturePolicy(envelope, membership)
}

/** Decodes a signature policy. Throws PolicyError POLICY_MALFORMED. */
export function decodeSignaturePolicy(bytes: Uint8Array): SignaturePolicyEnvelope {
  try {
    return SignaturePolicyEnvelope.decode(bytes)
  } catch (cause) {
    throw new PolicyError('POLICY_MALFORMED', 'the bytes are not a signature policy', {}, { cause })
  }
}
