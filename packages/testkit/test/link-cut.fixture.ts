import type { EnvelopeRecord } from '../src/simulator/envelope.ts'
import { faultFreePlan } from '../src/simulator/measure/fault-free-plan.ts'
import { Rng } from '../src/simulator/rng.ts'
import { Scheduler } from '../src/simulator/scheduler.ts'
import type { OrderingSubject } from '../src/simulator/subject.ts'
import { SimWorld } from '../src/simulator/world.ts'

/** A cluster without random faults, and the link to cut. */
interface LinkCutOptions {
  /** The plugin's options. */
  readonly options: unknown
  /** The number of orderers. Default: 3. */
  readonly nodes?: number
  /** The one-way latency in milliseconds. Default: 0.5, as on a LAN. */
  readonly latency?: number
  /** The duration of a sync in milliseconds. Default: 1. */
  readonly syncTime?: number
  readonly seed?: number
  /** The follower whose link to the leader is cut, as an index among the followers. */
  readonly follower: number
  readonly direction: 'both' | 'from the leader' | 'to the leader'
  /** How long the link stays cut, in milliseconds. */
  readonly duration: number
}

/** The limit on every wait, in virtual time. */
const TIMEOUT_MS = 600_000
const POLL_INTERVAL_MS = 5
const SEND_INTERVAL_MS = 200

/**
 * Cuts the link between the leader and one follower for a while, and keeps sending envelopes to every node until well after it has healed.
 * Returns the longest time that a client waited for an acknowledgment, in virtual milliseconds. A node acknowledges only what is in its
 * own chain, so this also bounds the delay for the peers that it serves.
 *
 * @throws Error if ordering does not resume or an invariant is violated.
 */
export async function measureLinkCut(subject: OrderingSubject, given: LinkCutOptions): Promise<number> {
  const { world, scheduler, until, leader, settle } = start(subject, given)
  await settle()
  const from = leader()!.name
  const to = world.nodes.filter(({ name }) => name !== from)[given.follower]!.name
  if (given.direction !== 'to the leader') world.network.cut(from, to)
  if (given.direction !== 'from the leader') world.network.cut(to, from)
  scheduler.after(given.duration, undefined, () => world.network.healAll(world.network.traits.latency))
  const sentAt = new Map<EnvelopeRecord, number>()
  const end = scheduler.now + 1.25 * given.duration
  let [sendAt, longest] = [scheduler.now, 0]
  await until('all envelopes are acknowledged', () => {
    if (scheduler.now >= sendAt && sendAt < end) {
      for (const node of world.nodes) sentAt.set(world.clients.send(node), scheduler.now)
      sendAt += SEND_INTERVAL_MS
    }
    for (const [record, at] of sentAt) {
      longest = Math.max(longest, scheduler.now - at)
      if (record.state === 'acknowledged') sentAt.delete(record)
    }
    return sendAt >= end && sentAt.size === 0
  })
  return longest
}

function start(subject: OrderingSubject, { options, nodes = 3, latency = 0.5, syncTime = 1, seed = 1 }: LinkCutOptions) {
  const scheduler = new Scheduler()
  const plan = faultFreePlan(subject, { nodes, latency, syncTime, options, seed })
  const world = new SimWorld(subject, plan, scheduler, new Rng(`failover ${seed}`))
  const rng = new Rng(`failover ${seed} moments`)
  const until = async (what: string, holds: () => boolean): Promise<void> => {
    const end = scheduler.now + TIMEOUT_MS
    while (!holds()) {
      if (world.violations.length > 0) throw new Error(`${world.violations[0]!.checker}: ${world.violations[0]!.message}`)
      if (scheduler.now > end) throw new Error(`timed out waiting until ${what}`)
      await scheduler.run(scheduler.now + POLL_INTERVAL_MS)
    }
  }
  const leader = () => world.node(world.hooks.leader?.() ?? '')
  const settle = async (): Promise<void> => {
    await until(
      'all nodes are up and one is the leader',
      () => world.nodes.every(({ state }) => state === 'up') && leader() !== undefined,
    )
    world.clients.send(leader())
    await until('all nodes have all blocks', () => {
      const { height } = world.checker
      return world.clients.waiting === 0 && world.nodes.every((node) => node.host?.height === height)
    })
    // Randomize the phase relative to heartbeats.
    await scheduler.run(scheduler.now + rng.between(0, 1_000))
  }
  for (const node of world.nodes) node.start()
  return { world, scheduler, until, leader, settle }
}
