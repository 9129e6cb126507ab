import type { Experiment } from '@heddle/testkit/simulator'
import type { LoadCurve } from '../results.ts'
import { type Figures, round } from './figures.ts'

/** A step lasts this many times the median latency, and at least so long that it has several batches of the default delay. */
const STEP_LATENCIES = 3
const MIN_STEP_MS = 300
const MIN_TRANSACTIONS = 50
/** The most transactions of a run, and their bytes. They keep it to a second or two of real time, and still fill six blocks. */
const MAX_TRANSACTIONS = 3_000
const MAX_BYTES = 32_000_000
/** On a narrow uplink, a burst is only what takes this long to send to all nodes. A longer one would measure the plugin's timeouts. */
const BURST_MS = 500

/**
 * Finds a plugin's capacity with one burst, and then doubles the load of an experiment until it exceeds that and the latency has risen.
 *
 * @param p50 the median latency under the experiment's own load
 */
export async function loadCurve(
  base: Experiment,
  p50: number,
  run: (experiment: Experiment) => Promise<Figures>,
): Promise<LoadCurve> {
  const most = Math.min(MAX_TRANSACTIONS, MAX_BYTES / base.size)
  const burst = Math.min(most, Math.max(MIN_TRANSACTIONS, (BURST_MS * base.bandwidth * 125) / (base.size * base.nodes)))
  const { latency, transactions: count, problem: burstProblem } = await run({ ...base, load: 1000 * burst, duration: 1 })
  const capacity = latency === undefined || latency.max === 0 ? null : round((1000 * count!) / latency.max, 2)
  let problem = burstProblem && `in a burst of ${Math.round(burst)} transactions: ${burstProblem}`
  const steps = [{ load: base.load, p50 }]
  if (capacity !== null && capacity < base.load)
    return {
      steps,
      risesAt: capacity,
      capacity,
      problem: 'the load exceeds the rate that it reached in a burst, so its latencies may grow with the duration',
    }
  for (let load = 2 * base.load; load < (capacity ?? 0) || steps.at(-1)!.p50 <= 2 * p50; load *= 2) {
    const transactions = Math.max(MIN_TRANSACTIONS, (load * Math.max(MIN_STEP_MS, STEP_LATENCIES * p50)) / 1000)
    if (transactions > most) break
    const step = await run({ ...base, load, duration: (1000 * transactions) / load })
    if (step.latency === undefined || step.problem !== undefined) {
      problem ??= `at ${load} transactions/s: ${step.problem}`
      break
    }
    steps.push({ load, p50: step.latency.p50 })
  }
  return { steps, risesAt: crossing(steps, 2 * p50), capacity, ...(problem && { problem }) }
}

/** Returns the load at which the latency reaches a level, interpolated on logarithmic scales. */
function crossing(steps: LoadCurve['steps'], level: number): number | null {
  const at = steps.findIndex(({ p50 }) => p50 > level)
  if (at < 1) return null
  const [below, above] = [steps[at - 1]!, steps[at]!]
  return round(below.load * 2 ** (Math.log(level / below.p50) / Math.log(above.p50 / below.p50) || 0), 2)
}
