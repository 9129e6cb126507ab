import { type KVRead, QueryReads, sha256 } from '@heddle/api/model'
import { describe, expect, it } from 'vitest'
import { RangeMerkle } from './range-merkle.ts'

const reads = (count: number): KVRead[] =>
  Array.from({ length: count }, (_, i) => ({ key: `key${i}`, version: { blockNum: 1, txNum: i } }))
const leaf = (some: readonly KVRead[]): Uint8Array => sha256(QueryReads.encode({ kvReads: some }))
const summary = (degree: number, count: number) => {
  const merkle = new RangeMerkle(degree)
  for (const read of reads(count)) merkle.add(read)
  return merkle.done()
}

describe('RangeMerkle', () => {
  it('records nothing for an empty range', () => {
    expect(summary(3, 0)).toEqual({})
  })

  it('records individual reads up to the degree', () => {
    expect(summary(3, 3)).toEqual({ rawReads: reads(3) })
  })

  it('builds one node of level 1 from degree + 1 reads', () => {
    expect(summary(3, 4)).toEqual({ readsMerkleHashes: { maxDegree: 3, maxLevel: 1, maxLevelHashes: [leaf(reads(4))] } })
  })

  it('hashes the remaining reads into a last node', () => {
    const all = reads(9)
    expect(summary(3, 9)).toEqual({
      readsMerkleHashes: {
        maxDegree: 3,
        maxLevel: 1,
        maxLevelHashes: [leaf(all.slice(0, 4)), leaf(all.slice(4, 8)), leaf(all.slice(8))],
      },
    })
  })

  it('moves to the next level when a level holds more nodes than the degree', () => {
    const all = reads(16)
    const nodes = [0, 4, 8, 12].map((start) => leaf(all.slice(start, start + 4)))
    expect(summary(3, 16)).toEqual({ readsMerkleHashes: { maxDegree: 3, maxLevel: 2, maxLevelHashes: [sha256(...nodes)] } })
  })

  it('moves a single node of a lower level up unchanged, and hashes several into one', () => {
    const all = reads(24)
    const node = (start: number) => leaf(all.slice(start, start + 4))
    const first = sha256(node(0), node(4), node(8), node(12))
    expect(summary(3, 20).readsMerkleHashes?.maxLevelHashes).toEqual([first, node(16)])
    expect(summary(3, 24).readsMerkleHashes?.maxLevelHashes).toEqual([first, sha256(node(16), node(20))])
  })

  it('rejects a degree below 2', () => {
    expect(() => new RangeMerkle(1)).toThrow(RangeError)
  })
})
