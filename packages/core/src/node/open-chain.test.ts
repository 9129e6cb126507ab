import { expect, it } from 'vitest'
import { Block } from '../model/block.ts'
import { checkJoinBlock } from './open-chain.ts'

it('accepts the join block only if its config takes effect', () => {
  const block = Block.create(5, new Uint8Array(32), [Uint8Array.of(1)])
  expect(() => checkJoinBlock('main', block, block, true)).not.toThrow()
  expect(() => checkJoinBlock('main', block, block, false)).toThrow('block 5 does not apply the config')
})
