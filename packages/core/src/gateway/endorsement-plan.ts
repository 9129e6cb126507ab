import type { Identity } from '@heddle/api'
import { chooseSigners } from '../channel/policy/choose-signers.ts'
import type { Policy } from '../channel/policy/policy.ts'
import type { EndorserEndpoint } from '../node/directory.ts'
import { MAX_PLAN_ATTEMPTS, MAX_UNLIKELY_PLAN_ATTEMPTS } from './limits.ts'

/** A peer that may endorse, with its identity as validated under the channel config. */
export interface Candidate {
  readonly endpoint: EndorserEndpoint
  readonly identity: Identity
}

/**
 * Returns the smallest set of candidates that satisfies all policies. Earlier
 * candidates are preferred. If there are too many sets to try, it returns a set from which no peer can be removed.
 *
 * An extra endorser can make a policy fail. `AND(OR('C.peer', AND('A.peer', 'B.peer')), 'A.peer')` holds for A and C,
 * but fails if B is added, because the inner gate then consumes A's signature. So even if all candidates together fail,
 * a subset may succeed.
 *
 * @returns undefined if no satisfying set was found
 */
export function planEndorsers<T extends Pick<Candidate, 'identity'>>(
  policies: readonly Pick<Policy, 'evaluate'>[],
  candidates: readonly T[],
): readonly T[] | undefined {
  const satisfies = (set: readonly T[]): boolean => {
    const identities = set.map(({ identity }) => identity)
    return policies.every((policy) => policy.evaluate(identities))
  }
  if (satisfies([])) return []
  const isEnough = satisfies(candidates)
  const most = isEnough ? MAX_PLAN_ATTEMPTS : MAX_UNLIKELY_PLAN_ATTEMPTS
  let tries = 0
  for (let size = 1; size < candidates.length; size++) {
    for (const set of combinations(candidates, size)) {
      if (++tries > most) return isEnough ? reduced(policies, candidates) : undefined
      if (satisfies(set)) return set
    }
  }
  return isEnough ? candidates : undefined
}

function reduced<T extends Pick<Candidate, 'identity'>>(
  policies: readonly Pick<Policy, 'evaluate'>[],
  candidates: readonly T[],
): readonly T[] {
  const all = {
    evaluate: (identities: readonly Identity[]) => policies.every((policy) => policy.evaluate(identities)),
  }
  const chosen = new Set(
    chooseSigners(
      all,
      candidates.map(({ identity }) => identity),
    ),
  )
  return candidates.filter(({ identity }) => chosen.has(identity))
}

/** Yields the subsets of one size, those with earlier items first. */
function* combinations<T>(items: readonly T[], size: number): Generator<readonly T[]> {
  const indices = Array.from({ length: size }, (_, i) => i)
  for (;;) {
    yield indices.map((index) => items[index]!)
    let position = size - 1
    while (position >= 0 && indices[position] === items.length - size + position) position--
    if (position < 0) return
    indices[position]!++
    for (let next = position + 1; next < size; next++) indices[next] = indices[next - 1]! + 1
  }
}
