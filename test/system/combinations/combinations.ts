import type { Combination } from './pairs.ts'

export const DIMENSIONS = {
  ordering: ['solo', 'raft', 'bft', 'kafka'],
  state: ['memory', 'level', 'couchdb', 'postgres'],
  runtime: ['inline', 'worker', 'sandbox', 'process', 'external'],
  dissemination: ['deliver', 'gossip'],
  identity: ['x509', 'long-signatures'],
} as const

export type Features = Combination<typeof DIMENSIONS>

const { ordering, state, runtime, dissemination, identity } = DIMENSIONS

/** Each ordering with each runtime, which is the minimum. The other dimensions rotate as in a Latin square. */
export const COMBINATIONS: readonly Features[] = ordering.flatMap((_, i) =>
  runtime.map((_, j) => ({
    ordering: ordering[i]!,
    state: state[(i + j) % state.length]!,
    runtime: runtime[j]!,
    dissemination: dissemination[(Math.floor(i / 2) + j) % dissemination.length]!,
    identity: identity[(i + Math.floor(j / 2)) % identity.length]!,
  })),
)

/** All 160 combinations of the first four dimensions. The signature scheme alternates, so that the run does not take twice as long. */
export const EVERY_COMBINATION: readonly Features[] = ordering
  .flatMap((ordering) =>
    state.flatMap((state) =>
      runtime.flatMap((runtime) => dissemination.map((dissemination) => ({ ordering, state, runtime, dissemination }))),
    ),
  )
  .map((features, i) => ({ ...features, identity: identity[Math.floor(i / 3) % identity.length]! }))
