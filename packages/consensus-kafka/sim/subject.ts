import kafka from '@heddle/consensus-kafka'
import type { BatchingOptions } from '@heddle/consensus-kit'
import { definePlugin, orderingFromLog } from '@heddle/consensus-kit'
import type { OrderingSubject, Rng, SimNode, SubjectHooks, World } from '@heddle/testkit/simulator'
import { mutants } from './mutants.ts'
import { SimTopic, type TopicTraits } from './sim-topic.ts'

/** One seed's setup: orderers on a simulated topic, or one orderer with the embedded log on a simulated disk. */
interface Options {
  readonly batching: Partial<BatchingOptions>
  readonly retryFor: number
  /** Append limits that are small enough to be reached. */
  readonly append?: { readonly records: number; readonly parallel: number }
  readonly topic?: TopicTraits
}

const BATCHING: readonly Partial<BatchingOptions>[] = [
  {},
  { loadThreshold: 1, idleTimeout: 10, maxDelay: 200 },
  { loadThreshold: 1000 },
  { loadThreshold: 0, maxDelay: 20 },
]
/** One in this many seeds uses the embedded log. */
const EMBEDDED_ONE_IN = 5

const subject: OrderingSubject = {
  name: 'kafka',
  plugin: kafka,
  plan(draw) {
    const batching = draw.pick(BATCHING)
    const retryFor = Math.round(draw.magnitude(100, 30_000))
    if (draw.int(1, EMBEDDED_ONE_IN) === 1) {
      // Corruption is detected and rejected; the only recovery is to restore a copy of the files.
      return { nodes: 1, options: { batching, retryFor }, lostDisks: 1 }
    }
    return {
      nodes: draw.pick([1, 2, 3, 3, 3, 5]),
      options: {
        batching,
        retryFor,
        topic: topicTraits(draw),
        append: { records: draw.pick([1, 5, 500]), parallel: draw.int(1, 3) },
      },
      settleTimeoutMs: 180_000,
      // An orderer stores nothing that is not in the log, so it can rebuild an empty disk.
      lostDisks: 1,
      actions: { 'leader-loss': 12, 'replicas-lost': 6, 'cut-off': 10, intrusion: 6 },
    }
  },
  prepare,
  minimum: (seeds) => ({
    acknowledged: seeds * 200,
    crashes: seeds * 2,
    'config changes': Math.floor(seeds / 2),
    'outcomes unknown': seeds,
    'envelopes ordered twice': seeds,
    'leaders lost': seeds,
    'uncommitted records lost': Math.floor(seeds / 2),
    'replicas lost': Math.floor(seeds / 3),
    'orderers cut off from the log': Math.floor(seeds / 2),
    'appends of unknown outcome': seeds,
    'answers of the log lost': Math.floor(seeds / 2),
    'records repeated': seeds,
    'offsets left out': seeds,
    'records shown late': seeds,
    'reads that failed': seeds,
    'records of another chain': Math.floor(seeds / 4),
    'records of an older configuration': Math.floor(seeds / 4),
    'cuts asked for': seeds,
  }),
  mutants,
}

export default subject

function topicTraits(draw: Rng): TopicTraits {
  const sometimes = (high: number): number => (draw.chance(0.5) ? draw.magnitude(high / 100, high) : 0)
  const latency = draw.magnitude(0.2, 50)
  return {
    latency,
    replication: draw.magnitude(0.2, 50),
    requestTime: Math.round(latency * 20 + draw.magnitude(50, 5_000)),
    lostAnswers: sometimes(0.2),
    lostRequests: sometimes(0.2),
    straggling: sometimes(0.1),
    repeats: sometimes(0.3),
    gaps: sometimes(0.5),
    late: sometimes(0.5),
    readErrors: sometimes(0.1),
    page: draw.pick([1, 3, 20, 500]),
  }
}

function prepare(world: World): SubjectHooks {
  const { batching, retryFor, append, topic: traits } = world.plan.options as Options
  const watch = (node: SimNode): void => countStatus(world, node)
  if (traits === undefined) return { optionsOf: () => ({ batching, timeouts: { retry: retryFor } }), observe: watch }
  const topic = new SimTopic(world, traits)
  return {
    plugin: definePlugin<'ordering', { readonly node: SimNode }>({
      name: kafka.name,
      provides: 'ordering',
      capabilities: kafka.capabilities,
      create: (_context, { node }) =>
        orderingFromLog({ provider: topic.provider(node), batching, append: { retryFor, ...append } }),
    }),
    optionsOf: (node) => ({ node }),
    observe: watch,
    act(action, number) {
      const time = 50 * 400 ** (number / 2 ** 32)
      if (action === 'leader-loss' && number % 2 === 0) topic.loseLeader(Math.round(time))
      else if (action === 'leader-loss') topic.loseLeaderWithRecords(Math.round(time))
      else if (action === 'replicas-lost') topic.shrink(Math.round(time))
      else if (action === 'cut-off') topic.partition(world.nodes[number % world.nodes.length]!, Math.round(time))
      else topic.writeForeignRecord()
    },
    heal: () => topic.heal(),
    settled: () => topic.isSettled,
  }
}

const known = new WeakMap<object, { skipped: number; asked: number }>()

/** Adds the counters in a node's status to the run's statistics. */
function countStatus(world: World, { host }: SimNode): void {
  if (host === undefined) return
  const { skipped, asked } = host.status().consensus as { skipped: number; asked: number }
  const before = known.get(host) ?? { skipped: 0, asked: 0 }
  if (skipped > before.skipped) world.count('records of an older configuration', skipped - before.skipped)
  if (asked > before.asked) world.count('cuts asked for', asked - before.asked)
  known.set(host, { skipped, asked })
}
