import { availableParallelism } from 'node:os'
import { MAX_TIMER_MS, messageOf } from '@heddle/api/utilities'
import { resolveModule } from '@heddle/sdk/host'
import { modelNotes } from './report/model.ts'
import type { Comparison, Result } from './results.ts'
import { PluginThread } from './run/plugin-thread.ts'
import { DEFAULT_NODES, ScenarioRunner, skipped } from './run/scenario-runner.ts'
import {
  badOptions,
  type Conditions,
  checkRange,
  resolveScenarios,
  SCENARIOS,
  type Scenario,
  type ScenarioChoice,
} from './scenarios.ts'

/** An ordering plugin with its options. */
export interface Contender {
  /** A short name such as `raft`, a package, a path or a URL. Its default export is an ordering plugin or a subject of the simulator. */
  readonly use: string
  readonly options?: Readonly<Record<string, unknown>>
  /** Its name in the results. Default: `use`, followed by the options. */
  readonly label?: string
}

/** What to compare. Any of the conditions replaces that of every named scenario. */
export interface CompareOptions extends Partial<Conditions> {
  /** Default: solo, raft, kafka and bft. */
  readonly plugins?: readonly (string | Contender)[]
  /** Default: all named scenarios; or, if `latency` or `faults` is given, one that is called `custom`. */
  readonly scenarios?: readonly ScenarioChoice[]
  /**
   * The number of orderers. Further numbers show how the work grows with it. A plugin that does not support one is listed with that reason.
   * Default: 4, 7 and 10, where each plugin takes the nearest number that it supports.
   */
  readonly nodes?: number | readonly number[]
  /** The same seed gives the same figures. Default: 1. */
  readonly seed?: number
  /** How many seeds each scenario runs with, counting up from `seed`. They show how much of a figure is chance. Default: 3. */
  readonly seeds?: number
  /** How many plugins run at a time. Default: one for each core. */
  readonly jobs?: number
  /** The real milliseconds without progress after which a plugin counts as hung. Default: 30,000. */
  readonly timeout?: number
  /** The location from which paths and package names are resolved: pass `import.meta.url`. Default: the working directory. */
  readonly base?: string
  /** Called with each result as soon as it is complete, and with the number of all results. */
  readonly onResult?: (result: Result, total: number) => void
}

const DEFAULT_PLUGINS = ['solo', 'raft', 'kafka', 'bft']
const MAX_NODES = 100
/** Every simulated disk keeps the transactions in memory, most of them twice. */
const MAX_STORED_BYTES = 1e9

/**
 * Runs ordering plugins through the same scenarios in virtual time. Each plugin runs in a thread of its own, so one that cannot be loaded,
 * throws or hangs fails only its own results.
 *
 * @throws CompareError COMPARE_BAD_OPTIONS
 *
 * @example
 * const comparison = await compare({ plugins: ['raft', './mine.ts'], nodes: 5, latency: 40 })
 * console.log(formatTables(comparison))
 */
export async function compare(options: CompareOptions = {}): Promise<Comparison> {
  const { plugins = DEFAULT_PLUGINS, scenarios: choices, nodes, seed = 1, jobs = availableParallelism(), ...rest } = options
  const { seeds = 3, timeout = 30_000, base, onResult, ...changes } = rest
  const isCustom = (changes.latency ?? changes.faults) !== undefined
  const scenarios = resolveScenarios(choices ?? (isCustom ? [{ name: 'custom' }] : (Object.keys(SCENARIOS) as [])), changes)
  const contenders = plugins.map((each) => labeled(typeof each === 'string' ? { use: each } : each))
  const sizes = nodes === undefined ? undefined : [nodes].flat()
  check(contenders, scenarios, sizes ?? DEFAULT_NODES, { seed, seeds, jobs, timeout })
  const allSeeds = Array.from({ length: seeds }, (_, i) => seed + i)

  const results: Result[] = []
  const report = (result: Result): void => {
    results.push(result)
    onResult?.(result, contenders.length * scenarios.length)
  }
  let hasKafka = false
  const waiting = contenders.values()
  const work = async (): Promise<void> => {
    for (const { use, options, label: plugin } of waiting) {
      // The thread expands a short name, and reports a module that cannot be found.
      const module = /^[a-z]+$/.test(use) ? use : await resolveModule(use, base).catch(() => use)
      await using thread = new PluginThread({ module, options }, timeout)
      const loaded = await thread.load().catch(messageOf)
      hasKafka ||= typeof loaded !== 'string' && loaded.isKafka
      const runner = typeof loaded === 'string' ? undefined : new ScenarioRunner(thread, loaded.nodes, sizes, allSeeds)
      for (const scenario of scenarios) {
        const grows = scenario === scenarios.find(({ faults }) => faults.length === 0)
        report({ plugin, scenario: scenario.name, ...((await runner?.run(scenario, grows)) ?? skipped(String(loaded))) })
      }
    }
  }
  await Promise.all(Array.from({ length: jobs }, work))
  const sorted = scenarios.flatMap(({ name }) =>
    contenders.map(({ label }) => results.find(({ scenario, plugin }) => scenario === name && plugin === label)!),
  )
  return { seed, seeds, scenarios, results: sorted, model: modelNotes(scenarios, hasKafka) }
}

function labeled(contender: Contender): Contender & { readonly label: string } {
  const { use, options, label = options === undefined ? use : `${use} ${JSON.stringify(options)}` } = contender
  return { ...contender, label }
}

/** @throws CompareError COMPARE_BAD_OPTIONS */
function check(
  contenders: readonly { readonly label: string }[],
  scenarios: readonly Scenario[],
  sizes: readonly number[],
  { seed, seeds, jobs, timeout }: Record<'seed' | 'seeds' | 'jobs' | 'timeout', number>,
): void {
  const lists = { plugins: contenders.map(({ label }) => label), scenarios: scenarios.map(({ name }) => name), nodes: sizes }
  for (const [name, list] of Object.entries<readonly unknown[]>(lists))
    if (list.length === 0 || new Set(list).size < list.length)
      throw badOptions(`${name} must be a list that is not empty and has no repetitions, not [${list.join(', ')}]`)
  if (![...sizes, seed, seeds, jobs].every(Number.isInteger))
    throw badOptions('nodes, seed, seeds and jobs must be whole numbers')
  for (const size of sizes) checkRange('nodes', size, [1, MAX_NODES])
  checkRange('seeds', seeds, [1, 1000])
  checkRange('jobs', jobs, [1, 1024])
  checkRange('timeout', timeout, [1, MAX_TIMER_MS])
  for (const { name, load, duration, size } of scenarios)
    if (((load * duration) / 1000) * (size + 1000) * sizes[0]! > MAX_STORED_BYTES)
      throw badOptions(
        `the nodes of '${name}' would hold more than 1 GB of transactions; lower the load, the size or the duration`,
      )
}
