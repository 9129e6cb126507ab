import { Readable } from 'node:stream'
import type { BlockStore } from '@heddle/api/block-store'
import { Block } from '@heddle/api/ledger'
import { scaledToMemory } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { ChainTail } from './chain-tail.ts'
import { MAX_HELD_BYTES, MAX_STREAMED_BYTES, RESERVED_BLOCK_BYTES } from './limits.ts'

it('gives readers the original objects of the last group written, and caches older blocks undecoded', async () => {
  const tail = new ChainTail({ height: 1 } as BlockStore)
  const [one, two, three] = [1, 2, 3].map((number) => Block.create(number, new Uint8Array(32), [Uint8Array.of(number)]))
  tail.extended([one!, two!])
  const given: Block[] = []
  for await (const block of tail.follow(1, 2)) given.push(block)
  expect(given[0]).toBe(one)
  expect(given[1]).toBe(two)
  tail.extended([three!])
  expect([1, 2, 3].map((number) => tail.recentBlock(number) === [one, two, three][number - 1])).toEqual([false, false, true])
  expect(tail.recentBlock(1)!.hash()).toEqual(one!.hash())
})

/** Returns a tail with a reader that has read block 1. */
async function followed(bytes = 1) {
  const chain: Block[] = []
  const fromStore: number[] = []
  const get = async (number: number): Promise<Block | undefined> => {
    fromStore.push(number)
    return chain[number]
  }
  const tail = new ChainTail({ height: 1, get } as BlockStore)
  const data = [new Uint8Array(bytes)]
  const grow = (count: number): void => {
    for (let i = 0; i < count; i++) {
      const block = Block.create(tail.height, new Uint8Array(32), data)
      chain[block.number] = block
      tail.extended([block])
    }
  }
  const abort = new AbortController()
  const reader = tail.follow(1, Number.POSITIVE_INFINITY, abort.signal)
  grow(1)
  await reader.next()
  const atHand = (): number => chain.filter(({ number }) => tail.recentBlock(number) !== undefined).length
  return { tail, chain, fromStore, grow, reader, abort, atHand }
}

it('keeps blocks decoded for a reader that is 100 behind, and evicts them once it has read them', async () => {
  const { chain, fromStore, grow, reader, atHand } = await followed()
  grow(100)
  for (let number = 2; number <= 101; number++) expect((await reader.next()).value).toBe(chain[number])
  expect(fromStore).toEqual([])
  grow(1)
  expect(atHand()).toBe(12)
})

it.each([
  ['blocks', 1, 1024],
  ['bytes', 128 * 1024, 64],
])('caches a bounded number of %s for a stalled reader, which then continues from the store', async (_, bytes, most) => {
  const { fromStore, grow, reader, atHand } = await followed(bytes)
  grow(most)
  expect(atHand()).toBe(most)
  grow(1)
  expect(atHand()).toBe(12)
  expect((await reader.next()).value?.number).toBe(2)
  expect(fromStore).toEqual([2])
})

it.each(['aborted', 'returned'])('caches nothing for a reader that has %s', async (how) => {
  const { grow, reader, abort, atHand } = await followed()
  if (how === 'aborted') abort.abort()
  else await reader.return()
  grow(100)
  expect(atHand()).toBe(12)
})

it("makes streams wait, before they read, while their reader's share is held by blocks that it has not taken", async () => {
  const data = [new Uint8Array(RESERVED_BLOCK_BYTES)]
  let reads = 0
  const get = async (number: number): Promise<Block | undefined> => {
    reads++
    return Block.of({ number, previousHash: new Uint8Array(0), dataHash: new Uint8Array(0) }, data, [])
  }
  const tail = new ChainTail({ height: 1, get } as BlockStore)
  const open = (mspId: string) => {
    const abort = new AbortController()
    const blocks = tail.follow(0, 0, abort.signal, { mspId, id: 'reader' })
    return { abort, blocks, first: blocks.next() }
  }
  const fitting = MAX_STREAMED_BYTES / RESERVED_BLOCK_BYTES
  const streams = Array.from({ length: fitting + 3 }, () => open('Org1MSP'))
  await new Promise(setImmediate)
  expect(reads).toBe(fitting)
  expect((await open('Org2MSP').blocks.next()).done).toBe(true)
  expect(reads).toBe(fitting + 1)

  await streams[0]!.blocks.next()
  expect((await streams[fitting]!.first).value?.number).toBe(0)
  streams[1]!.abort.abort()
  expect((await streams[fitting + 1]!.first).value?.number).toBe(0)
  streams[fitting + 2]!.abort.abort()
  expect((await streams[fitting + 2]!.first).done).toBe(true)
})

it('lets waiting streams share their last block, and bounds the different ones', async () => {
  const data = [new Uint8Array(RESERVED_BLOCK_BYTES)]
  const get = async (number: number): Promise<Block | undefined> =>
    Block.of({ number, previousHash: new Uint8Array(0), dataHash: new Uint8Array(0) }, data, [])
  const tail = new ChainTail({ height: 1_000, get } as BlockStore)
  const readTwo = (from: number) =>
    Readable.from(tail.follow(from, from + 1, undefined, { mspId: 'Org1MSP', id: 'reader' })).toArray()
  const fitting = Math.floor(scaledToMemory(MAX_HELD_BYTES) / RESERVED_BLOCK_BYTES)
  const same = await Promise.all(Array.from({ length: 2 * fitting }, () => readTwo(0)))
  expect(new Set(same.map(([first]) => first)).size).toBe(1)
  const different = await Promise.allSettled(Array.from({ length: 2 * fitting }, (_, i) => readTwo(2 * i)))
  expect(different.filter(({ status }) => status === 'fulfilled')).toHaveLength(fitting)
  expect(different.at(-1)).toMatchObject({ reason: { code: 'ORDER_UNAVAILABLE' } })
  expect(await readTwo(0)).toHaveLength(2)
})

it.each(['the tail', 'the store'])('gives clients few old blocks in a turn, although %s has them in memory', async (cache) => {
  const { tail, grow, abort } = await followed()
  if (cache === 'the store') abort.abort()
  grow(100)
  const counts = { Flooder: 0, Other: 0 }
  const replay = async (mspId: keyof typeof counts): Promise<void> => {
    for await (const _ of tail.follow(1, 50, undefined, { mspId, id: 'client' }, true)) counts[mspId]++
  }
  const replays = [...Array.from({ length: 200 }, () => replay('Flooder')), replay('Other')]
  for (let turn = 0; turn < 10; turn++) await new Promise(setImmediate)
  // Each stream has its first block at once, and then about 256 blocks go out in a turn.
  expect(counts.Flooder).toBeGreaterThan(200 + 10 * 128)
  expect(counts.Flooder).toBeLessThanOrEqual(200 + 10 * 256)
  expect(counts.Other).toBeGreaterThanOrEqual(8)
  await Promise.all(replays)
  expect(counts).toEqual({ Flooder: 10_000, Other: 50 })
})
