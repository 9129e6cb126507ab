import type { Identity } from '@heddle/api'
import type { Membership } from '@heddle/api/identity'
import type { SignaturePolicy, SignaturePolicyEnvelope } from '@heddle/api/model'
import type { PolicyShape } from './policy.ts'
import { describePrincipal } from './policy-text.ts'

/** A node of a policy: a principal such as `Org1MSP.peer`, or a gate that needs `required` of its `rules`. */
export interface RuleView {
  readonly label: string
  readonly satisfied: boolean
  /** Set if this is not a principal, but a policy that is missing or malformed. `label` then has the reason. */
  readonly isUnusable?: true
  readonly required?: number
  readonly rules?: readonly RuleView[]
}

/** Maximum number of nodes that are shown for a policy. */
const MAX_RULE_NODES = 500
const MAX_TEXT_CHARS = 2048

/** Marks which rules of a policy are satisfied. Like the real evaluation, it gives each principal the first signer that is still unused. */
export class RuleMarker {
  private readonly signers: readonly Identity[]
  private readonly membership: Membership
  private used: readonly Identity[] = []
  private nodes = 0

  constructor(signers: readonly Identity[], membership: Membership) {
    this.signers = signers
    this.membership = membership
  }

  ofShape(shape: PolicyShape): RuleView {
    if (shape.kind === 'reject') return { label: clipped(shape.reason), satisfied: false, isUnusable: true }
    if (shape.kind === 'implicit-meta')
      return this.gate(`${shape.rule} ${shape.subPolicy}`, shape.threshold, shape.parts, (part) => this.ofShape(part))
    // The signature policies of several organizations do not compete for signers.
    this.used = []
    return this.ofRule(shape.envelope.rule, shape.envelope)
  }

  private ofRule(rule: SignaturePolicy | undefined, envelope: SignaturePolicyEnvelope): RuleView {
    const { used } = this
    if (rule?.nOutOf !== undefined) {
      const { n, rules } = rule.nOutOf
      const label = n === rules.length ? 'AND' : n === 1 ? 'OR' : 'OutOf'
      const gate = this.gate(label, n, rules, (each) => this.ofRule(each, envelope))
      if (!gate.satisfied) this.used = used
      // A gate around a single rule says nothing.
      return n === 1 && rules.length === 1 ? (gate.rules?.[0] ?? gate) : gate
    }
    const principal = envelope.identities[rule?.signedBy ?? -1]!
    const signer = this.signers.find((each) => !used.includes(each) && this.membership.satisfies(each, principal))
    if (signer !== undefined) this.used = [...used, signer]
    return { label: clipped(describePrincipal(principal)), satisfied: signer !== undefined }
  }

  private gate<T>(label: string, required: number, parts: readonly T[], mark: (part: T) => RuleView): RuleView {
    const rules = parts.map(mark)
    const satisfied = rules.filter((each) => each.satisfied).length >= required
    this.nodes += rules.length
    return this.nodes > MAX_RULE_NODES ? { label, satisfied, required } : { label, satisfied, required, rules }
  }
}

/** Returns a clause about an unsatisfied endorsement policy, such as `it lacks endorsements from A.peer and 1 of (B.peer, C.peer)`. */
export function describeLack(rule: RuleView): string {
  return clipped(rule.isUnusable ? rule.label : `it lacks endorsements from ${shortfall(rule)}`)
}

/** Describes what an unsatisfied rule lacks. */
export function shortfall({ label, required, rules }: RuleView): string {
  if (required === undefined) return label
  if (rules === undefined) return `${required} of too many parts to list`
  const open = rules.filter(({ satisfied }) => !satisfied).map(shortfall)
  const count = required - (rules.length - open.length)
  return count === open.length ? open.join(' and ') : `${count} of (${open.join(', ')})`
}

function clipped(text: string): string {
  return text.length > MAX_TEXT_CHARS ? `${text.slice(0, MAX_TEXT_CHARS)}…` : text
}
