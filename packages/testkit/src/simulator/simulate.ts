import { loadPlugin } from '@heddle/sdk'
import { behaviorsOf } from './byzantine/behaviors.ts'
import { withAdversary } from './byzantine/plan.ts'
import type { Violation } from './chain-checker.ts'
import { type CompleteSubject, completeSubject } from './complete-subject.ts'
import { errorName } from './names.ts'
import { drawPlan, type Focus, type Plan, type PlanLimits } from './plan.ts'
import { Rng } from './rng.ts'
import { Scheduler } from './scheduler.ts'
import { withSlowLinks } from './slow-links.ts'
import type { OrderingSubject } from './subject.ts'
import { Trace, type TraceListener } from './trace.ts'
import { SimWorld } from './world.ts'

/** The result of one seed. */
export interface Outcome {
  readonly plan: Plan
  readonly violations: readonly Violation[]
  /** How often each kind of event occurred. Coverage is computed from these counts. */
  readonly counts: Readonly<Record<string, number>>
  /** The hash of the trace, which is the same for the same plan. */
  readonly digest: string
  readonly events: number
  /** Virtual milliseconds. */
  readonly time: number
}

/** Returns what a subject generates for a seed. */
export function limitsOf(subject: CompleteSubject, seed: number): PlanLimits {
  return subject.plan(new Rng(`${subject.name} ${seed}`).fork('subject'))
}

/** Returns the plan of a subject for a seed, optionally biased toward certain faults. */
export function planOf(given: OrderingSubject, seed: number, focus?: Focus): Plan {
  const subject = completeSubject(given)
  const rng = new Rng(`${subject.name} ${seed}`)
  const drawn = limitsOf(subject, seed)
  const limits = { ...drawn, nodes: focus?.nodes ?? drawn.nodes }
  let plan = drawPlan(subject.name, seed, limits, rng.fork('plan'), focus)
  if (subject.plugin.capabilities.faultModel === 'byzantine')
    plan = withAdversary(plan, limits, Object.keys(behaviorsOf(subject)), rng.fork('adversary'), focus)
  return withSlowLinks(plan, limits, rng.fork('slow links'), focus)
}

/**
 * Runs a plan to its end or to the first violation. The same plan always gives the same history and digest.
 *
 * @param watch gets the world before it starts, to attach observers
 */
export async function simulate(
  subject: OrderingSubject,
  plan: Plan,
  listener?: TraceListener,
  watch?: (world: SimWorld) => void,
): Promise<Outcome> {
  const scheduler = new Scheduler(new Trace(listener))
  const options = await optionsOf(subject, plan.options)
  const world = new SimWorld(subject, { ...plan, options }, scheduler, new Rng(`${plan.subject} ${plan.seed} run`))
  watch?.(world)
  await guarded(world, () => world.run())
  return {
    plan,
    violations: world.violations,
    counts: Object.fromEntries([...world.counts].sort(([a], [b]) => (a < b ? -1 : 1))),
    digest: scheduler.trace.digest,
    events: scheduler.events,
    time: scheduler.now,
  }
}

/** Runs the plan of an outcome again, and adds a violation if the two runs differ. */
export async function checkDeterminism(subject: OrderingSubject, outcome: Outcome): Promise<Outcome> {
  const again = await simulate(subject, outcome.plan)
  if (again.digest === outcome.digest && again.events === outcome.events) return outcome
  const message = `two runs differ: ${outcome.events} events, ${outcome.digest}; ${again.events} events, ${again.digest}`
  return { ...outcome, violations: [...outcome.violations, { checker: 'determinism', message, time: outcome.time }] }
}

/** Returns the given options of a plugin, or else the defaults of its schema. */
export async function optionsOf({ plugin }: OrderingSubject, given: unknown): Promise<unknown> {
  return given ?? (await loadPlugin('ordering', { use: plugin, options: {} })).options
}

/** Runs a world, and reports as a violation whatever would have ended the process of a node. */
export async function guarded(world: SimWorld, run: () => Promise<void>): Promise<void> {
  const unhandled = (reason: unknown): void => {
    const text = reason instanceof Error ? (reason.stack ?? reason.message) : String(reason)
    world.violate('unhandled rejection', `a process would end: ${errorName(reason)}: ${text}`)
  }
  process.on('unhandledRejection', unhandled)
  try {
    await run()
  } catch (error) {
    world.violate('exception', error instanceof Error ? (error.stack ?? error.message) : String(error))
  } finally {
    process.off('unhandledRejection', unhandled)
  }
}
