import { Block } from '@heddle/api/ledger'
import { expect, it } from 'vitest'
import { committerOptions } from './open-ledger.ts'

const joinBlock = Block.create(3, new Uint8Array(32), [])
const failure = new Error('the read failed')

function openUnreadable(damage?: string) {
  const ledger = {
    first: 0,
    height: 5,
    blocks: { damage, get: () => Promise.reject(failure) },
    state: { get: async () => ({ version: { blockNumber: 0 } }) },
    config: async () => ({ organizations: { application: [], orderer: [] } }),
  }
  const environment = { disk: { realPath: () => undefined } }
  return committerOptions({ ledger, environment, origin: { readJoinBlock: async () => joinBlock } } as never)
}

it('does not skip the check of the join block when a read fails', async () => {
  await expect(openUnreadable()).rejects.toBe(failure)
})

it('opens a ledger whose store reports that block as damaged', async () => {
  expect(await openUnreadable('block 3 is damaged')).toMatchObject({ joinBlock, storedAtJoin: undefined })
})
