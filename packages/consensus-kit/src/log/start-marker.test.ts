import type { ChannelHost } from '@heddle/api/ordering-service'
import { expect, it, vi } from 'vitest'
import type { LogProducer } from './log-producer.ts'
import type { Waiter } from './own-record.ts'
import { StartMarker } from './start-marker.ts'

it('holds submissions again after the orderer has fallen behind, and then answers the copies among them', async () => {
  const host = { members: ['a', 'b'], config: { sequence: 0 }, blockOf: async () => 7 } as unknown as ChannelHost
  const records = { push: vi.fn() } as unknown as LogProducer
  const copy = { submission: {}, resolve: vi.fn() } as unknown as Waiter
  const marker = new StartMarker(host, () => expect.unreachable())
  marker.holds(copy, records)
  const stored = Promise.withResolvers<void>()
  const released = marker.release(stored.promise)
  expect(marker.holds(copy, records), 'until the blocks before the marker are stored').toBe(true)
  stored.resolve()
  await released
  expect(marker.holds(copy, records)).toBe(false)
  marker.arm()
  expect(marker.holds(copy, records)).toBe(true)
  expect(records.push).toHaveBeenCalledTimes(2)
  const overtaken = marker.release(Promise.resolve())
  marker.arm()
  await overtaken
  expect(marker.holds(copy, records), 'after it has fallen behind during a release').toBe(true)
  await vi.waitFor(() => expect(copy.resolve).toHaveBeenNthCalledWith(3, { blockNumber: 7, isCopy: true }))
})
