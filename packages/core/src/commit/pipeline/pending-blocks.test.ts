import { Block } from '@heddle/api/ledger'
import { expect, it } from 'vitest'
import { transaction } from '../../../test/support/validate/test-ledger.fixture.ts'
import { canEnqueue } from './pending-blocks.ts'

const blockOf = (envelope: Uint8Array) => Block.create(1, new Uint8Array(32), [envelope])
const small = blockOf(await transaction({}))
/** It costs about 40% of a block, in 200 KB. */
const costly = blockOf(await transaction({ cc: { kv: { writes: Array(100_000).fill({}) } } }))
const pending = (...blocks: Block[]) => blocks.map((block) => ({ block, isConfig: false }))

it('limits the commit queue by block count and by cost', () => {
  expect(canEnqueue(small, pending(small, small, small), 8)).toBe(true)
  expect(canEnqueue(small, pending(small, small, small), 3)).toBe(false)
  expect(canEnqueue(costly, pending(costly), 8)).toBe(true)
  expect(canEnqueue(costly, pending(costly), 8, costly.data[0]!.length)).toBe(false)
  expect(canEnqueue(costly, pending(costly, costly), 8)).toBe(false)
  expect(canEnqueue(Block.create(1, new Uint8Array(32), Array(9).fill(costly.data[0])), [], 8)).toBe(true)
})

it('enqueues nothing behind a config block', () => {
  expect(canEnqueue(small, [{ block: small, isConfig: true }], 8)).toBe(false)
})
