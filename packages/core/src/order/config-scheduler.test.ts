import {
  CONFIG_BURST_MS,
  MAX_CONFIG_CHARGE_MS,
  MAX_QUEUED_CONFIG_BYTES,
  MAX_QUEUED_CONFIG_UPDATES,
} from '@heddle/api/internal/ordering/limits'
import { manualClock } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { setAnchorPeers, setBatchSize } from '../../../sdk/src/channel-config/edit-config.ts'
import { admin1, ordererAdmin, updateTo } from '../../test/support/channel/plain-channel.fixture.ts'
import { plainSigner } from '../../test/support/channel/plain-identity.fixture.ts'
import { settled, testOrderer } from '../../test/support/order/ordering.fixture.ts'
import { ConfigScheduler } from './config-scheduler.ts'

it('lets submitters take turns', async () => {
  const scheduler = new ConfigScheduler(manualClock(), () => 1)
  const order: string[] = []
  await Promise.all(['a', 'a', 'a', 'b'].map((name) => scheduler.run(name, 1, async () => order.push(name))))
  expect(order).toEqual(['a', 'b', 'a', 'a'])
})

it('pauses a submitter that keeps the orderer busy, and only that one', async () => {
  const clock = manualClock()
  const scheduler = new ConfigScheduler(clock, () => 3)
  for (let busy = 0; busy < CONFIG_BURST_MS; busy += MAX_CONFIG_CHARGE_MS)
    await scheduler.run('a', 1, async () => clock.advance(MAX_CONFIG_CHARGE_MS))
  let hasRun = false
  const paused = scheduler.run('a', 1, async () => (hasRun = true))
  await scheduler.run('b', 1, async () => {})
  await clock.advance(3 * CONFIG_BURST_MS - 1)
  await settled()
  expect(hasRun).toBe(false)
  await clock.advance(1)
  await paused
})

it('bounds the bytes that one submitter has queued', async () => {
  const scheduler = new ConfigScheduler(manualClock(), () => 1)
  const first = scheduler.run('a', MAX_QUEUED_CONFIG_BYTES, async () => {})
  await expect(scheduler.run('a', 1, async () => {})).rejects.toMatchObject({ code: 'ORDERER_OVERLOADED' })
  await first
})

it("queues an administrator's update although a client of its organization has filled its own queue", async () => {
  await using orderer = await testOrderer()
  const { host, consensus } = orderer
  const { config } = host
  const first = host.broadcast(await updateTo(config, setBatchSize(config.config, { maxMessageCount: 7 }), ordererAdmin))
  const moved = (port: number) => setAnchorPeers(config.config, 'Org1', [{ host: 'h', port }])
  const flood: Promise<string>[] = []
  for (let port = 1; port <= MAX_QUEUED_CONFIG_UPDATES + 1; port++)
    flood.push(host.broadcast(await updateTo(config, moved(port), plainSigner('Org1MSP', 'client'))).catch(({ code }) => code))
  expect(await flood.at(-1)).toBe('ORDERER_OVERLOADED')
  const own = host.broadcast(await updateTo(config, moved(1), admin1))
  await settled()
  consensus.decideConfig()
  await first
  await expect.poll(() => consensus.configs).toHaveLength(1)
  consensus.decideConfig()
  expect(await own).toEqual({ blockNumber: 2 })
})
