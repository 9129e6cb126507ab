import { isDeepStrictEqual } from 'node:util'
import type { Experiment } from '@heddle/testkit/simulator'
import type { GrowthStep, Result } from '../results.ts'
import { matrixOf, type Scenario } from '../scenarios.ts'
import { type Figures, median, rangeOf } from './figures.ts'
import { loadCurve } from './load-curve.ts'
import type { PluginThread } from './plugin-thread.ts'
import type { Loaded } from './worker.ts'

export const DEFAULT_NODES = [4, 7, 10]
/** The work for each transaction is known after a short run, and a second clock or source of randomness shows after a shorter one. */
const GROWTH_TRANSACTIONS = 60
const REPEATED_TRANSACTIONS = 15
const NOT_DETERMINISTIC =
  'two runs of the same seed differ, so its figures cannot be trusted; it must take time and randomness only from its host'

type Outcome = Omit<Result, 'plugin' | 'scenario'>

export function skipped(problem: string): Outcome {
  return { skipped: true, safe: null, live: null, problem }
}

/** Runs the experiments that make up the results of one plugin. */
export class ScenarioRunner {
  private readonly thread: PluginThread
  private readonly range: Required<Loaded['nodes']>
  /** The first is that of every scenario. */
  private readonly sizes: readonly number[]
  private readonly seeds: readonly number[]
  private isDeterministic: boolean | undefined

  /** @param sizes the numbers of nodes, if the caller has chosen them */
  constructor(thread: PluginThread, range: Loaded['nodes'], sizes: readonly number[] | undefined, seeds: readonly number[]) {
    const { min, max = Number.POSITIVE_INFINITY } = range
    this.thread = thread
    this.range = { min, max }
    this.sizes = [...new Set(sizes ?? DEFAULT_NODES.map((size) => Math.min(Math.max(size, min), max)))]
    this.seeds = seeds
  }

  /** @param grows whether the other sizes run too */
  async run({ name: _, ...conditions }: Scenario, grows: boolean): Promise<Outcome> {
    const nodes = this.sizes[0]!
    const refusal = this.refusalOf(nodes)
    if (refusal !== undefined) return { nodes, ...skipped(refusal) }
    const experiment: Experiment = { ...conditions, latency: matrixOf(conditions), nodes, seed: this.seeds[0]! }
    const { typical, spread } = await this.runSeeds(experiment)
    const { endsAt: __, leaderChanges: ___, ...figures } = typical
    if (spread === undefined) return { nodes, skipped: false, ...figures }
    this.isDeterministic ??= await this.repeats(shortened({ ...experiment, faults: [] }, REPEATED_TRANSACTIONS))
    const outcome = { nodes, skipped: false, ...(!this.isDeterministic && { problem: NOT_DETERMINISTIC }), ...figures, spread }
    if (experiment.faults.length > 0) return outcome
    let { safe } = figures
    const run = async (each: Experiment): Promise<Figures> => {
      const result = await this.thread.run(each)
      if (result.safe === false) safe = false
      return result
    }
    const load = await loadCurve(experiment, typical, this.seeds, run)
    if (!grows || this.sizes.length === 1) return { ...outcome, load, safe }
    const growth: GrowthStep[] = []
    for (const size of this.sizes.toSorted((a, b) => a - b)) {
      const refused = this.refusalOf(size)
      const { latency, perTransaction, amplification, problem }: Partial<Figures> =
        refused !== undefined
          ? { problem: refused }
          : size === nodes
            ? figures
            : await run(shortened({ ...experiment, nodes: size }, GROWTH_TRANSACTIONS))
      growth.push(
        latency && perTransaction && problem === undefined
          ? { nodes: size, p50: latency.p50, perTransaction, amplification: amplification! }
          : { nodes: size, problem: problem! },
      )
    }
    return { ...outcome, load, growth, safe }
  }

  /** Returns the worst failure among the seeds, or else the median run and the spread. */
  private async runSeeds(experiment: Experiment): Promise<{ typical: Figures; spread?: Result['spread'] }> {
    const runs: Figures[] = []
    for (const seed of this.seeds) {
      const figures = await this.thread.run({ ...experiment, seed })
      const named = figures.problem !== undefined && runs.length > 0 && { problem: `${figures.problem} (seed ${seed})` }
      // A run without figures may have cost a whole timeout, and no other seed can make up for it.
      if (figures.latency === undefined)
        return { typical: { ...figures, ...named, ...(runs.some(({ safe }) => !safe) && { safe: false }) } }
      runs.push({ ...figures, ...named })
    }
    const rank = ({ pause, latency }: Figures): number => pause ?? latency!.p50
    const range = (of: (run: Figures) => number | undefined) => rangeOf(runs.map((run) => of(run)!))
    const { safe, problem } = runs.find((run) => !run.safe) ?? runs[0]!
    return {
      typical: { ...runs.find((run) => rank(run) === median(runs.map(rank)))!, safe, ...(problem && { problem }) },
      spread: {
        p50: range(({ latency }) => latency?.p50),
        p99: range(({ latency }) => latency?.p99),
        amplification: range(({ amplification }) => amplification),
        ...(experiment.faults.length > 0 && { pause: range(({ pause }) => pause) }),
      },
    }
  }

  private refusalOf(nodes: number): string | undefined {
    const { min, max } = this.range
    if (nodes < min) return `it needs at least ${min} nodes`
    return nodes > max ? `it runs on at most ${max} of the ${nodes} nodes` : undefined
  }

  private async repeats(experiment: Experiment): Promise<boolean> {
    return isDeepStrictEqual(await this.thread.run(experiment), await this.thread.run(experiment))
  }
}

function shortened(experiment: Experiment, transactions: number): Experiment {
  return { ...experiment, duration: Math.min(experiment.duration, (1000 * transactions) / experiment.load) }
}
