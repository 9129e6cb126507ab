import { seededRandom } from '@heddle/api/utilities'
import { memoryDisk } from '@heddle/sdk/testing'
import { expect, it } from 'vitest'
import { nodeKeySeed } from './node-key.ts'

const PATH = 'gossip/node-key'
const random = seededRandom(1)

async function diskWith(content: Uint8Array) {
  const disk = memoryDisk()
  const file = await disk.open(PATH, { create: true })
  await file.append([content])
  await file.close()
  return disk
}

it('generates the key once and then reloads it', async () => {
  const disk = memoryDisk()
  const seed = await nodeKeySeed({ disk, random })
  expect(seed).toHaveLength(32)
  expect(Buffer.from(await nodeKeySeed({ disk, random: seededRandom(2) }))).toEqual(Buffer.from(seed))
})

it('reads a key in the legacy unversioned format', async () => {
  const seed = new Uint8Array(32).fill(7)
  expect(Buffer.from(await nodeKeySeed({ disk: await diskWith(seed), random }))).toEqual(Buffer.from(seed))
})

it('replaces a torn file, and rejects an unknown format without changing the file', async () => {
  for (const length of [0, 5, 20, 31, 33, 51]) {
    const torn = Buffer.concat([Buffer.from('heddle-gossip-key 1\n'), new Uint8Array(32).fill(7)]).subarray(0, length)
    const made = await nodeKeySeed({ disk: await diskWith(torn), random })
    expect([made.length, new Set(made).size > 8]).toEqual([32, true])
  }
  expect(new Set(await nodeKeySeed({ disk: await diskWith(new Uint8Array(52)), random })).size).toBeGreaterThan(8)
  const disk = await diskWith(Buffer.concat([Buffer.from('heddle-gossip-key 2\n'), new Uint8Array(32).fill(7)]))
  await expect(nodeKeySeed({ disk, random })).rejects.toMatchObject({ code: 'GOSSIP_KEY_FORMAT_UNKNOWN' })
  expect(await disk.exists(PATH)).toBe(true)
})
