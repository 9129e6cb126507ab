import type { Block } from '@heddle/api/ledger'
import { describe, expect, it } from 'vitest'
import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import type { PreparedBlock } from '../../validate/block-validation.ts'
import { VerifiedBlockCache } from './verified-block-cache.ts'

const block = (number: number) => ({ number }) as Block
const prepared = {} as PreparedBlock
const config = {} as ChannelConfig

describe('a prepared block', () => {
  it('is returned once', async () => {
    const cache = new VerifiedBlockCache()
    const next = block(1)
    cache.prepare(next, async () => prepared)
    expect(await cache.takePrepared(next)).toBe(prepared)
    expect(cache.takePrepared(next)).toBeUndefined()
  })

  it('is discarded when a different block object is received, even an equal one', () => {
    const cache = new VerifiedBlockCache()
    const next = block(1)
    cache.prepare(next, async () => prepared)
    expect(cache.takePrepared(block(1))).toBeUndefined()
    expect(cache.takePrepared(next)).toBeUndefined()
  })

  it('is undefined when its preparation failed', async () => {
    const cache = new VerifiedBlockCache()
    const next = block(1)
    cache.prepare(next, async () => {
      throw new Error('no thread to check signatures on')
    })
    expect(await cache.takePrepared(next)).toBeUndefined()
  })
})

it('counts a block as verified only with the same previous hash and config', () => {
  const cache = new VerifiedBlockCache()
  const next = block(1)
  const previousHash = Uint8Array.of(1, 2)
  const isVerifiedWith = (context: Parameters<typeof cache.add>[1]): boolean => {
    cache.add(next, { previousHash, config })
    return cache.takeVerified(next, context)
  }
  expect(isVerifiedWith({ previousHash: Uint8Array.of(1, 2), config })).toBe(true)
  expect(isVerifiedWith({ previousHash: Uint8Array.of(1, 3), config })).toBe(false)
  expect(isVerifiedWith({ previousHash, config: {} as ChannelConfig })).toBe(false)
  expect(cache.takeVerified(block(1), { previousHash, config })).toBe(false)
})

it('evicts a block when a different object with its number is received', () => {
  const cache = new VerifiedBlockCache()
  const context = { previousHash: Uint8Array.of(1), config }
  const [announced, received, next] = [block(1), block(1), block(2)]
  for (const each of [announced, received, next]) cache.add(each, context)
  expect(cache.takeVerified(received, context)).toBe(true)
  expect(cache.takeVerified(announced, context)).toBe(false)
  expect(cache.takeVerified(next, context)).toBe(true)
})

it('remembers a long queue of verified blocks during catch-up', () => {
  const cache = new VerifiedBlockCache()
  const context = { previousHash: Uint8Array.of(1), config }
  const queue = Array.from({ length: 100 }, (_, number) => block(number))
  for (const each of queue) cache.add(each, context)
  expect(queue.every((each) => cache.takeVerified(each, context))).toBe(true)
})
