import type { Experiment } from '@heddle/testkit/simulator'
import type { LoadCurve, LoadStep } from '../results.ts'
import { burstOf } from '../scenarios.ts'
import { type Figures, median, rangeOf, round } from './figures.ts'

/** A step lasts this many times the median latency, and at least so long that it has several batches of the default delay. */
const STEP_LATENCIES = 3
const MIN_STEP_MS = 500
const MIN_TRANSACTIONS = 50
/** A plugin is saturated once it commits less than this share of the load. A short step is too noisy for a higher share. */
const SATURATED_SHARE = 0.75
/** The last step has this multiple of the highest rate. It lasts longer than a plugin's timeouts, if its transactions suffice. */
const OVERLOAD_FACTOR = 3
const OVERLOAD_MS = 30_000
/** It has at most this many bursts of transactions, and the other steps one. A plugin on fast links needs a few seconds to reach its rate. */
const OVERLOAD_BURSTS = 4
/** If the load of the scenario is close to the capacity or above it, the steps start at this share of the capacity. */
const FIRST_SHARE = 0.25
/** At this load, in transactions per second, every step is a burst. */
const MAX_LOAD = 1e6

/**
 * Finds a plugin's capacity with a burst for each seed. Then it doubles the load until the plugin is saturated, and overloads it.
 *
 * @param own the figures under the experiment's own load
 */
export async function loadCurve(
  base: Experiment,
  own: Figures,
  seeds: readonly number[],
  run: (experiment: Experiment) => Promise<Figures>,
): Promise<LoadCurve> {
  const burst = burstOf(base)
  const bursts: Figures[] = []
  for (const seed of seeds) {
    const figures = await run({ ...base, seed, load: 1000 * burst, duration: 1, transactions: burst })
    const problem = `in a burst of ${burst} transactions, with the seed ${seed}: ${figures.problem}`
    if (figures.latency === undefined) return { burst, steps: [stepOf(base, own)], risesAt: null, capacity: null, problem }
    bursts.push(figures)
  }
  const capacities = bursts.map(({ endsAt }) => round((1000 * burst) / Math.max(1, endsAt!), 2))
  const capacity = median(capacities)
  let problem =
    capacity < base.load
      ? 'the load exceeds the rate that it reached in a burst, so its latencies may grow with the duration'
      : undefined

  const steps = base.load <= FIRST_SHARE * capacity ? [stepOf(base, own)] : []
  const step = async (load: number, duration: number, bursts = 1): Promise<boolean> => {
    const transactions = Math.min(bursts * burst, Math.max(MIN_TRANSACTIONS, Math.round((load * duration) / 1000)))
    const experiment = { ...base, load, duration: (1000 * transactions) / load, transactions }
    const figures = await run(experiment)
    if (figures.latency === undefined) problem = `at ${load} transactions/s: ${figures.problem}`
    else steps.push(stepOf(experiment, figures, steps[0]?.p50))
    return figures.latency !== undefined
  }
  const isSaturated = ({ load, rate }: LoadStep): boolean =>
    load >= MAX_LOAD || (load > capacity && rate < SATURATED_SHARE * load)
  let isLive = steps.length > 0 || (await step(round(FIRST_SHARE * capacity, 2), MIN_STEP_MS))
  while (isLive && !isSaturated(steps.at(-1)!))
    isLive = await step(2 * steps.at(-1)!.load, Math.max(MIN_STEP_MS, STEP_LATENCIES * steps[0]!.p50))
  const peak = (): number => Math.max(...steps.map(({ rate }) => rate))
  if (isLive)
    isLive = await step(round(Math.max(OVERLOAD_FACTOR * peak(), 2 * steps.at(-1)!.load), 2), OVERLOAD_MS, OVERLOAD_BURSTS)
  return {
    burst,
    capacity,
    capacities: rangeOf(capacities),
    amplification: Math.max(...bursts.map(({ amplification }) => amplification!)),
    leaderChanges: Math.max(...[...bursts, ...steps].map(({ leaderChanges }) => leaderChanges!)),
    steps,
    risesAt: crossing(steps),
    ...(isLive && { peak: peak(), overloaded: steps.at(-1)!.rate }),
    ...(problem && { problem }),
  }
}

/** @param lightMs the latency under a light load, which delays the last commit without being a sign of saturation */
function stepOf({ load, duration }: Experiment, { latency, endsAt, leaderChanges }: Figures, lightMs = latency!.p50): LoadStep {
  const rate = round((load * duration) / Math.max(duration, endsAt! - lightMs), 2)
  return { load, p50: latency!.p50, rate, leaderChanges: leaderChanges! }
}

/** Returns the load at which the latency is twice that of the first step, interpolated on logarithmic scales. */
function crossing(steps: readonly LoadStep[]): number | null {
  const at = steps.findIndex(({ p50 }) => p50 > 2 * steps[0]!.p50)
  if (at < 1) return null
  const [below, above] = [steps[at - 1]!, steps[at]!]
  const share = Math.log((2 * steps[0]!.p50) / below.p50) / Math.log(above.p50 / below.p50) || 0
  return round(below.load * (above.load / below.load) ** share, 2)
}
