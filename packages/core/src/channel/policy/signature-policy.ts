import type { Identity } from '@heddle/api'
import type { Membership } from '@heddle/api/identity'
import { PolicyError } from '@heddle/api/internal/channel/errors'
import { MAX_POLICY_CHECKS } from '@heddle/api/internal/model/protocol-limits'
import type { MSPPrincipal } from '@heddle/api/model'
import { SignaturePolicyEnvelope } from '@heddle/api/model'
import { DistinctPolicy, type Policy, type PolicyShape } from './policy.ts'
import { PolicyProgram, SIGNED_BY } from './policy-program.ts'

/** The identities that rules have consumed so far. A failed gate releases the ones that it consumed. */
interface Consumption {
  /** The cached principal matches of each identity. */
  readonly verdicts: readonly Uint8Array[]
  readonly used: Uint8Array
  /** Indices in the order in which they were consumed. */
  readonly trail: number[]
}

/** A policy caches matches of up to this many times its own size, which is about 400 identities for a policy of roles. */
const MAX_VERDICTS_PER_BYTE = 16
/** A smaller principal is decoded again for each rule, because keeping millions of them costs more in garbage collection. */
const MIN_KEPT_PRINCIPAL_BYTES = 64

class CompiledSignaturePolicy extends DistinctPolicy {
  private readonly program: PolicyProgram
  private readonly principals = new Map<number, MSPPrincipal>()
  /** Whether an identity satisfies each of the principals: 0 unknown, 1 yes, 2 no. */
  private verdicts = new WeakMap<Identity, Uint8Array>()
  private verdictCount = 0
  private measured: { readonly limit: string | undefined } | undefined

  constructor(
    private readonly bytes: Uint8Array,
    private readonly membership: Membership,
    private knownShape?: PolicyShape,
  ) {
    super()
    this.program = new PolicyProgram(bytes)
  }

  get shape(): PolicyShape {
    this.knownShape ??= { kind: 'signature', envelope: SignaturePolicyEnvelope.decode(this.bytes) }
    return this.knownShape
  }

  satisfied(all: readonly Identity[]): boolean {
    const maxIdentities = Math.floor(MAX_POLICY_CHECKS / this.program.ends.length)
    const identities = all.length <= maxIdentities ? all : all.slice(0, maxIdentities)
    const verdicts = identities.map((identity) => this.verdictsOf(identity))
    return this.holds(0, identities, { verdicts, used: new Uint8Array(identities.length), trail: [] })
  }

  reachedLimit(identities: number): string | undefined {
    if (this.program.ends.length * identities > MAX_POLICY_CHECKS) return 'MAX_POLICY_CHECKS'
    this.measured ??= { limit: this.program.principalLimit() }
    return this.measured.limit
  }

  /**
   * An inner gate evaluates every rule, even after the threshold is met, because a satisfied rule consumes identities that enclosing gates then
   * cannot use. Fabric does the same (common/cauthdsl); stopping early would change which transactions are valid.
   */
  private holds(rule: number, identities: readonly Identity[], consumption: Consumption): boolean {
    const { ends, operands } = this.program
    if (ends[rule] === SIGNED_BY) return this.consume(operands[rule]!, identities, consumption)
    const { used, trail } = consumption
    let satisfied = 0
    for (let child = rule + 1; child < ends[rule]!; child = ends[child] === SIGNED_BY ? child + 1 : ends[child]!) {
      if (rule === 0 && satisfied >= operands[0]!) break
      const mark = trail.length
      if (this.holds(child, identities, consumption)) satisfied++
      else while (trail.length > mark) used[trail.pop()!] = 0
    }
    return satisfied >= operands[rule]!
  }

  /** Consumes the first unused identity that satisfies a principal, and returns whether there is one. */
  private consume(index: number, identities: readonly Identity[], { verdicts, used, trail }: Consumption): boolean {
    let principal: MSPPrincipal | undefined
    for (let i = 0; i < identities.length; i++) {
      if (used[i] === 1) continue
      if (verdicts[i]![index] === 0) {
        principal ??= this.principals.get(index) ?? this.program.principal(index)
        if (principal.principal.length >= MIN_KEPT_PRINCIPAL_BYTES) this.principals.set(index, principal)
        verdicts[i]![index] = this.membership.satisfies(identities[i]!, principal) ? 1 : 2
      }
      if (verdicts[i]![index] === 2) continue
      used[i] = 1
      trail.push(i)
      return true
    }
    return false
  }

  private verdictsOf(identity: Identity): Uint8Array {
    const known = this.verdicts.get(identity)
    if (known !== undefined) return known
    const fresh = new Uint8Array(this.program.principals.length)
    this.verdictCount += fresh.length
    if (this.verdictCount > MAX_VERDICTS_PER_BYTE * this.bytes.length) {
      this.verdicts = new WeakMap()
      this.verdictCount = fresh.length
    }
    this.verdicts.set(identity, fresh)
    return fresh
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
  return new CompiledSignaturePolicy(SignaturePolicyEnvelope.encode(envelope), membership, { kind: 'signature', envelope })
}

/** Like {@link compileSignaturePolicy}, for a serialized policy. It keeps a copy of the bytes. */
export function compileSerializedPolicy(bytes: Uint8Array, membership: Membership): Policy {
  return new CompiledSignaturePolicy(new Uint8Array(bytes), membership)
}

/** Decodes a signature policy. Throws PolicyError POLICY_MALFORMED. */
export function decodeSignaturePolicy(bytes: Uint8Array): SignaturePolicyEnvelope {
  try {
    return SignaturePolicyEnvelope.decode(bytes)
  } catch (cause) {
    throw new PolicyError('POLICY_MALFORMED', 'the bytes are not a signature policy', {}, { cause })
  }
}
