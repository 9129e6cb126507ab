import type { SignaturePolicy } from '@heddle/api/model'
import type { PolicyShape } from '@heddle/core/internal/channel/policy/policy'

/** Returns how many signatures a policy needs at least, if no signer counts twice; Infinity if it cannot be satisfied. */
export function fewestSignatures(shape: PolicyShape): number {
  if (shape.kind === 'reject') return Number.POSITIVE_INFINITY
  return shape.kind === 'signature' ? ofRule(shape.envelope.rule) : cheapest(shape.threshold, shape.parts.map(fewestSignatures))
}

function ofRule(rule: SignaturePolicy | undefined): number {
  return rule?.nOutOf === undefined ? 1 : cheapest(rule.nOutOf.n, rule.nOutOf.rules.map(ofRule))
}

function cheapest(count: number, costs: readonly number[]): number {
  if (count > costs.length) return Number.POSITIVE_INFINITY
  return costs
    .toSorted((a, b) => a - b)
    .slice(0, Math.max(0, count))
    .reduce((sum, cost) => sum + cost, 0)
}
