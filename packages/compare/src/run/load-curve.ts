import type { Experiment } from '@heddle/testkit/simulator'
import type { LoadCurve } from '../results.ts'
import { type Figures, round } from './figures.ts'

/** A step lasts this many times the latency before it, and at least so long that it has several batches of the default delay. */
const STEP_LATENCIES = 5
const MIN_STEP_MS = 500
/** The bounds on the transactions of a step. The upper one, and that of their bytes, keep a step to a few seconds of real time. */
const MIN_TRANSACTIONS = 100
const MAX_TRANSACTIONS = 4_000
const MAX_BYTES = 32_000_000
/** A plugin does not keep up once its latency grows by this share of the time that passes. Smaller slopes also come from batching. */
const OVERLOAD_BACKLOG = 0.25
/** Only a model without CPU time and with a vast bandwidth gets here. */
const MAX_LOAD = 100_000

/**
 * Doubles the load of an experiment until the plugin cannot keep up.
 *
 * @param p50 the median latency under the experiment's own load
 */
export async function loadCurve(base: Experiment, p50: number, run: (experiment: Experiment) => Promise<Figures>): Promise<LoadCurve> {
  const steps = [{ load: base.load, p50 }]
  const most = Math.min(MAX_TRANSACTIONS, MAX_BYTES / base.size)
  let capacity: number | null = null
  for (let load = 2 * base.load; capacity === null && load <= MAX_LOAD; load *= 2) {
    const wanted = (load * Math.max(MIN_STEP_MS, STEP_LATENCIES * p50)) / 1000
    const duration = (1000 * Math.min(Math.max(wanted, MIN_TRANSACTIONS), most)) / load
    const { latency, backlog = 0 } = await run({ ...base, load, duration })
    // It has failed under this load, so the previous one is the last that it is known to carry.
    if (latency === undefined) capacity = load / 2
    else steps.push({ load, p50: latency.p50 })
    if (backlog > OVERLOAD_BACKLOG) capacity = round(load / (1 + backlog), 2)
  }
  return { steps, risesAt: crossing(steps, 2 * p50), capacity }
}

/** Returns the load at which the latency reaches a level, interpolated on logarithmic scales. */
function crossing(steps: LoadCurve['steps'], level: number): number | null {
  const at = steps.findIndex(({ p50 }) => p50 > level)
  if (at < 1) return null
  const [below, above] = [steps[at - 1]!, steps[at]!]
  return round(below.load * 2 ** (Math.log(level / below.p50) / Math.log(above.p50 / below.p50) || 0), 2)
}
