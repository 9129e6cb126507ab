// The ordered log and the ordering plugin on a real broker.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import type { HeddleError } from '@heddle/api/utilities'
import kafka, { type KafkaOptions } from '@heddle/consensus-kafka'
import type { OrderedLogProvider } from '@heddle/consensus-kit'
import { orderedLogConformance, orderingConformance } from '@heddle/testkit'
import { beforeAll, describe, it, vi } from 'vitest'
import { kafkaLogs } from '../../../packages/consensus-kafka/src/cluster/kafka-logs.ts'
import { requiredSettings } from '../../../packages/consensus-kafka/src/cluster/topic-settings.ts'
import { GIVEN_BROKERS, startTestCluster, type TestCluster } from './test-cluster.ts'
import { channelInfo, environment, errorOf, MAX_RECORD_BYTES, provider, START, some, take, uniquePrefix } from './test-logs.ts'

const NAME = GIVEN_BROKERS.length > 0 ? 'the given cluster' : 'one broker'
const replicas = GIVEN_BROKERS.length > 0 ? 3 : 1

let cluster: TestCluster
beforeAll(async () => {
  cluster = await startTestCluster()
  return () => cluster.stop()
})

describe('topic settings', () => {
  const good = requiredSettings(MAX_RECORD_BYTES, replicas === 1 ? 1 : 2)
  const wrong: readonly { setting: string; value: string; partitions?: number }[] = [
    { setting: 'partitions', value: '2', partitions: 2 },
    { setting: 'unclean.leader.election.enable', value: 'true' },
    { setting: 'cleanup.policy', value: 'compact' },
    { setting: 'retention.ms', value: '604800000' },
    { setting: 'retention.bytes', value: '1073741824' },
    { setting: 'max.message.bytes', value: '1000000' },
  ]
  for (const { setting, value, partitions = 1 } of wrong) {
    it(`a topic with ${setting}=${value} is rejected`, async () => {
      const topic = `${uniquePrefix()}wrong`
      const configs = setting === 'partitions' ? good : { ...good, [setting]: value }
      await cluster.admin.createTopic(topic, partitions, replicas, configs)
      const logs = provider(cluster, { topics: { channel: topic } })
      const log = await logs.open('channel', channelInfo)
      const error = await errorOf(log.start())
      assert.equal(error.code, 'KAFKA_TOPIC_UNSUITED')
      const named = error.data.settings as { setting: string; value: string; needed: string }[]
      assert.deepEqual(
        named.map((each) => [each.setting, each.value]),
        [[setting, value]],
      )
      assert.ok(error.message.includes(setting) && error.message.includes(value) && named[0]!.needed.length > 0)
      await logs.stop()
    })
  }
  it('all wrong settings are reported together', async () => {
    const topic = `${uniquePrefix()}wrong`
    await cluster.admin.createTopic(topic, 1, replicas, { 'retention.ms': '1000000', 'unclean.leader.election.enable': 'true' })
    const logs = provider(cluster, { topics: { channel: topic } })
    const error = await errorOf((await logs.open('channel', channelInfo)).start())
    const named = (error.data.settings as { setting: string }[]).map(({ setting }) => setting)
    for (const setting of ['retention.ms', 'unclean.leader.election.enable', 'max.message.bytes'])
      assert.ok(named.includes(setting))
    await logs.stop()
  })
  it('a missing topic is an error when createTopics is off', async () => {
    const logs = provider(cluster, { createTopics: false })
    const error = await errorOf((await logs.open('channel', channelInfo)).start())
    assert.equal(error.code, 'KAFKA_TOPIC_MISSING')
    for (const [setting, value] of Object.entries(requiredSettings(MAX_RECORD_BYTES, replicas === 1 ? 1 : 2)))
      assert.ok(error.message.includes(`${setting}=${value}`), `${setting} is not named`)
    await logs.stop()
  })
  it('a correctly configured topic that an operator created is accepted', async () => {
    const topic = `${uniquePrefix()}right`
    await cluster.admin.createTopic(topic, 1, replicas, good)
    const logs = provider(cluster, { createTopics: false, topics: { channel: topic } })
    const log = await logs.open('channel', channelInfo)
    await log.start()
    await log.append(some(['a']))
    await log.stop()
    await logs.stop()
  })
  it('a topic with one replica is rejected without allowSingleBroker', async () => {
    const topic = `${uniquePrefix()}single`
    await cluster.admin.createTopic(topic, 1, 1, requiredSettings(MAX_RECORD_BYTES, 1))
    const strict = provider(cluster, { allowSingleBroker: false, topics: { channel: topic } })
    const error = await errorOf((await strict.open('channel', channelInfo)).start())
    assert.deepEqual(
      (error.data.settings as { setting: string }[]).map(({ setting }) => setting),
      ['replication.factor'],
    )
    await strict.stop()
    const lax = provider(cluster, { allowSingleBroker: true, topics: { channel: topic } })
    await (await lax.open('channel', channelInfo)).start()
    await lax.stop()
  })
  it('unreachable brokers are named in the error', async () => {
    const logs = kafkaLogs(
      { node: 'conformance', environment },
      { brokers: ['127.0.0.1:1'], timeouts: { start: 300, connect: 200 } },
    )
    const error = await errorOf((await logs.open('channel', channelInfo)).start())
    assert.equal(error.code, 'KAFKA_UNREACHABLE')
    assert.match(error.message, /127\.0\.0\.1:1/)
    await logs.stop()
  })
})

describe('retention, deletion and a lost tail', () => {
  const opened = async (more: KafkaOptions = {}) => {
    const topic = `${uniquePrefix()}channel`
    const logs = provider(cluster, { topics: { channel: topic }, ...more })
    const log = await logs.open('channel', channelInfo)
    await log.start()
    const stop = async (): Promise<void> => {
      await log.stop()
      await logs.stop()
    }
    return { topic, log, stop }
  }
  const numbered = (from: number, to: number): Uint8Array[] =>
    some(Array.from({ length: to - from }, (_, i) => `record ${from + i}`))

  it('records that retention deleted stop the reader with LOG_TRUNCATED', async () => {
    const { topic, log, stop } = await opened()
    const position = await log.append(numbered(0, 5))
    await log.append(numbered(5, 10))
    await cluster.admin.deleteRecords(topic, 7n)
    const error = await errorOf(take(log, position, 1))
    assert.deepEqual([error.code, error.duty], ['LOG_TRUNCATED', 'tell-operator'])
    const fromStart = await errorOf(take(log, START, 1))
    assert.equal(fromStart.code, 'LOG_TRUNCATED')
    await stop()
  })

  it('a reader continues when only consumed records were deleted', async () => {
    const { topic, log, stop } = await opened()
    const position = await log.append(numbered(0, 5))
    await log.append(numbered(5, 8))
    await cluster.admin.deleteRecords(topic, 5n)
    const read = await take(log, position, 3)
    assert.deepEqual(
      read.map(({ data }) => Buffer.from(data).toString()),
      ['record 5', 'record 6', 'record 7'],
    )
    await stop()
  })

  it('a lagging reader stops instead of skipping deleted records', async () => {
    const { topic, log, stop } = await opened({ requests: { fetchBytes: 1024 } })
    for (let i = 0; i < 40; i++) await log.append([Buffer.alloc(900, i + 1)])
    const seen: number[] = []
    const abort = new AbortController()
    const reading = (async () => {
      for await (const records of log.read(START, abort.signal)) {
        for (const { data } of records) seen.push(data[0]!)
        if (seen.length < 5 || seen.length > 10) continue
        await cluster.admin.deleteRecords(topic, 30n)
      }
    })()
    const error = await errorOf(reading)
    assert.equal(error.code, 'LOG_TRUNCATED')
    assert.deepEqual(
      seen,
      Array.from(seen, (_, i) => i + 1),
      'no gap in what was read',
    )
    assert.ok(seen.length < 30)
    await stop()
  })

  it('records that compaction removed stop a later reader, even after compaction is disabled', async () => {
    const { topic, log, stop } = await opened()
    const small = { 'segment.bytes': '1048576', 'min.cleanable.dirty.ratio': '0' }
    await cluster.admin.configure(topic, small)
    for (let i = 0; i < 4; i++) await log.append([Buffer.alloc(700_000, i + 1)])
    await cluster.admin.configure(topic, { 'cleanup.policy': 'compact' })
    // The log cleaner runs every 15 seconds; until then nothing is missing.
    const read = async (): Promise<HeddleError | undefined> =>
      take(log, START, 4).then(
        () => undefined,
        (error: HeddleError) => error,
      )
    let error = await read()
    for (let left = 60; error === undefined && left > 0; left--) {
      await sleep(1_000)
      error = await read()
    }
    await cluster.admin.configure(topic, { 'cleanup.policy': 'delete' })
    assert.deepEqual([error?.code, (await read())?.code], ['LOG_TRUNCATED', 'LOG_TRUNCATED'])
    await stop()
  })

  it('a deleted and recreated topic stops the reader', async () => {
    const { topic, log, stop } = await opened()
    const position = await log.append(numbered(0, 5))
    const reading = errorOf(take(log, position, 1))
    await cluster.admin.deleteTopic(topic)
    await retry(() => cluster.admin.createTopic(topic, 1, replicas, requiredSettings(MAX_RECORD_BYTES, Math.min(2, replicas))))
    const error = await reading
    assert.equal(error.code, 'LOG_TRUNCATED')
    await stop()
  })

  it('a lost and overwritten tail is detected after a restart', async () => {
    const { topic, log, stop } = await opened()
    const position = await log.append(numbered(0, 5))
    await stop()
    await cluster.admin.deleteTopic(topic)
    await retry(() => cluster.admin.createTopic(topic, 1, replicas, requiredSettings(MAX_RECORD_BYTES, Math.min(2, replicas))))
    const logs = provider(cluster, { topics: { channel: topic } })
    const other = await logs.open('channel', channelInfo)
    await other.start()
    const shorter = await errorOf(take(other, position, 1))
    assert.equal(shorter.code, 'LOG_TRUNCATED')
    // A log that cannot resume reading rejects appends.
    assert.equal((await errorOf(other.append(numbered(100, 101)))).code, 'LOG_NOT_READY')
    const writer = await logs.open('channel', channelInfo)
    await writer.start()
    await writer.append(numbered(100, 110))
    await writer.stop()
    const error = await errorOf(take(other, position, 1))
    assert.equal(error.code, 'LOG_TRUNCATED')
    await other.stop()
    await logs.stop()
  })

  it('an oversized record is rejected, and the log continues', async () => {
    const { log, stop } = await opened()
    const error = await errorOf(log.append([new Uint8Array(MAX_RECORD_BYTES + 1000).fill(7)]))
    assert.deepEqual([error.code, error.duty], ['LOG_RECORD_TOO_LARGE', 'fix-input'])
    await log.append(some(['after']))
    assert.deepEqual(
      (await take(log, START, 1)).map(({ data }) => Buffer.from(data).toString()),
      ['after'],
    )
    await stop()
  })
})

describe.concurrent('quotas', () => {
  /** Opens a log whose quota the returned record exceeds by about seven seconds, beyond Kafka's window of ten. */
  const throttled = async (key: 'consumer_byte_rate' | 'producer_byte_rate') => {
    const clientId = uniquePrefix()
    await cluster.admin.setQuota(clientId, key, 50_000)
    const logs = provider(cluster, { clientId })
    const log = await logs.open('channel', channelInfo)
    await log.start()
    const raise = (): Promise<void> => cluster.admin.setQuota(clientId, key, 1e9)
    return { log, record: new Uint8Array(880_000), raise, [Symbol.asyncDispose]: () => log.stop().then(() => logs.stop()) }
  }

  it('a record that the quota withholds makes the log not ready, until the quota is raised', async () => {
    await using quota = await throttled('consumer_byte_rate')
    const { log, record } = quota
    await log.append([record])
    const reading = take(log, START, 2)
    await vi.waitFor(() => assert.match(log.notReadyReason ?? '', /consumer_byte_rate/), 30_000)
    assert.equal((await errorOf(log.append(some(['refused'])))).code, 'LOG_NOT_READY')
    await quota.raise()
    await vi.waitFor(() => assert.equal(log.notReadyReason, undefined), 60_000)
    await log.append(some(['a']))
    assert.deepEqual(
      (await reading).map(({ data }) => data.length),
      [record.length, 1],
    )
  })

  it('appends are refused, with a known outcome, while the broker ignores them', async () => {
    await using quota = await throttled('producer_byte_rate')
    const { log, record } = quota
    await log.append([record])
    assert.match(log.notReadyReason ?? '', /producer_byte_rate/)
    assert.equal((await errorOf(log.append(some(['refused'])))).code, 'LOG_NOT_READY')
    await vi.waitFor(() => assert.equal(log.notReadyReason, undefined), 60_000)
    await log.append(some(['a']))
    assert.deepEqual(
      (await take(log, START, 2)).map(({ data }) => data.length),
      [record.length, 1],
    )
  })
})

for (const compression of ['gzip', 'snappy', 'lz4', 'zstd'] as const) {
  it(`records compressed with ${compression} round-trip`, async () => {
    const logs = provider(cluster, { compression })
    const log = await logs.open('channel', channelInfo)
    await log.start()
    const records = Array.from({ length: 50 }, (_, i) => Buffer.from(`record ${i} `.repeat(i + 1)))
    await log.append(records)
    const read = await take(log, START, 50)
    assert.deepEqual(
      read.map(({ data }) => Buffer.from(data).toString()),
      records.map(String),
    )
    const after = await take(log, read[20]!.position, 29)
    assert.deepEqual(
      after.map(({ data }) => Buffer.from(data).toString()),
      records.slice(21).map(String),
    )
    await log.stop()
    await logs.stop()
  })
}

it('batches that the broker compresses, or stamps with its own time, keep their records and positions', async () => {
  for (const compression of ['gzip', 'snappy', 'lz4', 'zstd']) {
    const topic = `${uniquePrefix()}rewritten`
    await cluster.admin.createTopic(topic, 1, replicas, {
      ...requiredSettings(MAX_RECORD_BYTES, Math.min(2, replicas)),
      'compression.type': compression,
      'message.timestamp.type': 'LogAppendTime',
    })
    const logs = provider(cluster, { topics: { channel: topic } })
    const log = await logs.open('channel', channelInfo)
    await log.start()
    // Brokers compress in blocks of up to 64 KiB.
    const records = Array.from({ length: 20 }, (_, i) => `record ${i} `.repeat(2000))
    const position = await log.append(some(records))
    const read = await take(log, START, records.length)
    assert.deepEqual(
      [read.map(({ data }) => Buffer.from(data).toString()), read.at(-1)!.position],
      [records, position],
      compression,
    )
    await log.stop()
    await logs.stop()
  }
})

orderedLogConformance(
  { describe, it },
  {
    name: NAME,
    largest: MAX_RECORD_BYTES,
    create: async () => {
      const providers: OrderedLogProvider[] = []
      const topicPrefix = uniquePrefix()
      const another = async (): Promise<OrderedLogProvider> => {
        const created = provider(cluster, { topicPrefix })
        providers.push(created)
        return created
      }
      const stop = async (): Promise<void> => {
        for (const each of providers.splice(0)) await each.stop()
      }
      return {
        provider: await another(),
        another,
        reopen: async () => {
          await stop()
          return another()
        },
        dispose: stop,
      }
    },
  },
)

for (const nodes of [1, 3])
  orderingConformance(
    { describe, it },
    {
      name: `${NAME}, ${nodes} orderer${nodes === 1 ? '' : 's'}`,
      plugin: kafka,
      nodes,
      prepare: async () => ({ options: { ...cluster.options, brokers: cluster.brokers, topicPrefix: uniquePrefix() } }),
    },
  )

/** Retries, because a deleted topic's name stays in use for a moment. */
async function retry(work: () => Promise<void>): Promise<void> {
  for (let left = 50; ; left--) {
    try {
      await work()
      return
    } catch (error) {
      if (left === 0) throw error
      await sleep(100)
    }
  }
}
