import { Rng } from '@heddle/testkit/simulator'

/** They change the members, the chaincodes or the plugin, which one process with all keys can do by itself. */
const PROCESS_OPERATIONS = [
  'migrate',
  'interruptMigration',
  'abortMigration',
  'addPeer',
  'addOrganization',
  'removeOrganization',
  'joinBySnapshot',
  'renew',
  'revoke',
  'upgrade',
] as const

/** They need nodes with addresses, links and clocks of their own. */
const CONSORTIUM_OPERATIONS = ['partition', 'wrongClock', 'replaceFounders', 'dropList'] as const

const COMMON_OPERATIONS = [
  'replaceConsenter',
  'backUp',
  'restore',
  'loseDisk',
  'loseOrderers',
  'fork',
  'recover',
  'recoverSome',
  'cancelRecovery',
  'prune',
  'rebuild',
  'stopNode',
  'stopEndorsers',
  'restartAll',
] as const

export const OPERATION_NAMES = [...PROCESS_OPERATIONS, ...CONSORTIUM_OPERATIONS, ...COMMON_OPERATIONS] as const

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
  /** A single process, or a consortium whose genesis block is from Heddle or as configtxgen writes it. */
  readonly layout: 'process' | 'consortium' | 'configtxgen'
  /** One orderer migrates between solo and Raft, and four between Raft and BFT. */
  readonly orderers: 1 | 4
  readonly ordering: 'solo' | 'raft' | 'bft'
  readonly steps: readonly Step[]
  readonly logLevel: 'silent' | 'warn'
}

/** Returns the choices of a step that decide which faults it can expose. */
export function variantOf({ seed }: Step) {
  return { isRecovered: seed % 2 === 0, arePeersDown: seed % 4 < 2, isAfterHandover: seed % 2 === 0, isMajority: seed % 3 === 0 }
}

const STEPS = 6

function operationsOf(layout: Plan['layout']): readonly OperationName[] {
  return [...COMMON_OPERATIONS, ...(layout === 'process' ? PROCESS_OPERATIONS : CONSORTIUM_OPERATIONS)]
}

function layoutsFor(operations: readonly OperationName[]): Plan['layout'][] {
  const layouts = ['process', 'consortium', 'configtxgen'] as const
  return layouts.filter((layout) => operations.every((operation) => operationsOf(layout).includes(operation)))
}

/** The ordered pairs of operations that one layout has. */
export const PAIRS = OPERATION_NAMES.flatMap((a) => OPERATION_NAMES.map((b) => [a, b])).filter(
  (pair) => layoutsFor(pair).length > 0,
)
/** It has no factor in common with the number of pairs, so consecutive seeds start with unrelated pairs, and in the end with every pair. */
const PAIR_STRIDE = 147

export function planOf(seed: number): Plan {
  const rng = new Rng(`operator ${seed}`)
  const first = PAIRS[(seed * PAIR_STRIDE) % PAIRS.length]!
  const layout = rng.pick(layoutsFor(first))
  // Few plans have a consortium, so they draw its own operations more often.
  const choices = [...operationsOf(layout), ...(layout === 'process' ? [] : CONSORTIUM_OPERATIONS)]
  const operations = [...first, ...Array.from({ length: STEPS - first.length }, () => rng.pick(choices))]
  const [orderers, ordering] = rng.pick([
    // In a config from Fabric, only the consenters say where the orderers are.
    [1, layout === 'configtxgen' ? 'raft' : 'solo'],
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
  return { layout, orderers, ordering, steps, logLevel: 'silent' }
}

/** Returns the plans with one step less, or with one crash less. */
export function simpler(plan: Plan): Plan[] {
  const { steps } = plan
  return [
    ...steps.map((_, i) => steps.toSpliced(i, 1)).toReversed(),
    ...steps.flatMap((step, i) => (step.crash ? [steps.with(i, { ...step, crash: false })] : [])),
  ].map((fewer) => ({ ...plan, steps: fewer }))
}
