import { backoffDelay, HeddleError } from '@heddle/api/utilities'
import { setBatchSize } from '@heddle/sdk/testing'
import type { EnvelopeRecord } from './envelope.ts'
import type { World } from './hooks.ts'
import { faultCounter } from './names.ts'
import type { Focus, Plan, PlanLimits, SlowLinks } from './plan.ts'
import type { Rng } from './rng.ts'
import type { SimNode } from './sim-node.ts'

/** The name of slow links in a `Focus` and among the faults of a report. */
export const SLOW_LINKS = 'slow links'
/** The limits that a channel has by default. Under them, one batch can occupy a slow link for many timeouts. */
export const DEFAULT_BATCH_SIZE = { maxMessageCount: 500, preferredMaxBytes: 2 << 20, absoluteMaxBytes: 10 << 20 }

/** The share of the seeds with slow links. Few Byzantine seeds have no faulty node, and only those can check the traffic. */
const SEED_SHARE = 0.1
const HONEST_BYZANTINE_SEED_SHARE = 0.5
/** Forwarding to a leader and the headers of packets make about 1.5. The rest is room for votes and for a few repetitions. */
const DEFAULT_TRAFFIC_FACTOR = 3
/** The traffic of an idle channel is measured for this long. Heartbeats may cost twice as much during the burst. */
const IDLE_MS = 5_000
const IDLE_FACTOR = 2
/** The burst may take this many times as long as the links need, in addition to the time in which any plan must settle. */
const RECOVERY_FACTOR = 3
const INITIAL_BACKOFF_MS = 200
const MAX_BACKOFF_MS = 3_000

/** Gives some of the plans with several nodes slow links. */
export function withSlowLinks(plan: Plan, limits: PlanLimits, rng: Rng, focus: Focus = {}): Plan {
  const share = plan.byzantine?.faulty.length === 0 ? HONEST_BYZANTINE_SEED_SHARE : SEED_SHARE
  const isDrawn = rng.chance(share) || focus.faults?.includes(SLOW_LINKS) === true
  if (!isDrawn || plan.nodes === 1 || limits.toleratesSlowLinks === false) return plan
  // The burst raises the channel's size limit, which would make the envelope of this attack valid.
  if (plan.faults.some((fault) => fault.kind === 'attack' && fault.behavior === 'oversized envelope')) return plan
  // What a leader can send to each follower, in bytes per millisecond. With four nodes, its uplink has 0.5 to 2.4 Mbit/s.
  const capacity = rng.magnitude(20, 100)
  const envelopes = rng.int(40, 120)
  const slowLinks: SlowLinks = {
    bandwidth: Math.round(capacity * (plan.nodes - 1)),
    latency: Math.round(rng.magnitude(5, 50)),
    underFaults: rng.chance(0.3),
    envelopes,
    size: Math.round((capacity * rng.between(15_000, 30_000)) / envelopes),
    firstSize: rng.chance(0.25) ? Math.round(capacity * rng.between(3_000, 10_000)) : 0,
    trafficFactor: limits.trafficFactor ?? DEFAULT_TRAFFIC_FACTOR,
  }
  return { ...plan, slowLinks }
}

/** What a burst needs from the world, beyond what any fault does. */
interface BurstWorld extends World {
  readonly violations: readonly unknown[]
  /** Runs until `open` returns no reason to wait, and reports a violation if that takes `extraMs` longer than the plan allows. */
  settle(open: () => string | undefined, extraMs?: number): Promise<void>
  unsettled(): string | undefined
}

/**
 * Sends a burst far beyond the capacity of slow links to a healed channel. It checks that all of it is ordered while the links stay slow.
 * If no node is faulty, it also checks that the orderers do not send each other much more than one copy for each follower.
 */
export async function runBurst(world: BurstWorld, links: SlowLinks): Promise<void> {
  const { network, scheduler, names, checker, clients, honest, nodes, violations } = world
  world.administrator.change((config) => setBatchSize(config, DEFAULT_BATCH_SIZE))
  await world.settle(() => world.unsettled())
  if (violations.length > 0) return
  world.trace.record('network', `gives each node ${links.bandwidth} bytes per ms, and ${links.latency} ms of latency`)
  const { latency } = network.traits
  network.healAll(links.latency)
  network.setBandwidth(links.bandwidth)
  let sent = 0
  network.onTraffic = (from, to, bytes) => {
    if (names.includes(from) && names.includes(to)) sent += bytes
  }
  await scheduler.run(scheduler.now + IDLE_MS)
  if (violations.length > 0) return
  const [idleRate, start, height] = [sent / IDLE_MS, scheduler.now, checker.height]
  sent = 0

  const burst = Array.from({ length: links.envelopes }, (_, i) => clients.create((i === 0 && links.firstSize) || links.size))
  const bytesOf = (items: readonly Uint8Array[]): number => items.reduce((sum, { length }) => sum + length, 0)
  const burstBytes = bytesOf(burst.map(({ bytes }) => bytes))
  const neededMs = (burstBytes * (nodes.length - 1)) / links.bandwidth
  world.trace.record('clients', `send a burst of ${burstBytes} bytes, which takes the links ${Math.round(neededMs)} ms`)
  const rng = world.rng.fork('burst')
  // A protocol may spread the copies over the uplinks of all nodes that have an envelope, unless only one has.
  const homes = world.plan.load.routing === 'one' ? [rng.pick(honest)] : honest
  for (const record of burst) submit(world, record, rng.pick(homes), neededMs, rng)

  const checkTraffic = (): void => {
    // An envelope that is ordered twice may be sent twice.
    const ordered = Math.max(burstBytes, bytesOf(checker.agreed.slice(height).flatMap(({ block }) => block.data)))
    const copies = (sent - IDLE_FACTOR * idleRate * (scheduler.now - start)) / (ordered * (nodes.length - 1))
    if (copies <= links.trafficFactor) return
    world.violate(
      'bounded traffic',
      `to order ${ordered} bytes on slow links, the orderers have sent each other ${sent} bytes; apart from heartbeats, that is ${copies.toFixed(2)} copies for each follower, and at most ${links.trafficFactor} are allowed`,
    )
  }
  const hasFaultyNodes = honest.length < nodes.length
  await world.settle(() => {
    if (!hasFaultyNodes) checkTraffic()
    const open = burst.filter(isOpen).length
    const reason = open > 0 ? `${open} of ${burst.length} envelopes are not ordered` : world.unsettled()
    return reason && `in a burst on slow links, ${reason}`
  }, RECOVERY_FACTOR * neededMs)
  if (violations.length > 0) return
  const next = honest.map((node) => clients.send(node))
  await world.settle(() => (next.some(isOpen) ? 'new envelopes are not ordered after a burst on slow links' : undefined))
  world.count(faultCounter(SLOW_LINKS))
  if (!hasFaultyNodes) world.count('bursts with bounded traffic')
  network.onTraffic = undefined
  network.healAll(latency)
}

function isOpen({ state, blocks }: EnvelopeRecord): boolean {
  return state === 'waiting' && blocks.length === 0
}

/**
 * Submits an envelope until it is ordered. Unlike the other clients, this one has no timeout, and waits for `statusMs` before it repeats
 * an envelope with an unknown outcome, so that every needless copy is the plugin's.
 */
function submit(world: World, record: EnvelopeRecord, home: SimNode, statusMs: number, rng: Rng): void {
  const { scheduler, plan, nodes, checker } = world
  if (!isOpen(record)) return
  const retry = (delay: number): void => void scheduler.after(delay, undefined, () => submit(world, record, home, statusMs, rng))
  const refused = (error: unknown): void => {
    const { code, duty } = error instanceof HeddleError ? error : { code: String(error), duty: 'fix-input' }
    world.trace.log(home.name, () => `refused ${record.name}: ${code}`, 'client')
    world.count(`answers ${code} in a burst`)
    if (duty === 'retry') retry(backoffDelay(record.attempts++, INITIAL_BACKOFF_MS, MAX_BACKOFF_MS) * rng.between(0.5, 1.5))
    else if (duty !== 'fix-input') retry(statusMs)
    // A plugin may refuse what its links cannot carry in time.
    else if (code === 'ORDER_TOO_LARGE' && record.size > 2 * plan.slowLinks!.size) record.state = 'refused'
    else world.violate('duties', `${home.name} refused ${record.name}, which is good, with ${code}`)
  }
  for (const node of plan.load.routing === 'all' ? nodes : [home])
    scheduler.after(0, node.incarnation, () => {
      const answer = node.state === 'up' ? node.host!.broadcast(record.bytes) : undefined
      if (node !== home) void answer?.catch(() => {})
      else if (answer === undefined) retry(MAX_BACKOFF_MS)
      else void answer.then(({ blockNumber }) => checker.acknowledged(node.name, record, blockNumber), refused)
    })
}
