import { Block, TxValidationCode } from '@heddle/api/ledger'
import { expect, it } from 'vitest'
import { checkJoinBlock } from './open-chain.ts'

it('accepts the join block only if its config takes effect', () => {
  const block = Block.create(5, new Uint8Array(32), [Uint8Array.of(1)])
  expect(() => checkJoinBlock('main', block, block, Uint8Array.of(TxValidationCode.VALID))).not.toThrow()
  expect(() => checkJoinBlock('main', block, block, Uint8Array.of(TxValidationCode.INVALID_CONFIG_TRANSACTION))).toThrow(
    'block 5 does not apply the config',
  )
})
