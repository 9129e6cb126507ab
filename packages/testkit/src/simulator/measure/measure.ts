import { Rng } from '../rng.ts'
import { Scheduler } from '../scheduler.ts'
import { guarded, optionsOf } from '../simulate.ts'
import type { OrderingSubject } from '../subject.ts'
import { SimWorld } from '../world.ts'
import type { Experiment, Measurement, Work } from './experiment.ts'
import { faultFreePlan } from './fault-free-plan.ts'
import { injectFaults, leaderOf, offerRivalBlock } from './inject-faults.ts'
import { CPU_COSTS, Machines } from './machines.ts'
import { SteadyClients } from './steady-clients.ts'

/** How long a cluster gets for its first transactions, and for its last ones after the load has ended. */
const SETTLE_TIMEOUT_MS = 30_000
const STEP_MS = 50
/** The share of the duration after which the faults strike. */
const FAULT_SHARE = 0.2
/** The checkers that report a node which has stopped or failed, as opposed to one that has done harm. */
const FAILURES = ['starts', 'halts', 'exception', 'unhandled rejection', 'duties', 'liveness']

/**
 * Runs a plugin under a steady load in virtual time, with the default limits of a channel, and reports its latencies and its work. The same
 * experiment always gives the same measurement.
 *
 * @param options the plugin's options; they reach it unchecked. Default: the defaults of its schema.
 * @param onProgress called whenever virtual time has advanced, so that a caller can tell a slow run from a plugin that hangs
 */
export async function measure(
  subject: OrderingSubject,
  experiment: Experiment,
  { options, onProgress }: { readonly options?: unknown; readonly onProgress?: () => void } = {},
): Promise<Measurement> {
  const { latency, load, duration, faults, seed } = experiment
  const scheduler = new Scheduler()
  const plan = faultFreePlan(subject, { ...experiment, latency: 0, options: await optionsOf(subject, options) })
  const world = new SimWorld(subject, plan, scheduler, new Rng(`measurement ${seed}`), (own) => new Machines(own, experiment))
  const machines = world.interposer as Machines
  const clients = new SteadyClients(world, machines, experiment.size)
  // A name ends in the number of its node.
  const regionOf = (name: string): number => Number(/\d+$/.exec(name)) % latency.length
  world.network.latencyOf = (from, to) => latency[regionOf(from)]![regionOf(to)]!
  world.onStored = (node, blocks) => {
    for (const { data } of blocks) machines.compute(node, CPU_COSTS.block + data.length * CPU_COSTS.transaction)
  }
  /** Runs until a time, or until no client waits after `earliest`. Returns whether no rule was violated. */
  const run = async (earliest: number, latest = earliest): Promise<boolean> => {
    const isDone = (): boolean => scheduler.now >= (clients.waiting.size === 0 ? earliest : latest)
    while (world.violations.length === 0 && !isDone()) {
      await scheduler.run(Math.min(scheduler.now + STEP_MS, scheduler.now < earliest ? earliest : latest))
      onProgress?.()
    }
    return world.violations.length === 0
  }
  const drain = async (from: number, what: string): Promise<boolean> => {
    if ((await run(from, from + SETTLE_TIMEOUT_MS)) && clients.waiting.size > 0)
      world.violate('liveness', `${clients.waiting.size} transactions still wait ${SETTLE_TIMEOUT_MS / 1000} s after ${what}`)
    return world.violations.length === 0
  }
  let [start, before] = [0, workOf(world)]
  await guarded(world, async () => {
    for (const node of world.nodes) node.start()
    for (const node of world.nodes) clients.send(node)
    if (!(await drain(0, 'the start, before the load'))) return
    ;[start, before] = [scheduler.now, workOf(world)]
    clients.run(load, duration)
    if (!(await run(start + FAULT_SHARE * duration))) return
    const leader = leaderOf(world)
    clients.avoid(injectFaults(world, machines, faults, leader))
    // Under a light load, no other transaction may show what the faults have done.
    if (faults.length > 0) clients.sendOne()
    if ((await drain(start + duration, 'the last was sent')) && faults.includes('malicious-leader'))
      await offerRivalBlock(world, leader)
  })
  const [violation] = world.violations
  const safe = violation === undefined || FAILURES.includes(violation.checker)
  const isComplete = scheduler.now >= start + duration && clients.waiting.size === 0
  return {
    safe,
    live: safe ? violation === undefined : isComplete || null,
    ...(violation && { problem: `${violation.checker}: ${violation.message}` }),
    transactions: clients.transactions.map(({ sentAt, latency }) => [sentAt - start, latency]),
    ...(faults.length > 0 && { faultAt: FAULT_SHARE * duration }),
    work: workOf(world, before),
  }
}

function workOf({ counts, nodes }: SimWorld, before?: Work): Work {
  const since = (name: keyof Work, total = counts.get(name) ?? 0): number => total - (before?.[name] ?? 0)
  return {
    messages: since('messages'),
    bytes: since('bytes'),
    syncs: since(
      'syncs',
      nodes.reduce((sum, { disk }) => sum + disk.counts.syncs, 0),
    ),
    signatures: since('signatures'),
    verifications: since('verifications'),
  }
}
