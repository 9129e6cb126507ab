// @module-tag extended
import assert from 'node:assert/strict'
import { beforeAll, describe, it, vi } from 'vitest'
import { requiredSettings } from '../../../packages/consensus-kafka/src/cluster/topic-settings.ts'
import { campaign } from '../support/faults/campaign.ts'
import { isFull } from '../support/settings.ts'
import { ClusterAdmin } from './cluster-admin.ts'
import { KafkaCluster } from './kafka-cluster.ts'
import { kafkaClassPath } from './kafka-jars.ts'
import { brokerKills } from './scenarios.ts'
import { GIVEN_BROKERS, log } from './test-cluster.ts'
import { channelInfo, errorOf, MAX_RECORD_BYTES, provider, some, uniquePrefix } from './test-logs.ts'

describe.skipIf(GIVEN_BROKERS.length > 0)('three brokers', () => {
  let cluster: KafkaCluster
  let admin: ClusterAdmin
  beforeAll(async () => {
    cluster = await KafkaCluster.start({ brokers: 3, classPath: kafkaClassPath(log) })
    admin = new ClusterAdmin(() => cluster.addresses)
    return () => cluster.stop()
  })
  const target = () => ({ brokers: cluster.addresses, options: {} })

  for (const value of ['1', '3']) {
    it(`a topic with min.insync.replicas=${value} of 3 replicas is rejected`, async () => {
      const topic = `${uniquePrefix()}wrong`
      await admin.createTopic(topic, 1, 3, { ...requiredSettings(MAX_RECORD_BYTES, 2), 'min.insync.replicas': value })
      const logs = provider(target(), { topics: { channel: topic } })
      const error = await errorOf((await logs.open('channel', channelInfo)).start())
      const named = error.data.settings as { setting: string; value: string }[]
      assert.deepEqual(
        named.map((each) => [each.setting, each.value]),
        [['min.insync.replicas', value]],
      )
      await logs.stop()
    })
  }
  it('a topic with replication.factor=2 is rejected', async () => {
    const topic = `${uniquePrefix()}wrong`
    await admin.createTopic(topic, 1, 2, requiredSettings(MAX_RECORD_BYTES, 1))
    const logs = provider(target(), { topics: { channel: topic } })
    const error = await errorOf((await logs.open('channel', channelInfo)).start())
    assert.deepEqual(
      (error.data.settings as { setting: string }[]).map(({ setting }) => setting),
      ['replication.factor'],
    )
    await logs.stop()
  })
  it('the settings of every replica are checked, since each may become the leader', async () => {
    const topic = `${uniquePrefix()}wrong`
    // More than the brokers' default socket.request.max.bytes.
    const largestRecord = 101 * 1024 * 1024
    const { 'retention.bytes': _, ...settings } = requiredSettings(largestRecord, 2)
    await admin.createTopic(topic, 1, 3, settings)
    const last = new ClusterAdmin(() => cluster.addresses.slice(2))
    await last.configureBroker(3, 'log.retention.bytes', '1000000000')
    try {
      // The change takes a moment to reach the broker.
      await vi.waitFor(async () => {
        const logs = provider({ brokers: cluster.addresses.slice(0, 1), options: {} }, { topics: { channel: topic } })
        const error = await errorOf((await logs.open('channel', { ...channelInfo, largestRecord })).start()).finally(() =>
          logs.stop(),
        )
        const named = (error.data.settings as { setting: string }[]).map(({ setting }) => setting)
        assert.deepEqual(
          named.filter((each) => each.startsWith('socket')).sort(),
          [1, 2, 3].map((id) => `socket.request.max.bytes (of broker ${id})`),
        )
        assert.ok(named.some((each) => each.startsWith('retention.bytes')))
      }, 30_000)
    } finally {
      await last.configureBroker(3, 'log.retention.bytes')
    }
  })
  it('a created topic has three replicas and all required settings', async () => {
    const logs = provider(target())
    const opened = await logs.open('channel', channelInfo)
    // Startup validates a topic that it created like any other.
    await opened.start()
    await opened.append(some(['a']))
    await opened.stop()
    await logs.stop()
  })

  const kafka = () => ({ cluster, admin })

  describe('brokers and orderers are killed while clients submit through peers', () => {
    const clients = { writer: 'resend', loops: 8, tolerates: 'typed' } as const
    campaign(brokerKills(kafka, { rounds: isFull ? 10 : 3, clients, acksBetweenFaults: 25, reconfigures: false }))
  })

  describe('brokers and orderers are killed while clients broadcast to the orderers, and the config changes', () => {
    const clients = { writer: 'broadcast', loops: 18, tolerates: 'transient' } as const
    if (isFull) campaign(brokerKills(kafka, { rounds: 40, clients, acksBetweenFaults: 40, reconfigures: true }))
    else it('nothing acknowledged is lost', ({ skip }) => skip('it takes minutes, so it needs --full'))
  })
})
