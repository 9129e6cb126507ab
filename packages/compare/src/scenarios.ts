import { MEASURED_FAULTS, type MeasuredFault } from '@heddle/testkit/simulator'
import { CompareError } from './errors.ts'

/** The conditions under which every plugin runs. Times are in virtual milliseconds. */
export interface Conditions {
  /** Transactions per second. */
  readonly load: number
  /** The size of a transaction's content, in bytes. */
  readonly size: number
  /** How long the clients send. */
  readonly duration: number
  /**
   * The one-way latency between any two nodes, or a matrix: for each region, its latencies to all regions, in the order of the keys. The
   * nodes are placed in the regions in turn.
   */
  readonly latency: number | Readonly<Record<string, readonly number[]>>
  /** What each node can send, in megabits per second. */
  readonly bandwidth: number
  /** The mean duration of a disk sync. */
  readonly syncTime: number
  /** A factor on the CPU time that the model charges: 2 for cores of half the speed, and 0 for none. */
  readonly cpu: number
  /** They strike after a fifth of the duration, and last until the end. */
  readonly faults: readonly MeasuredFault[]
}

/** Conditions with a name. */
export interface Scenario extends Conditions {
  readonly name: string
}

const DATA_CENTER: Conditions = {
  load: 100,
  size: 3_000,
  duration: 4_000,
  latency: 0.25,
  bandwidth: 1_000,
  syncTime: 1,
  cpu: 1,
  faults: [],
}

/** Half of the usual round trips between cloud regions in Virginia, Frankfurt and Tokyo. */
const CONTINENTS = { america: [0.25, 45, 75], europe: [45, 0.25, 115], asia: [75, 115, 0.25] }

/** The named scenarios. */
export const SCENARIOS = {
  'data-center': DATA_CENTER,
  'three-continents': { ...DATA_CENTER, latency: CONTINENTS },
  'crashed-leader': { ...DATA_CENTER, faults: ['crashed-leader'] },
  partition: { ...DATA_CENTER, faults: ['partition'] },
  'slow-node': { ...DATA_CENTER, faults: ['slow-leader'] },
  'malicious-leader': { ...DATA_CENTER, faults: ['malicious-leader'] },
} as const satisfies Record<string, Conditions>

/** The name of a scenario, or changes to that of the data center under a new name. */
export type ScenarioChoice = keyof typeof SCENARIOS | (Partial<Conditions> & Pick<Scenario, 'name'>)

/** A transaction needs some content, and must fit in a block. */
const RANGES = {
  load: [1, 100_000],
  size: [32, 1_000_000],
  duration: [100, 3_600_000],
  bandwidth: [0.001, 1_000_000],
  syncTime: [0, 60_000],
  cpu: [0, 1_000],
} as const
const MAX_LATENCY_MS = 60_000
/** The most transactions of a burst, and their bytes. They keep it to a few seconds of real time, and still fill six blocks. */
const BURST_TRANSACTIONS = 3_000
const BURST_BYTES = 32_000_000

/**
 * Returns complete scenarios, with `changes` applied to each.
 *
 * @throws CompareError COMPARE_BAD_OPTIONS
 */
export function resolveScenarios(choices: readonly ScenarioChoice[], changes: Partial<Conditions>): Scenario[] {
  const scenarios = choices.map((choice): Scenario => {
    if (typeof choice !== 'string') return { ...DATA_CENTER, ...changes, ...choice }
    if (!Object.hasOwn(SCENARIOS, choice))
      throw badOptions(`there is no scenario '${choice}'; choose from ${Object.keys(SCENARIOS).join(', ')}`)
    return { name: choice, ...SCENARIOS[choice], ...changes }
  })
  for (const scenario of scenarios) check(scenario)
  return scenarios
}

/** Returns the number of transactions in the burst of a scenario. It does not depend on the plugin or on the links. */
export function burstOf({ size }: Pick<Conditions, 'size'>): number {
  return Math.min(BURST_TRANSACTIONS, Math.floor(BURST_BYTES / size))
}

/** Returns the latencies of a scenario from each region to each. */
export function matrixOf({ latency }: Pick<Conditions, 'latency'>): readonly (readonly number[])[] {
  return typeof latency === 'number' ? [[latency]] : Object.values(latency ?? {})
}

/** @throws CompareError COMPARE_BAD_OPTIONS unless `value` is a number from `min` to `max` */
export function checkRange(name: string, value: unknown, [min, max]: readonly [number, number]): void {
  if (!(typeof value === 'number' && value >= min && value <= max))
    throw badOptions(`${name} must be a number from ${min} to ${max}, not ${String(value)}`)
}

export function badOptions(message: string): CompareError {
  return new CompareError('COMPARE_BAD_OPTIONS', message)
}

function check(scenario: Scenario): void {
  const unknown = Object.keys(scenario).find((key) => key !== 'name' && !(key in DATA_CENTER))
  if (unknown !== undefined)
    throw badOptions(`'${unknown}' is not an option; the conditions are ${Object.keys(DATA_CENTER).join(', ')}`)
  for (const [name, range] of Object.entries(RANGES)) checkRange(name, scenario[name as keyof typeof RANGES], range)
  const rows = matrixOf(scenario)
  if (rows.length === 0 || !rows.every((row) => Array.isArray(row) && row.length === rows.length))
    throw badOptions('a latency matrix gives each region its latencies to all regions, as in {"eu":[1,40],"us":[40,1]}')
  for (const latency of rows.flat()) checkRange('a latency', latency, [0, MAX_LATENCY_MS])
  const fault = [scenario.faults].flat().find((each) => !MEASURED_FAULTS.includes(each))
  if (fault !== undefined || !Array.isArray(scenario.faults))
    throw badOptions(`faults must be a list of ${MEASURED_FAULTS.join(', ')}, not ${JSON.stringify(scenario.faults)}`)
}
