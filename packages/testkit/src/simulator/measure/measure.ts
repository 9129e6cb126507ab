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

/** How long a cluster gets for its next commit, before the load starts and after it has ended. */
const SETTLE_TIMEOUT_MS = 30_000
const STEP_MS = 50
/** Each node begins with one transaction. In a large committee, that many at once would cost more than the measurement. */
const WARM_UP_TRANSACTIONS = 10
const BYTES_PER_MS_OF_MBIT = 125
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
  const { latency, duration, faults, seed } = experiment
  const scheduler = new Scheduler()
  const plan = faultFreePlan(subject, { ...experiment, latency: 0, options: await optionsOf(subject, options) })
  const world = new SimWorld(subject, plan, scheduler, new Rng(`measurement ${seed}`), (own) => new Machines(own, experiment))
  const machines = world.interposer as Machines
  const clients = new SteadyClients(world, machines, experiment)
  // A name ends in the number of its node.
  const regionOf = (name: string): number => Number(/\d+$/.exec(name)) % latency.length
  world.network.latencyOf = (from, to) => latency[regionOf(from)]![regionOf(to)]!
  world.network.setBandwidth(experiment.bandwidth * BYTES_PER_MS_OF_MBIT)
  world.network.onTraffic = (_from, _to, bytes) => {
    world.count('messages')
    world.count('bytes', bytes)
  }
  world.onStored = (node, blocks) => {
    for (const { data } of blocks) machines.compute(node, CPU_COSTS.block + data.length * CPU_COSTS.transaction)
    clients.stored(node, blocks)
  }
  let [leading, leaderChanges] = [world.hooks.leader?.(), 0]
  /** Runs until a time, or until no client waits after `earliest`. Returns whether no rule was violated. */
  const run = async (earliest: number, latest = earliest): Promise<boolean> => {
    const isDone = (): boolean => scheduler.now >= (clients.waiting.size === 0 ? earliest : latest)
    while (world.violations.length === 0 && !isDone()) {
      await scheduler.run(Math.min(scheduler.now + STEP_MS, scheduler.now < earliest ? earliest : latest))
      const previous = leading
      leading = world.hooks.leader?.()
      if (leading !== undefined && leading !== previous) leaderChanges++
      onProgress?.()
    }
    return world.violations.length === 0
  }
  const drain = async (from: number, what: string): Promise<boolean> => {
    // An overloaded cluster may take long, and is live as long as it commits.
    const deadline = (): number => Math.max(from, clients.lastCommitAt) + SETTLE_TIMEOUT_MS
    while ((await run(from, deadline())) && clients.waiting.size > 0)
      if (scheduler.now >= deadline())
        world.violate(
          'liveness',
          `${clients.waiting.size} transactions still wait ${what}, and none was committed for ${SETTLE_TIMEOUT_MS / 1000} s`,
        )
    return world.violations.length === 0
  }
  let [start, before] = [0, workOf(world)]
  await guarded(world, async () => {
    for (const node of world.nodes) node.start()
    for (const node of world.nodes.slice(0, WARM_UP_TRANSACTIONS)) clients.send(node)
    if (!(await drain(0, 'before the load'))) return
    ;[start, before, leaderChanges] = [scheduler.now, workOf(world), 0]
    clients.refusals = clients.unknownOutcomes = 0
    const follower = world.nodes.findLast((node) => node !== leaderOf(world))
    if (experiment.routing === 'follower') clients.avoid(world.nodes.filter((node) => node !== follower))
    clients.run(experiment)
    if (!(await run(start + FAULT_SHARE * duration))) return
    const leader = leaderOf(world)
    clients.avoid(injectFaults(world, machines, faults, leader))
    // Under a light load, no other transaction may show what the faults have done.
    if (faults.length > 0) clients.sendOne()
    if ((await drain(start + duration, 'after the load')) && faults.includes('malicious-leader'))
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
    envelopeBytes:
      clients.transactions.reduce((sum, { record }) => sum + record.bytes.length, 0) / (clients.transactions.length || 1),
    leaderChanges,
    refusals: clients.refusals,
    unknownOutcomes: clients.unknownOutcomes,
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
