import type { Identity } from '@heddle/api'
import type { Membership } from '@heddle/api/identity'
import { clipped, type RuleView } from '@heddle/api/internal/channel/policy-failure'
import type { SignaturePolicy, SignaturePolicyEnvelope } from '@heddle/api/model'
import type { PolicyShape } from './policy.ts'
import { describePrincipal } from './policy-text.ts'

/** Maximum number of nodes that are shown for a policy. */
const MAX_RULE_NODES = 500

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
