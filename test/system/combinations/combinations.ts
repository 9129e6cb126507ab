import type { Combination } from './pairs.ts'

export const DIMENSIONS = {
  ordering: ['solo', 'raft', 'bft', 'kafka'],
  state: ['memory', 'level', 'couchdb', 'postgres'],
  runtime: ['inline', 'worker', 'sandbox', 'process', 'external'],
  dissemination: ['deliver', 'gossip'],
} as const

export type Features = Combination<typeof DIMENSIONS>

const { ordering, state, runtime, dissemination } = DIMENSIONS

/** Each ordering with each runtime, which is the minimum. The other dimensions rotate as in a Latin square. */
export const COMBINATIONS: readonly Features[] = ordering.flatMap((_, i) =>
  runtime.map((_, j) => ({
    ordering: ordering[i]!,
    state: state[(i + j) % state.length]!,
    runtime: runtime[j]!,
    dissemination: dissemination[(Math.floor(i / 2) + j) % dissemination.length]!,
  })),
)

/** All 160 combinations. */
export const EVERY_COMBINATION: readonly Features[] = ordering.flatMap((ordering) =>
  state.flatMap((state) =>
    runtime.flatMap((runtime) => dissemination.map((dissemination) => ({ ordering, state, runtime, dissemination }))),
  ),
)
