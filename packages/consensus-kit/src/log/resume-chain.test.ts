import type { ChannelHost } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import { manualClock, silentLogger } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { pullOlderBlocks } from './resume-chain.ts'

it('asks again within a second for the blocks of peers that were still starting', async () => {
  const clock = manualClock()
  const tip = { number: 0 }
  async function pull(_from: number, to: number): Promise<void> {
    if (!arePeersUp) throw new OrderError('ORDER_CATCH_UP_FAILED', 'no node answered')
    tip.number = to
  }
  let arePeersUp = false
  const host = { tip, pull, environment: { clock, logger: silentLogger } } as unknown as ChannelHost
  const pulled = pullOlderBlocks(host, 3, new AbortController().signal)
  await new Promise(setImmediate)
  arePeersUp = true
  await clock.advance(1000)
  await new Promise(setImmediate)
  expect(tip.number).toBe(3)
  await pulled
})
