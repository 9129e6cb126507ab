import { Rng } from '@heddle/testkit/simulator'

export const OPERATION_NAMES = [
  'migrate',
  'interruptMigration',
  'abortMigration',
  'addPeer',
  'replaceConsenter',
  'addOrganization',
  'removeOrganization',
  'backUp',
  'restore',
  'loseDisk',
  'loseOrderers',
  'recover',
  'joinBySnapshot',
  'prune',
  'rebuild',
  'renew',
  'revoke',
  'upgrade',
  'stopNode',
  'restartAll',
] as const

export type OperationName = (typeof OPERATION_NAMES)[number]

export interface Step {
  readonly operation: OperationName
  /** Seeds the choices of the step, which therefore stay the same when other steps are removed. */
  readonly seed: number
  /** Whether a node loses power during the step. */
  readonly crash: boolean
  /** Whether the operator then follows `heddle status` until all is well. The last step is always followed by that. */
  readonly settle: boolean
}

/** What a seed determines. The nodes run on real disks and clocks, so their interleaving differs from run to run. */
export interface Plan {
  /** One orderer migrates between solo and Raft, and four between Raft and BFT. */
  readonly orderers: 1 | 4
  readonly ordering: 'solo' | 'raft' | 'bft'
  readonly steps: readonly Step[]
  readonly logLevel: 'silent' | 'warn'
}

/** Returns the choices of a step that decide which faults it can expose. */
export function variantOf({ seed }: Step) {
  return { isRecovered: seed % 2 === 0, arePeersDown: seed % 4 < 2, isAfterHandover: seed % 2 === 0 }
}

const STEPS = 6
export const PAIRS = OPERATION_NAMES.length ** 2
/** It has no factor in common with `PAIRS`, so consecutive seeds start with unrelated pairs, and any `PAIRS` of them with every pair. */
const PAIR_STRIDE = 147

export function planOf(seed: number): Plan {
  const rng = new Rng(`operator ${seed}`)
  const pair = (seed * PAIR_STRIDE) % PAIRS
  const first = [Math.floor(pair / OPERATION_NAMES.length), pair % OPERATION_NAMES.length].map((i) => OPERATION_NAMES[i]!)
  const operations = [...first, ...Array.from({ length: STEPS - first.length }, () => rng.pick(OPERATION_NAMES))]
  const [orderers, ordering] = rng.pick([
    [1, 'solo'],
    [1, 'raft'],
    [4, 'raft'],
    [4, 'raft'],
    [4, 'bft'],
  ] as const)
  const steps = operations.map((operation) => ({
    operation,
    seed: rng.int(0, 1e6),
    crash: rng.chance(0.3),
    settle: rng.chance(0.4),
  }))
  return { orderers, ordering, steps, logLevel: 'silent' }
}

/** Returns the plans with one step less, or with one crash less. */
export function simpler(plan: Plan): Plan[] {
  const { steps } = plan
  return [
    ...steps.map((_, i) => steps.toSpliced(i, 1)).toReversed(),
    ...steps.flatMap((step, i) => (step.crash ? [steps.with(i, { ...step, crash: false })] : [])),
  ].map((fewer) => ({ ...plan, steps: fewer }))
}
