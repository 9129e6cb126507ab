import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { costOfUnits } from '../../../core/test/support/cost.ts'
import { MAX_BLOCK_COST } from '../model/transaction-cost.ts'
import { BATCH_CEILING, BatchCutter } from './block-cutter.ts'

const limits = { maxMessageCount: 3, absoluteMaxBytes: 1_000, preferredMaxBytes: 100 }

/** A reference model that applies the batch rules to an entire sequence. */
function model(sizes: readonly number[], { maxMessageCount, preferredMaxBytes }: typeof limits): number[][] {
  const batches: number[][] = []
  let open: number[] = []
  const close = (): void => {
    if (open.length > 0) batches.push(open)
    open = []
  }
  sizes.forEach((size, index) => {
    const bytes = open.reduce((sum, each) => sum + sizes[each]!, 0)
    if (bytes + size > preferredMaxBytes) close()
    open.push(index)
    if (open.length === maxMessageCount || size > preferredMaxBytes) close()
  })
  return open.length > 0 ? [...batches, open] : batches
}

describe('block cutter', () => {
  it('cuts the batch that reaches MaxMessageCount', () => {
    const cutter = new BatchCutter<string>(() => limits)
    expect(cutter.ordered('a', 1)).toEqual([])
    expect(cutter.ordered('b', 1)).toEqual([])
    expect(cutter.ordered('c', 1)).toEqual([['a', 'b', 'c']])
    expect(cutter.pending).toBe(0)
  })

  it('cuts the pending batch before a message that would exceed PreferredMaxBytes', () => {
    const cutter = new BatchCutter<string>(() => limits)
    cutter.ordered('a', 60)
    expect(cutter.ordered('b', 41)).toEqual([['a']])
    expect([cutter.pending, cutter.pendingBytes, cutter.oldest]).toEqual([1, 41, 'b'])
  })

  it('does not cut a batch of exactly PreferredMaxBytes', () => {
    const cutter = new BatchCutter<string>(() => limits)
    cutter.ordered('a', 60)
    expect(cutter.ordered('b', 40)).toEqual([])
    expect(cutter.cut()).toEqual(['a', 'b'])
  })

  it('puts a message over PreferredMaxBytes in its own batch, after the pending one', () => {
    const cutter = new BatchCutter<string>(() => limits)
    cutter.ordered('a', 1)
    expect(cutter.ordered('big', 101)).toEqual([['a'], ['big']])
    expect(cutter.ordered('huge', 999)).toEqual([['huge']])
    expect(cutter.pending).toBe(0)
  })

  it('cuts for both size and count in one step', () => {
    const cutter = new BatchCutter<string>(() => ({ ...limits, maxMessageCount: 1 }))
    expect(cutter.ordered('a', 50)).toEqual([['a']])
    const two = new BatchCutter<string>(() => limits)
    two.ordered('a', 90)
    expect(two.ordered('b', 90)).toEqual([['a']])
  })

  it('follows the limits of the current configuration', () => {
    let current = limits
    const cutter = new BatchCutter<string>(() => current)
    cutter.ordered('a', 1)
    current = { ...limits, maxMessageCount: 2 }
    expect(cutter.ordered('b', 1)).toEqual([['a', 'b']])
  })

  it('cuts any sequence like the reference model, without loss or reordering', () => {
    const sizes = fc.array(fc.oneof(fc.nat(40), fc.nat(150)), { maxLength: 60 })
    const count = fc.integer({ min: 1, max: 8 })
    fc.assert(
      fc.property(sizes, count, (sequence, maxMessageCount) => {
        const given = { ...limits, maxMessageCount }
        const cutter = new BatchCutter<number>(() => given)
        const batches = sequence.flatMap((size, index) => cutter.ordered(index, size))
        const rest = cutter.cut()
        expect(rest.length > 0 ? [...batches, rest] : batches).toEqual(model(sequence, given))
      }),
    )
  })
})

it.each([
  [7_000_000, 9],
  [1, 500_000],
])('caps batches at what nodes accept, whatever the configured limits: %i-byte envelopes, %i per batch', (size, count) => {
  const most = 2 ** 32 - 1
  const cutter = new BatchCutter<number>(() => ({ maxMessageCount: most, absoluteMaxBytes: most, preferredMaxBytes: most }))
  const batches = Array.from({ length: count + 1 }, (_, i) => cutter.ordered(i, size)).flat()
  expect(batches.map(({ length }) => length)).toEqual([count])
})

it('cuts a batch before its cost exceeds the maximum, and gives a costlier item a batch of its own', () => {
  const cutter = new BatchCutter<string>(() => BATCH_CEILING)
  const half = costOfUnits(MAX_BLOCK_COST / 2)
  expect(['a', 'b', 'c'].map((item) => cutter.ordered(item, 1, half))).toEqual([[], [], [['a', 'b']]])
  expect(cutter.ordered('d', 1, half)).toEqual([])
  expect(cutter.ordered('large', 1, costOfUnits(MAX_BLOCK_COST + 1))).toEqual([['c', 'd'], ['large']])
})

it('counts the endorsers of an item again in the batch that it starts', () => {
  const cutter = new BatchCutter<string>(() => BATCH_CEILING)
  const endorsedBy = (first: number) =>
    costOfUnits(
      0,
      Array.from({ length: 100 }, (_, i) => Buffer.from(`endorser ${first + i}`)),
    )
  const ordered = (first: number) => cutter.ordered(`from ${first}`, 1, endorsedBy(first))
  expect([0, 0, 100, 0].flatMap(ordered)).toEqual([])
  expect(ordered(200)).toEqual([['from 0', 'from 0', 'from 100', 'from 0']])
  expect([0, 100].flatMap(ordered)).toEqual([['from 200', 'from 0']])
})
