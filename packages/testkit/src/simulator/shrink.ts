import { isDeepStrictEqual } from 'node:util'
import type { Fault, Plan } from './plan.ts'
import { type Outcome, simulate } from './simulate.ts'
import type { OrderingSubject } from './subject.ts'

/** What shrinking needs to know of a run. */
type Trial = Pick<Outcome, 'violations' | 'events'>

/** The smallest failing plan that shrinking found, and the outcome of its run. */
export interface ShrinkResult<T extends Trial = Outcome> {
  readonly plan: Plan
  readonly outcome: T
}

/** The simulated events after which no further plan is tried. Unlike a limit on time, it gives the same result on every machine. */
const MAX_SHRINK_EVENTS = 1_500_000
/** The time that stays around the faults, for a cluster to elect a leader and for a fault to have its effect. */
const MARGIN_MS = 10_000

/**
 * Searches for a smaller plan that fails the same checker: fewer faults (ddmin, Zeller and Hildebrandt 2002), less
 * time, fewer envelopes and a more reliable network. Returns undefined if the plan does not fail.
 */
export function shrink(subject: OrderingSubject, plan: Plan): Promise<ShrinkResult | undefined> {
  return shrinkWith((each) => simulate(subject, each), plan)
}

/** Like `shrink`, with a function that runs each plan. `progress` gets each plan that is smaller than the ones before. */
export async function shrinkWith<T extends Trial>(
  run: (plan: Plan) => Promise<T>,
  plan: Plan,
  progress?: (plan: Plan) => void,
): Promise<ShrinkResult<T> | undefined> {
  const first = await run(plan)
  const checker = first.violations[0]?.checker
  if (checker === undefined) return undefined
  let best: ShrinkResult<T> = { plan, outcome: first }
  let budget = checker === 'hang' ? 0 : MAX_SHRINK_EVENTS
  const attempt = async (smaller: Plan): Promise<boolean> => {
    if (budget <= 0 || isDeepStrictEqual(smaller, best.plan)) return false
    const outcome = await run(smaller)
    // A hang costs a whole timeout, and similar plans would hang too.
    budget -= outcome.violations[0]?.checker === 'hang' ? budget : outcome.events
    if (outcome.violations[0]?.checker !== checker) return false
    best = { plan: smaller, outcome }
    progress?.(smaller)
    return true
  }
  const current = (): Plan => best.plan
  await shorten(best, attempt)
  // A run costs what its envelopes cost, so a much lighter load comes first.
  await fewerEnvelopes(current, attempt, 8)
  await fewerFaults(current, attempt)
  await attempt(withoutQuietEnds(best.plan))
  await attempt({ ...best.plan, peers: 0 })
  for (const simplify of [fastLinks, reliableNetwork, simpleDisks, exactClocks, steadyLoad]) await attempt(simplify(best.plan))
  await fewerEnvelopes(current, attempt, 2)
  await fewerFaults(current, attempt)
  await attempt(withoutQuietEnds(best.plan))
  await shorten(best, attempt)
  return best
}

/** Shortens the plan, since nothing after the failure can have caused it. */
async function shorten({ plan, outcome }: ShrinkResult<Trial>, attempt: (plan: Plan) => Promise<boolean>): Promise<void> {
  const { time } = outcome.violations[0]!
  const before = plan.faults.filter(({ at }) => at <= time)
  const cut = (duration: number): Plan => ({ ...withDuration(plan, duration), faults: before })
  for (const duration of [time / 4, time / 2, time + 1_000])
    if (duration < plan.duration && (await attempt(cut(Math.round(duration))))) return
  if (before.length < plan.faults.length) await attempt({ ...plan, faults: before })
}

/** Removes most of the time before the first fault and after the last one. */
function withoutQuietEnds(plan: Plan): Plan {
  const times = plan.faults.map(({ at }) => at)
  const skipped = times.length === 0 ? 0 : Math.max(0, Math.min(...times) - MARGIN_MS)
  const duration = Math.min(plan.duration, Math.max(0, ...times) + MARGIN_MS) - skipped
  const faults = plan.faults.map((fault) => ({ ...fault, at: fault.at - skipped }))
  return { ...withDuration(plan, duration), faults }
}

/** Clients send throughout the run, so the number of envelopes is scaled to keep the same rate. */
function withDuration(plan: Plan, duration: number): Plan {
  return { ...plan, duration, envelopes: Math.max(1, Math.round((plan.envelopes * duration) / plan.duration)) }
}

async function fewerEnvelopes(current: () => Plan, attempt: (plan: Plan) => Promise<boolean>, factor: number): Promise<void> {
  for (let isSmaller = true; isSmaller && current().envelopes >= factor; )
    isSmaller = await attempt({ ...current(), envelopes: Math.floor(current().envelopes / factor) })
}

async function fewerFaults(current: () => Plan, attempt: (plan: Plan) => Promise<boolean>): Promise<void> {
  for (let parts = 2; current().faults.length > 0; ) {
    const { faults } = current()
    const size = Math.ceil(faults.length / parts)
    let found = false
    for (let at = 0; at < faults.length && !found; at += size) {
      const rest: readonly Fault[] = [...faults.slice(0, at), ...faults.slice(at + size)]
      found = await attempt({ ...current(), faults: rest })
    }
    if (found) parts = Math.max(2, parts - 1)
    else if (size <= 1) return
    else parts = Math.min(faults.length, 2 * parts)
  }
}

const fastLinks = ({ slowLinks: _, ...plan }: Plan): Plan => plan

const reliableNetwork = (plan: Plan): Plan => ({
  ...plan,
  network: { latency: 1, jitter: 0, ordered: true, loss: 0, replay: 0, replayDelay: 1, breaks: 0 },
})

const simpleDisks = (plan: Plan): Plan => ({
  ...plan,
  disks: plan.disks.map((disk) => ({ ...disk, syncTime: 1, accessTime: 0.1, fates: { kept: 0, torn: 0 }, journal: true })),
})

const exactClocks = (plan: Plan): Plan => ({ ...plan, clocks: plan.clocks.map(() => ({ skew: 0, drift: 0 })) })

const steadyLoad = (plan: Plan): Plan => ({ ...plan, load: { ...plan.load, shape: 'steady', large: 0, aborts: 0, repeats: 0 } })
