import type { Identity } from '@heddle/api'
import type { Policy } from './policy.ts'

/**
 * Returns a small subset of the candidates that satisfies a policy, by dropping unnecessary ones from last to first.
 * Put the preferred candidates first. Returns undefined if all of them, in this order, do not satisfy the policy.
 */
export function chooseSigners<T extends Identity>(
  policy: Pick<Policy, 'evaluate'>,
  candidates: readonly T[],
): readonly T[] | undefined {
  if (!policy.evaluate(candidates)) return undefined
  let chosen = candidates
  for (let i = candidates.length - 1; i >= 0; i--) {
    const fewer = chosen.filter((_, at) => at !== i)
    if (policy.evaluate(fewer)) chosen = fewer
  }
  return chosen
}
