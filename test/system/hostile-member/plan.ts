import { Rng } from '@heddle/testkit/simulator'
import type { Attack } from './attacker.ts'
import { CONFIG_ATTACKS } from './config-attacks.ts'
import { MESSAGE_ATTACKS } from './message-attacks.ts'
import { REQUEST_ATTACKS } from './request-attacks.ts'
import { SESSION_ATTACKS } from './session-attacks.ts'

export const ATTACKS = { ...CONFIG_ATTACKS, ...MESSAGE_ATTACKS, ...REQUEST_ATTACKS, ...SESSION_ATTACKS } satisfies Record<
  string,
  Attack
>
export const ORDERINGS = ['solo', 'raft', 'kafka', 'bft'] as const

/** The first seeds share out all attacks, so that a short run misses none. Later seeds draw theirs at random. */
export const SEEDS_FOR_ALL_ATTACKS = ORDERINGS.length

/** What a seed determines. The nodes run on real sockets and clocks, so their interleaving differs from run to run. */
export interface Plan {
  readonly seed: number
  readonly ordering: (typeof ORDERINGS)[number]
  readonly dissemination: 'deliver' | 'gossip'
  readonly attacks: readonly (keyof typeof ATTACKS)[]
  /** Whether the honest members restart after the attacks, and so read the attacked config from their ledgers. */
  readonly restart: boolean
  readonly logLevel: 'silent' | 'warn'
}

export function planOf(seed: number): Plan {
  const rng = new Rng(`hostile-member ${seed}`)
  const all = Object.keys(ATTACKS) as Plan['attacks']
  const chosen =
    seed < SEEDS_FOR_ALL_ATTACKS
      ? all.filter((_, i) => i % SEEDS_FOR_ALL_ATTACKS === seed)
      : rng.shuffle([...all]).slice(0, rng.int(5, 8))
  // Chance would give none of the first seeds gossip or a restart.
  const hasBoth = seed === 1
  return {
    seed,
    ordering: ORDERINGS[seed % ORDERINGS.length]!,
    dissemination: rng.chance(0.3) || hasBoth ? 'gossip' : 'deliver',
    attacks: rng.shuffle(chosen),
    restart: rng.chance(0.3) || hasBoth,
    logLevel: 'silent',
  }
}
