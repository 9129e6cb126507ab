import assert from 'node:assert/strict'
import { BlockMetadataIndex, HeaderType, Metadata } from '@heddle/api/model'
import type { Plugin } from '@heddle/api/utilities'
import { OrderError, type OrderingCapabilities } from '@heddle/consensus-kit'
import { retrying } from '../backend.ts'
import type { PluginOptions } from '../conformance/fixture.ts'
import { fuzzProtocol, protocolOf } from '../fuzzer/fuzz.ts'
import { NotTested, needs, type Rules, registerSuite, type Skip, type SuiteOptions, type TestApi } from '../test-api.ts'
import { awaiting } from '../wait.ts'
import { unwatched } from '../watched.ts'
import { Cluster, type ClusterNode, type ClusterOptions, genesisNodes } from './cluster.ts'
import { failoverTests, memberTests } from './member-tests.ts'
import { migrationTests, multiNodeMigrationTests } from './migration-tests.ts'
import { textsOf } from './plain-envelope.ts'

/** An ordering plugin under test. */
export interface OrderingSuite extends SuiteOptions {
  readonly name: string
  /** The plugin, with any type of options. */
  // biome-ignore lint/suspicious/noExplicitAny: a suite takes plugins of all option types
  readonly plugin: Plugin<'ordering', any>
  /**
   * Returns the plugin options for one test, and disposes of the resources behind them, such as a broker or an
   * in-memory log. The nodes of a test share the options; tests do not.
   */
  readonly prepare?: () => Promise<{ readonly options: unknown; dispose?(): Promise<void> }>
  /** The number of orderers in a test. Default: one for the fault model `none`, three for `crash`, four for `byzantine`, within the plugin's limits. */
  readonly nodes?: number
  /** Returns the channel's consensus metadata. Default: the plugin's `genesisMetadata`, or none. */
  readonly metadata?: (names: readonly string[]) => Uint8Array
}

const DEFAULT_NODES: Readonly<Record<OrderingCapabilities['faultModel'], number>> = { none: 1, crash: 3, byzantine: 4 }

/** Returns the number of orderers that is nearest to `wanted` among those that a plugin declares. */
export function withinLimits(wanted: number, { nodes }: OrderingCapabilities): number {
  return Math.min(Math.max(wanted, nodes.min), nodes.max ?? Number.POSITIVE_INFINITY)
}

interface Subject {
  /** Returns the plugin's options, whose resources are released after the test. */
  options(): Promise<unknown>
  /** Starts a cluster, which is stopped after the test. */
  cluster(given?: Pick<ClusterOptions, 'batchSize' | 'batchTimeout' | 'startsWith'>): Promise<Cluster>
}

type Test = (subject: Subject) => Promise<void>

/** Returns the highest block number among the acknowledgments. */
const highest = (ordered: readonly { readonly blockNumber: number }[]): number =>
  Math.max(...ordered.map(({ blockNumber }) => blockNumber))

/** Summarizes what orderers must agree on: the header, the data and the signed metadata. */
function agreed(node: { readonly number: number; encode(): Uint8Array }, metadata: Uint8Array, hash: Uint8Array): string {
  return `${node.number} ${Buffer.from(hash).toString('hex')} ${Buffer.from(Metadata.decode(metadata).value).toString('hex')}`
}

async function chain(node: ClusterNode, to: number): Promise<string[]> {
  const blocks = await node.blocks(to)
  return blocks.map((block) => agreed(block, block.metadataAt(BlockMetadataIndex.SIGNATURES), block.hash()))
}

async function outcomeOf(promise: Promise<unknown>): Promise<'ordered' | OrderError> {
  try {
    await promise
    return 'ordered'
  } catch (error) {
    assert.ok(error instanceof OrderError, `a submission must be rejected with an OrderError, not with ${String(error)}`)
    assert.ok(['retry', 'ask-status', 'fix-input'].includes(error.duty), `${error.code} has the unexpected duty ${error.duty}`)
    return error
  }
}

/** When an envelope reaches the plugin: just before a config update, just behind it, or after it has taken effect. */
const MOMENTS = ['before', 'behind', 'after']

const commonTests: Readonly<Record<string, Test>> = {
  'an acknowledgment identifies the block that contains the envelope': async ({ cluster }) => {
    const { nodes, envelope } = bound(await cluster())
    const { blockNumber } = await nodes[0]!.submit(await envelope('one'))
    const blocks = await nodes[0]!.blocks(blockNumber)
    assert.deepEqual(textsOf(blocks.slice(-1)), ['one'])
  },

  'a single envelope does not wait for the batch timeout': async ({ cluster }) => {
    const running = await cluster({ batchTimeout: 3_600_000 })
    for (const node of running.nodes) await node.submit(await running.envelope(`from ${node.name}`))
  },

  'a burst does not wait for the batch timeout': async ({ cluster }) => {
    const running = await cluster({ batchTimeout: 3_600_000 })
    const envelopes = await running.envelopes(100)
    await Promise.all(envelopes.map((each, i) => running.node(i).submit(each)))
  },

  'orders all concurrent envelopes, in the same order on all nodes': async ({ cluster }) => {
    const running = await cluster({ batchSize: { maxMessageCount: 20 } })
    const envelopes = await running.envelopes(400)
    const last = highest(await Promise.all(envelopes.map((each, i) => running.node(i).submit(each))))
    const chains = await Promise.all(running.nodes.map((node) => chain(node, last)))
    for (const other of chains) assert.deepEqual(other, chains[0])
    const texts = new Set(textsOf(await running.node(0).blocks(last)))
    assert.deepEqual(
      [...envelopes.keys()].filter((i) => !texts.has(`tx${i}`)),
      [],
      'acknowledged envelopes are missing from the chain',
    )
  },

  'batches several envelopes per block under load': async ({ cluster }) => {
    const running = await cluster()
    const envelopes = await running.envelopes(300)
    const last = highest(await Promise.all(envelopes.map((each) => running.node(0).submit(each))))
    assert.ok(last < envelopes.length / 2, `${envelopes.length} envelopes produced ${last} blocks`)
  },

  'no block exceeds MaxMessageCount': async ({ cluster }) => {
    const running = await cluster({ batchSize: { maxMessageCount: 3 } })
    const envelopes = await running.envelopes(50)
    const last = highest(await Promise.all(envelopes.map((each, i) => running.node(i).submit(each))))
    for (const block of await running.node(0).blocks(last)) assert.ok(block.data.length <= 3, 'a block has too many envelopes')
  },

  'no block of several envelopes exceeds PreferredMaxBytes, and a larger envelope gets its own block': async ({ cluster }) => {
    const limit = 4_000
    const running = await cluster({ batchSize: { preferredMaxBytes: limit } })
    const sizes = Array.from({ length: 40 }, (_, i) => (i % 8 === 7 ? 5_000 : 700 + i))
    const envelopes = await Promise.all(sizes.map((size, i) => running.envelope(`tx${i}`, size)))
    const last = highest(await Promise.all(envelopes.map((each, i) => running.node(i).submit(each))))
    for (const block of (await running.node(0).blocks(last)).slice(1)) {
      const bytes = block.data.map((_, i) => block.envelope(i).payload.length + block.envelope(i).signature.length)
      const total = bytes.reduce((sum, each) => sum + each, 0)
      assert.ok(bytes.length === 1 || total <= limit, `block ${block.number} holds ${bytes.length} envelopes of ${total} bytes`)
    }
  },

  'acknowledged envelopes survive a power failure of all nodes': async ({ cluster }) => {
    const running = await cluster({ batchSize: { maxMessageCount: 10 } })
    const acknowledged: string[] = []
    const envelopes = await running.envelopes(120)
    const half = Promise.withResolvers<void>()
    const outcomes = envelopes.map((each, i) =>
      outcomeOf(
        running
          .node(i)
          .submit(each)
          .then(() => {
            if (acknowledged.push(`tx${i}`) === 60) half.resolve()
          }),
      ),
    )
    await awaiting(() => `60 envelopes to be acknowledged; ${acknowledged.length} are`, half.promise)
    const promised = [...acknowledged]
    await Promise.all(running.nodes.map((node) => node.crash()))
    await Promise.all(outcomes)
    await running.start()
    const { blockNumber } = await running.node(0).submit(await running.envelope('after'))
    const texts = new Set(textsOf(await running.node(0).blocks(blockNumber)))
    assert.deepEqual(
      promised.filter((text) => !texts.has(text)),
      [],
      'acknowledged envelopes were lost',
    )
  },

  'resumes at the same height after a restart': async ({ cluster }) => {
    const running = await cluster()
    const before = highest(await Promise.all((await running.envelopes(5)).map((each) => running.node(0).submit(each))))
    const expected = await chain(running.node(0), before)
    for (let round = 0; round < 2; round++) {
      await running.stop()
      await running.start()
      assert.equal(running.node(0).host.height, before + 1, 'a restart alone must not create blocks')
    }
    const { blockNumber } = await running.node(0).submit(await running.envelope('after'))
    assert.equal(blockNumber, before + 1)
    assert.deepEqual(await chain(running.node(0), before), expected)
    assert.deepEqual(textsOf(await running.node(0).blocks(blockNumber)).at(-1), 'after')
  },

  'orders or deduplicates a resent envelope, and never rejects or loses it': async ({ cluster }) => {
    const running = await cluster()
    const bytes = await running.envelope('twice')
    // The host answers most copies itself. The plugin gets one if the first caller has given up, or if it arrives at another node.
    const patience = new AbortController()
    const abandoned = await running.node(0).hold(bytes, patience.signal)
    patience.abort()
    const resent = await running.node(0).hold(bytes)
    abandoned().catch(() => {})
    const first = await Promise.all([resent(), ...running.nodes.map((node) => node.submit(bytes))])
    const later = await running.node(0).submit(bytes)
    const texts = textsOf(await running.node(0).blocks(highest([...first, later])))
    assert.ok(texts.length >= 1 && texts.every((text) => text === 'twice'), 'the resent envelope was lost or altered')
  },

  'puts a config envelope in its own block and applies it on all nodes': async ({ cluster }) => {
    const running = await cluster()
    const update = await running.configUpdate(running.node(0), 7)
    const [config, ...others] = await Promise.all([
      running.node(0).submit(update),
      ...(await running.envelopes(30)).map((each, i) => running.node(i).submit(each)),
    ])
    const last = highest([config, ...others])
    const block = (await running.node(0).blocks(last))[config.blockNumber]!
    assert.deepEqual([block.data.length, block.envelope(0).type], [1, HeaderType.CONFIG])
    const after = await running.node(0).submit(await running.envelope('after'))
    for (const node of running.nodes) {
      await node.blocks(after.blockNumber)
      const { sequence, ordering } = node.host.config
      assert.deepEqual([sequence, ordering.batchSize.maxMessageCount], [1, 7])
    }
  },

  'orders only one of two config updates based on the same config': async ({ cluster }) => {
    const running = await cluster()
    for (const [round, isConcurrent] of [true, false].entries()) {
      const [first, second] = [running.node(round), running.node(round + 1)]
      const update = (node: ClusterNode, i: number) => running.configUpdate(node, 10 * round + 7 + i)
      const [one, other] = [await update(first, 0), await update(second, 1)]
      // A host passes on one update at a time, so holding one would block the other on the same node.
      const submitOther = first === second ? () => second.submit(other) : await second.hold(other)
      const earlier = outcomeOf(first.submit(one))
      if (!isConcurrent) await earlier
      const outcomes = await Promise.all([earlier, outcomeOf(submitOther())])
      assert.deepEqual(outcomes.map((each) => (each === 'ordered' ? each : each.duty)).sort(), ['fix-input', 'ordered'])
      await running.settled()
      for (const { host } of running.nodes) assert.equal(host.config.sequence, round + 1)
    }
  },

  'rechecks an envelope that a config update has overtaken, wherever it was waiting': async ({ cluster }) => {
    const running = await cluster({ batchSize: { maxMessageCount: 100 } })
    const limit = 50_000
    for (const [i, node] of running.nodes.entries()) {
      const envelopes: { text: string; moment: string; size: number; submit(): Promise<unknown> }[] = []
      for (const each of new Set([node, running.node(i + 1)]))
        for (const moment of MOMENTS)
          for (const size of [0, 0, 0, limit]) {
            const text = `${i}-${envelopes.length}`
            envelopes.push({ text, moment, size, submit: await each.hold(await running.envelope(text, size)) })
          }
      const configure = await node.hold(
        await running.configUpdate(node, 2, { absoluteMaxBytes: limit, preferredMaxBytes: limit }),
      )
      const outcomes = new Map<string, ReturnType<typeof outcomeOf>>()
      const release = (now: string): void => {
        for (const { text, moment, submit } of envelopes) if (moment === now) outcomes.set(text, outcomeOf(submit()))
      }
      release('before')
      const configured = configure()
      release('behind')
      const { blockNumber } = await configured
      await running.settled()
      release('after')
      await Promise.all(outcomes.values())
      const blocks = await node.blocks(await running.settled())
      const later = blocks.slice(blockNumber + 1)
      assert.ok(
        later.every(({ data }) => data.length <= 2),
        'a block after the update exceeds the new MaxMessageCount',
      )
      for (const { text, moment, size } of envelopes) {
        const outcome = await outcomes.get(text)!
        const what = `an envelope that reached the plugin ${moment} the update`
        assert.ok(size === 0 || !textsOf(later).includes(text), `${what} was ordered, although the new config forbids it`)
        if (outcome === 'ordered') assert.ok(textsOf(blocks).includes(text), `${what} was acknowledged but lost`)
        else assert.ok(size > 0 || outcome.duty !== 'fix-input', `${what} is still valid, but was rejected with ${outcome.code}`)
      }
      await node.submit(await running.configUpdate(node, 100, { absoluteMaxBytes: 10 * limit }))
      await running.settled()
    }
  },

  'orders consecutive config updates interleaved with transactions': async ({ cluster }) => {
    const running = await cluster()
    for (let count = 11; count <= 15; count++) {
      const traffic = (await running.envelopes(10, `before${count}-`)).map((each, i) => running.node(i).submit(each))
      const config = running.node(0).submit(await running.configUpdate(running.node(0), count))
      await Promise.all([config, ...traffic])
    }
    assert.equal(running.node(0).host.config.sequence, 5)
  },

  'stop settles every pending submission with a duty': async ({ cluster }) => {
    const running = await cluster({ batchSize: { maxMessageCount: 10 } })
    const envelopes = await running.envelopes(100)
    const outcomes = envelopes.map((each) => outcomeOf(running.node(0).submit(each)))
    await running.stop()
    const refused = (await Promise.all(outcomes)).filter((each) => each !== 'ordered')
    for (const error of refused) assert.ok((error as OrderError).duty !== 'fix-input', 'stop must not blame the submitter')
  },

  'never orders an envelope that it rejected with the duty retry': async ({ cluster }) => {
    const running = await cluster({ batchSize: { maxMessageCount: 10 } })
    const envelopes = await running.envelopes(100)
    const outcomes = envelopes.map((each) => outcomeOf(running.node(0).submit(each)))
    // Stop midway, when some envelopes are ordered, some are in flight and some are still queued.
    await Promise.race(outcomes)
    await running.stop()
    const answers = await Promise.all(outcomes)
    await running.start()
    const { blockNumber } = await running.node(0).submit(await running.envelope('after'))
    const texts = new Set(textsOf(await running.node(0).blocks(blockNumber)))
    answers.forEach((each, i) => {
      if (each === 'ordered') assert.ok(texts.has(`tx${i}`), `tx${i} was acknowledged but lost`)
      else if (each.duty === 'retry') assert.ok(!texts.has(`tx${i}`), `tx${i} was rejected with ${each.code} but is in the chain`)
    })
  },

  'keeps ordering when callers abort at any time': async ({ cluster }) => {
    const running = await cluster()
    const envelopes = await running.envelopes(50)
    const aborts = envelopes.map(() => new AbortController())
    const outcomes = envelopes.map((each, i) => outcomeOf(running.node(i).submit(each, aborts[i]!.signal)))
    for (const [i, abort] of aborts.entries()) {
      if (i % 3 === 0) abort.abort()
      await Promise.resolve()
    }
    await Promise.all(outcomes)
    await running.node(0).submit(await running.envelope('after'))
  },

  'returns its status as plain data': async ({ cluster }) => {
    const running = await cluster()
    await running.node(0).submit(await running.envelope('one'))
    const status = running.node(0).host.status()
    assert.deepEqual(JSON.parse(JSON.stringify(status.consensus)), status.consensus)
  },
}

/** Waits until every node has ordered an envelope. A member of a new channel may need all others once, so none may fail earlier. */
async function formed(running: Cluster): Promise<void> {
  for (const node of running.nodes) await node.submit(await running.envelope(`from ${node.name}`))
}

const multiNodeTests: Readonly<Record<string, Test>> = {
  ...multiNodeMigrationTests,

  'a node that was down catches up': async ({ cluster }) => {
    const running = await cluster()
    const absent = running.nodes.at(-1)!
    await formed(running)
    await absent.stop()
    const last = highest(
      await Promise.all((await running.envelopes(20)).map((each) => retrying(() => running.node(0).submit(each)))),
    )
    await absent.start()
    assert.deepEqual(await chain(absent, last), await chain(running.node(0), last))
    await retrying(async () => absent.submit(await running.envelope('after')))
  },

  'keeps ordering and loses nothing acknowledged when one node crashes': async ({ cluster }) => {
    const running = await cluster({ batchSize: { maxMessageCount: 10 } })
    await formed(running)
    const envelopes = await running.envelopes(90)
    const victim = running.nodes.at(-1)!
    const outcomes = envelopes.map((each, i) => outcomeOf(running.node(i).submit(each)))
    await running.node(0).submit(await running.envelope('during'))
    await victim.crash()
    const answers = await Promise.all(outcomes)
    await retrying(async () => running.node(0).submit(await running.envelope('without')))
    await victim.start()
    const { blockNumber } = await retrying(async () => victim.submit(await running.envelope('again')))
    const texts = new Set(textsOf(await running.node(0).blocks(blockNumber)))
    const lost = answers.flatMap((each, i) => (each === 'ordered' && !texts.has(`tx${i}`) ? [`tx${i}`] : []))
    assert.deepEqual(lost, [], 'acknowledged envelopes were lost')
    assert.deepEqual(await chain(victim, blockNumber), await chain(running.node(0), blockNumber))
  },
}

/** The reason for skipping the tests that need several nodes. */
const ONE_NODE = 'the cluster has a single node'

/**
 * Registers the conformance tests of an ordering plugin. They run through core's ordering host, with nodes that stop,
 * crash and lose unsynced data. The plugin's capabilities determine which tests apply.
 *
 * @example
 * orderingConformance({ describe, it }, { name: 'solo', plugin: solo })
 */
export function orderingConformance(api: TestApi, suite: OrderingSuite): void {
  const { plugin } = suite
  const nodes = suite.nodes ?? withinLimits(DEFAULT_NODES[plugin.capabilities.faultModel], plugin.capabilities)
  const names = Array.from({ length: nodes }, (_, i) => `orderer${i}`)
  const alone: readonly Skip[] = nodes > 1 ? [] : Object.keys(multiNodeTests).map((test) => ({ test, reason: ONE_NODE }))
  const { faultModel } = plugin.capabilities
  const isTolerant = faultModel !== 'none' && nodes >= DEFAULT_NODES[faultModel]
  const fragile = isTolerant
    ? []
    : Object.keys(failoverTests).map((test) => ({ test, reason: 'the cluster tolerates no failure' }))
  const protocolTests: Rules<Subject> = {
    'a protocol on orderingFromQuorum withstands the fuzzer': needs('quorum', async ({ options }: Subject) => {
      const given = (await options()) as PluginOptions
      if ((await protocolOf(plugin, given)) === undefined) throw NotTested.without('quorum')
      const [violation] = (await fuzzProtocol(plugin, { options: given })).violations
      if (violation !== undefined)
        throw new Error(`${violation.explanation}\`heddle plugin fuzz\` saves this schedule, and draws it.`)
    }),
  }
  const disposals = new WeakMap<Subject, (() => Promise<void>)[]>()
  registerSuite<Subject>(
    api,
    {
      name: `ordering: ${suite.name}`,
      create: () => {
        const cleanups: (() => Promise<void>)[] = []
        const subject: Subject = {
          async options() {
            const prepared = (await suite.prepare?.()) ?? { options: {} }
            cleanups.push(async () => prepared.dispose?.())
            return prepared.options
          },
          async cluster(given = {}) {
            const options = await subject.options()
            const metadata =
              suite.metadata?.(names) ?? plugin.genesisMetadata?.(genesisNodes(names), options as never) ?? new Uint8Array(0)
            const cluster = unwatched(new Cluster({ plugin, options, nodes, metadata, ...given }))
            cleanups.push(() => cluster.stop())
            await cluster.start()
            return cluster
          },
        }
        disposals.set(subject, cleanups)
        return subject
      },
      dispose: async (subject) => {
        for (const clean of (disposals.get(subject) ?? []).reverse()) await clean()
      },
      rules: {
        ...commonTests,
        ...memberTests,
        ...migrationTests,
        ...multiNodeTests,
        ...failoverTests,
        ...(faultModel === 'byzantine' && protocolTests),
      },
      // The rules look for these themselves.
      features: () => ({ forget: true, quorum: true }),
    },
    { ...suite, skips: [...alone, ...fragile, ...(suite.skips ?? [])] },
  )
}

function bound(cluster: Cluster): { nodes: readonly ClusterNode[]; envelope: Cluster['envelope'] } {
  return { nodes: cluster.nodes, envelope: (text, size) => cluster.envelope(text, size) }
}
