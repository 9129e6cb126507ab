import { Readable } from 'node:stream'
import { expect, it } from 'vitest'
import { readAtMost } from './read-at-most.ts'

const tooLarge = () => new Error('too large')

it('returns a stream that has exactly the limit, and reports its growth', async () => {
  const sizes: number[] = []
  const bytes = await readAtMost(Readable.from([Buffer.from('ab'), Buffer.from('c')]), 3, tooLarge, (size) => sizes.push(size))
  expect([bytes.toString(), sizes]).toEqual(['abc', [2, 3]])
})

it('stops reading an endless stream at the first chunk above the limit', async () => {
  let chunks = 0
  async function* endless() {
    for (;;) yield Uint8Array.of(++chunks)
  }
  await expect(readAtMost(endless(), 3, tooLarge)).rejects.toThrow('too large')
  expect(chunks).toBe(4)
})
