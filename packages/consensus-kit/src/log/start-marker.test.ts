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
  marker.release()
  expect(marker.holds(copy, records)).toBe(false)
  marker.arm()
  expect(marker.holds(copy, records)).toBe(true)
  expect(records.push).toHaveBeenCalledTimes(2)
  marker.release()
  await vi.waitFor(() => expect(copy.resolve).toHaveBeenNthCalledWith(2, { blockNumber: 7, isCopy: true }))
})
