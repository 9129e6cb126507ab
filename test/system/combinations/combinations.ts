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

/** One combination for each runtime, which is the longest dimension. The other dimensions rotate, so that every choice occurs. */
export const COMBINATIONS: readonly Features[] = runtime.map((runtime, i) => ({
  ordering: ordering[i % ordering.length]!,
  state: state[i % state.length]!,
  runtime,
  dissemination: dissemination[i % dissemination.length]!,
  identity: identity[Math.floor(i / 2) % identity.length]!,
}))

/** All 160 combinations of the first four dimensions. The signature scheme alternates, so that the run does not take twice as long. */
export const EVERY_COMBINATION: readonly Features[] = ordering
  .flatMap((ordering) =>
    state.flatMap((state) =>
      runtime.flatMap((runtime) => dissemination.map((dissemination) => ({ ordering, state, runtime, dissemination }))),
    ),
  )
  .map((features, i) => ({ ...features, identity: identity[Math.floor(i / 3) % identity.length]! }))
