import { seededRandom, silentLogger, systemClock } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { Cluster } from '../src/cluster/cluster.ts'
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
