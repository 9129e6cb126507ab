import { seededRandom } from '@heddle/api/utilities'
import { definePlugin, type LogChannel, LogError, type LogRecord, type OrderedLog, orderingFromLog } from '@heddle/consensus-kit'
import { describe, expect, it } from 'vitest'
import { type MemoryLogFaults, MemoryLogs } from '../src/ordered-log-conformance/memory-log.ts'
import { channelInfo } from '../src/ordered-log-conformance/subject.ts'
import { orderedLogConformance } from '../src/ordered-log-conformance/suite.ts'
import { CHANNEL, Cluster } from '../src/ordering-conformance/cluster.ts'
import { textsOf } from '../src/ordering-conformance/plain-envelope.ts'
import { orderingConformance } from '../src/ordering-conformance/suite.ts'

const memory = [{ test: 'keeps records across a restart and accepts further appends', reason: 'it lives in memory' }]
/** The faults that do not make an append fail. */
const odd: MemoryLogFaults = { gaps: 0.3, duplicates: 0.2, lateTurns: 3 }
/** Adds failing appends, which orderingFromLog retries. */
const failing: MemoryLogFaults = { ...odd, lostResponses: 0.1, rejections: 0.1 }

for (const [name, faults] of Object.entries({ 'in memory': {}, 'in memory, with gaps, duplicates and late records': odd })) {
  orderedLogConformance(
    { describe, it },
    {
      name,
      create: async () => {
        const logs = new MemoryLogs(seededRandom(name), faults)
        return { provider: logs.provider(), another: async () => logs.provider(), dispose: async () => {} }
      },
      skips: memory,
    },
  )
}

const overLogs = definePlugin<'ordering', { logs: MemoryLogs }>({
  name: 'ordering-over-memory-logs',
  provides: 'ordering',
  capabilities: { faultModel: 'crash', simulable: false, nodes: { min: 1 } },
  create: (_context, { logs }) => orderingFromLog({ provider: logs.provider() }),
})

for (const [name, faults] of Object.entries({ 'a log': {}, 'a log with faults': failing })) {
  orderingConformance(
    { describe, it },
    {
      name: `over ${name}`,
      plugin: overLogs,
      prepare: async () => ({ options: { logs: new MemoryLogs(seededRandom(name), faults) } }),
    },
  )
}

describe('a log that lost the records after the last block', () => {
  /** Returns two orderers. The second has only the genesis block and cannot read the log from there. */
  async function behind(): Promise<Cluster> {
    const logs = new MemoryLogs(seededRandom('truncated'))
    const cluster = new Cluster({ plugin: overLogs, options: { logs }, nodes: 2, metadata: new Uint8Array(0) })
    await cluster.start()
    const [node, absent] = [cluster.node(0), cluster.node(1)]
    await absent.stop()
    for (let i = 0; i < 5; i++) await node.submit(await cluster.envelope(`missed${i}`))
    await node.submit(await cluster.configUpdate(node, 7))
    await node.submit(await cluster.envelope('last'))
    logs.truncate(CHANNEL, 1)
    return cluster
  }

  it('fetches the blocks from another orderer and resumes reading after them', async () => {
    const cluster = await behind()
    const [node, absent] = [cluster.node(0), cluster.node(1)]
    await absent.start()
    expect(textsOf(await absent.blocks(7)).slice(-1)).toEqual(['last'])
    const { blockNumber } = await absent.submit(await cluster.envelope('after'))
    await node.submit(await cluster.envelope('the other goes on'))
    const hashes = async (from: typeof node) => (await from.blocks(blockNumber + 1)).map((block) => block.hash())
    expect(await hashes(absent)).toEqual(await hashes(node))
    expect(absent.host.config.ordering.batchSize.maxMessageCount).toBe(7)
    await cluster.stop()
  })

  it('halts the orderer with LOG_TRUNCATED instead of skipping records when no orderer has the blocks', async () => {
    const cluster = await behind()
    await cluster.node(0).stop()
    const absent = cluster.node(1)
    await absent.start()
    await expect(absent.host.failed).rejects.toMatchObject({ code: 'LOG_TRUNCATED', duty: 'tell-operator' })
    expect(await absent.host.broadcast(await cluster.envelope('after')).catch(({ code }) => code)).toBe('ORDER_UNAVAILABLE')
    await cluster.stop()
  })

  it('can be replaced by a new log, which orderers read from its start once they have the earlier blocks', async () => {
    let logs = new MemoryLogs(seededRandom('lost'))
    let begins = 0
    const provider = {
      start: async () => {},
      stop: async () => {},
      startsAfterBlock: () => begins,
      open: (channel: string) => logs.provider().open(channel, channelInfo),
    }
    const plugin = definePlugin<'ordering', { logs: MemoryLogs }>({ ...overLogs, create: () => orderingFromLog({ provider }) })
    const cluster = new Cluster({ plugin, options: {}, nodes: 2, metadata: new Uint8Array(0) })
    await cluster.start()
    const [node, behind] = [cluster.node(0), cluster.node(1)]
    await behind.stop()
    for (let i = 0; i < 4; i++) await node.submit(await cluster.envelope(`old${i}`))
    const { blockNumber: last } = await node.submit(await cluster.configUpdate(node, 7))
    await node.stop()
    logs = new MemoryLogs(seededRandom('new'))
    begins = last
    await behind.start()
    const early = behind.submit(await cluster.envelope('early')).catch(({ code }) => code)
    expect(behind.host.status().notReadyReason).toMatch(/blocks up to 5 predate the ordered log/)
    await node.start()
    await early
    const { blockNumber } = await behind.submit(await cluster.envelope('new'))
    // From here on, positions refer to the new log.
    for (const each of cluster.nodes) {
      await each.stop()
      await each.start()
    }
    const { blockNumber: end } = await node.submit(await cluster.envelope('newer'))
    const hashes = async (from: typeof node) => (await from.blocks(end)).map((block) => block.hash())
    expect(await hashes(behind)).toEqual(await hashes(node))
    expect(blockNumber).toBeGreaterThan(last)
    expect(textsOf((await node.blocks(end)).slice(-1))).toEqual(['newer'])
    await cluster.stop()
  })

  it('is detected by a writer when the log restarts from the beginning', async () => {
    let logs = new MemoryLogs(seededRandom('emptied'))
    const open = async (channel: string, about: LogChannel): Promise<OrderedLog> => {
      const log = await logs.provider().open(channel, about)
      // Read by position, as from a table. Nothing appears until the log has regained its former length.
      async function* read(after: Uint8Array, signal: AbortSignal): AsyncGenerator<readonly LogRecord[]> {
        for await (const records of log.read(new Uint8Array(0), signal)) {
          const behind = records.filter(({ position }) => Buffer.compare(position, after) > 0)
          if (behind.length > 0) yield behind
        }
      }
      return { ...log, read }
    }
    const provider = { start: async () => {}, stop: async () => {}, open }
    const plugin = definePlugin<'ordering', { logs: MemoryLogs }>({ ...overLogs, create: () => orderingFromLog({ provider }) })
    const cluster = new Cluster({ plugin, options: {}, nodes: 1, metadata: new Uint8Array(0) })
    await cluster.start()
    const node = cluster.node(0)
    for (const text of ['one', 'two', 'three']) await node.submit(await cluster.envelope(text))
    await node.stop()
    logs = new MemoryLogs(seededRandom('empty'))
    await node.start()
    const outcome = node.submit(await cluster.envelope('four')).catch(({ code }) => code)
    await expect(node.host.failed).rejects.toMatchObject({ code: 'LOG_TRUNCATED', duty: 'tell-operator' })
    expect(await outcome).toBe('ORDER_OUTCOME_UNKNOWN')
    await cluster.stop()
  })
})

/** Returns a plugin whose records reach the log immediately, while a hook controls the response to each append. */
function withResponseHook(logs: MemoryLogs, answer: (appended: Promise<Uint8Array>) => Promise<Uint8Array>) {
  return definePlugin<'ordering'>({
    name: 'answers-in-hand',
    provides: 'ordering',
    capabilities: { faultModel: 'crash', simulable: false, nodes: { min: 1 } },
    create: () => {
      const provider = logs.provider()
      return orderingFromLog({
        append: { retryFor: 0 },
        provider: {
          start: () => provider.start(),
          stop: () => provider.stop(),
          open: async (channel, about) => {
            const log = await provider.open(channel, about)
            return { ...log, append: (records) => answer(log.append(records)) }
          },
        },
      })
    },
  })
}

describe('an acknowledgment', () => {
  it('waits for the log, even if the envelope is already in a durable block', async () => {
    const answer = Promise.withResolvers<void>()
    const plugin = withResponseHook(new MemoryLogs(seededRandom('gate')), async (appended) => {
      const position = await appended
      await answer.promise
      return position
    })
    const cluster = new Cluster({ plugin, options: {}, nodes: 1, metadata: new Uint8Array(0) })
    await cluster.start()
    const events: string[] = []
    const ordered = cluster
      .node(0)
      .submit(await cluster.envelope('one'))
      .then(() => events.push('acknowledged'))
    // Resolves when the block is durable.
    await cluster.node(0).blocks(1)
    await new Promise((resolve) => setImmediate(resolve))
    events.push('durable')
    answer.resolve()
    await ordered
    expect(events).toEqual(['durable', 'acknowledged'])
    await cluster.stop()
  })

  it('becomes ORDER_OUTCOME_UNKNOWN when the log does not confirm a visible record', async () => {
    const plugin = withResponseHook(new MemoryLogs(seededRandom('unconfirmed')), async (appended) => {
      await appended
      throw new LogError('LOG_OUTCOME_UNKNOWN', 'too few replicas have it')
    })
    const cluster = new Cluster({ plugin, options: {}, nodes: 1, metadata: new Uint8Array(0) })
    await cluster.start()
    const refused = cluster.node(0).submit(await cluster.envelope('one'))
    await expect(refused).rejects.toMatchObject({ code: 'ORDER_OUTCOME_UNKNOWN', duty: 'ask-status' })
    await cluster.node(0).blocks(1)
    await cluster.stop()
  })
})

describe('a log that appends some of the records before it finds one too large', () => {
  it('reports an unknown outcome for the other records, whatever the retry returns', async () => {
    const logs = new MemoryLogs(seededRandom('parts'))
    const reading = Promise.withResolvers<void>()
    const plugin = definePlugin<'ordering'>({
      name: 'appends-parts',
      provides: 'ordering',
      capabilities: { faultModel: 'crash', simulable: false, nodes: { min: 1 } },
      create: () =>
        orderingFromLog({
          append: { retryFor: 0 },
          provider: {
            start: async () => {},
            stop: async () => {},
            open: async (channel, about) => {
              const log = await logs.provider().open(channel, about)
              return {
                ...log,
                async append(records) {
                  if (records.length === 1) throw new LogError('LOG_UNAVAILABLE', 'the log is gone')
                  await log.append(records.slice(0, 1))
                  throw new LogError('LOG_RECORD_TOO_LARGE', 'the second is too large')
                },
                async *read(after, signal) {
                  await reading.promise
                  yield* log.read(after, signal)
                },
              }
            },
          },
        }),
    })
    const cluster = new Cluster({ plugin, options: {}, nodes: 1, metadata: new Uint8Array(0), batchSize: { maxMessageCount: 1 } })
    await cluster.start()
    const [one, two] = await cluster.envelopes(2)
    const answers = [one!, two!].map((each) =>
      cluster
        .node(0)
        .submit(each)
        .catch(({ code }: { code: string }) => code),
    )
    expect(await Promise.all(answers)).toEqual(['ORDER_OUTCOME_UNKNOWN', 'ORDER_OUTCOME_UNKNOWN'])
    reading.resolve()
    expect(textsOf(await cluster.node(0).blocks(1))).toEqual(['tx0'])
    await cluster.stop()
  })
})

describe('foreign records written to the log by mistake', () => {
  const records = ['hello', '{"id":1}', '\0\0\0\0\x01avro', '\x08\x01', '\x08\x02\x12\x01a'].map((text) =>
    Buffer.from(text, 'latin1'),
  )

  it('are skipped by all orderers, because they cannot be removed', async () => {
    const logs = new MemoryLogs(seededRandom('stranger'))
    const cluster = new Cluster({ plugin: overLogs, options: { logs }, nodes: 2, metadata: new Uint8Array(0) })
    await cluster.start()
    await cluster.node(0).submit(await cluster.envelope('before'))
    const log = await logs.provider().open(CHANNEL, { ...channelInfo, genesisHash: cluster.genesis.hash() })
    await log.append(records)
    const { blockNumber } = await cluster.node(1).submit(await cluster.envelope('after'))
    for (const node of [0, 1]) {
      expect(textsOf(await cluster.node(node).blocks(blockNumber))).toEqual(['before', 'after'])
      expect(cluster.node(node).host.status().consensus.foreign).toBe(records.length)
    }
    await cluster.stop()
  })

  it('are distinguished from damaged and newer-version records of the chain, which halt it', async () => {
    for (const damage of [
      (record: Buffer) => record.subarray(0, record.length - 14),
      (record: Buffer) => Buffer.concat([Buffer.of(0x08, 0x02), record.subarray(2)]),
    ]) {
      const logs = new MemoryLogs(seededRandom('damaged'))
      const cluster = new Cluster({ plugin: overLogs, options: { logs }, nodes: 1, metadata: new Uint8Array(0) })
      await cluster.start()
      await cluster.node(0).submit(await cluster.envelope('before'))
      const log = await logs.provider().open(CHANNEL, { ...channelInfo, genesisHash: cluster.genesis.hash() })
      for await (const [first] of log.read(new Uint8Array(0), new AbortController().signal)) {
        await log.append([damage(Buffer.from(first!.data))])
        break
      }
      await expect(cluster.node(0).host.failed).rejects.toMatchObject({ code: 'LOG_CORRUPT' })
      await cluster.stop()
    }
  })
})

describe('two chains that share a log by mistake', () => {
  it("skip each other's records", async () => {
    const provider = new MemoryLogs(seededRandom('shared')).provider()
    const logs = { provider: () => ({ ...provider, open: (name: string) => provider.open(name, channelInfo) }) }
    const clusters = ['one', 'two'].map((name) => {
      return new Cluster({ plugin: overLogs, options: { logs }, nodes: 2, metadata: Buffer.from(name) })
    })
    for (const cluster of clusters) await cluster.start()
    const last = await Promise.all(
      clusters.map(async (cluster, i) => {
        const envelopes = await cluster.envelopes(60, `${'ab'[i]}`)
        const ordered = await Promise.all(envelopes.map((each, n) => cluster.node(n).submit(each)))
        return Math.max(...ordered.map(({ blockNumber }) => blockNumber))
      }),
    )
    for (const [i, cluster] of clusters.entries()) {
      const texts = textsOf(await cluster.node(1).blocks(last[i]!))
      expect(new Set(texts).size).toBe(60)
      expect(texts.every((text) => text.startsWith('ab'[i]!))).toBe(true)
      expect(cluster.node(1).host.status().consensus.foreign).toBeGreaterThan(0)
      await cluster.stop()
    }
  })
})

it('the suite refuses a Byzantine plugin on a log, as a network does', async () => {
  const plugin = { ...overLogs, capabilities: { ...overLogs.capabilities, faultModel: 'byzantine' as const } }
  const options = { logs: new MemoryLogs(seededRandom('byzantine')) }
  const cluster = new Cluster({ plugin, options, nodes: 1, metadata: new Uint8Array(0) })
  await expect(cluster.start()).rejects.toMatchObject({ code: 'PLUGIN_NOT_SUITED' })
})
