import { manualClock, seededRandom, silentLogger, systemClock } from '@heddle/api/utilities'
import { expect, it, vi } from 'vitest'
import { Cluster } from '../src/cluster/cluster.ts'
import { IDLE_CHECK_INTERVAL_MS } from '../src/cluster/limits.ts'
import { decodeFetch, encodeFetch, FETCH } from '../src/cluster/requests.ts'
import { settingsOf } from '../src/cluster/settings.ts'
import { FakeBroker } from './broker.fixture.ts'

it('switching brokers does not fail requests in flight on the shared connection', async () => {
  const brokers = [await FakeBroker.start(), await FakeBroker.start()]
  const settings = settingsOf({ brokers: brokers.map(({ address }) => address) }, 'orderer', undefined)
  const cluster = new Cluster(settings, { clock: systemClock, random: seededRandom('cluster'), logger: silentLogger })
  const shared = await cluster.anyBroker()
  // The fetch completes when a record arrives.
  const request = { topicId: Buffer.alloc(16), leaderEpoch: 0, offset: 0, maxBytes: 1, wait: 30_000 }
  const answer = shared.send(FETCH, encodeFetch(request), decodeFetch).catch((error: Error) => error)
  const other = await cluster.anyBroker(shared.address)
  expect(other.address).not.toEqual(shared.address)
  expect(await cluster.anyBroker()).toBe(other)
  cluster.rotateBroker()
  for (const broker of brokers) broker.grow()
  expect(await answer).toMatchObject({ records: Buffer.alloc(0) })
  cluster.close()
  for (const broker of brokers) await broker.stop()
})

it('an idle connection sends requests unless it is muted, and closes when they go unanswered', async () => {
  const broker = await FakeBroker.start()
  const clock = manualClock()
  const settings = settingsOf({ brokers: [broker.address] }, 'orderer', undefined)
  const cluster = new Cluster(settings, { clock, random: seededRandom('cluster'), logger: silentLogger })
  try {
    const connection = await cluster.anyBroker()
    connection.mute(3 * IDLE_CHECK_INTERVAL_MS)
    await clock.advance(2 * IDLE_CHECK_INTERVAL_MS)
    // Responses come in order, so the broker has now seen every earlier request.
    await cluster.findTopic('any')
    expect(broker.versionRequests).toBe(1)
    await clock.advance(2 * IDLE_CHECK_INTERVAL_MS)
    await cluster.findTopic('any')
    expect(broker.versionRequests).toBe(2)
    broker.stalls = true
    await vi.waitFor(async () => {
      await clock.advance(4 * IDLE_CHECK_INTERVAL_MS)
      expect(connection.isOpen).toBe(false)
    }, 30_000)
  } finally {
    cluster.close()
    await broker.stop()
  }
})
