import type { ChannelHost } from '@heddle/api/ordering-service'
import { manualClock, silentLogger } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { DIRECT_FETCH_AFTER_MS } from '../limits.ts'
import { BlockFetcher } from './block-fetcher.ts'

it('asks the consenters in turn while a false claim keeps the fetch from all nodes busy', async () => {
  const clock = manualClock()
  const tip = { number: 5 }
  const asked: string[] = []
  const host = {
    tip,
    config: { consenters: [{ host: 'liar' }, { host: 'level' }, { host: 'ahead' }] },
    nodeOf: ({ host }: { host: string }) => host,
    pull: (_from: number, _to: number, signal: AbortSignal) =>
      new Promise((resolve) => signal.addEventListener('abort', resolve)),
    async pullNewest(_signal: AbortSignal, node: string) {
      asked.push(node)
      if (node === 'ahead') tip.number = 8
    },
  }
  const fetcher = new BlockFetcher(host as unknown as ChannelHost, clock, silentLogger)
  for (const [node, height] of Object.entries({ liar: 1e9, listed: 1e9, level: 6, ahead: 9 })) fetcher.claimed(node, height)
  for (let i = 0; i < 5; i++) {
    fetcher.check(false)
    clock.advance(DIRECT_FETCH_AFTER_MS)
    await new Promise(setImmediate)
  }
  expect(asked).toEqual(['liar', 'ahead', 'liar'])
  await fetcher.stop()
})
