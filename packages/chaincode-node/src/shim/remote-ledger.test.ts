import type { LedgerAccess } from '@heddle/api/chaincode-runtime'
import { expect, it } from 'vitest'
import { type LedgerOperation, ledgerReply } from './ledger-messages.ts'
import { RemoteLedger } from './remote-ledger.ts'

/** A host with one collection. It records the size of each message. */
function connected(resultsBytesLeft = 2 ** 23) {
  const host = { resultsBytesLeft } as unknown as LedgerAccess
  const messages: number[] = []
  const ledger: RemoteLedger = new RemoteLedger((operations: readonly LedgerOperation[]) => {
    messages.push(operations.length)
    const denied = { code: undefined, message: 'denied', data: undefined }
    ledger.receive(
      operations.filter(([number]) => number > 0).map((each) => ledgerReply(host, each[0], each.at(-1) === 'shared', denied)),
    )
  })
  return { ledger, messages }
}

it('awaits only the first write to a collection, and one for each MiB', async () => {
  const { ledger, messages } = connected()
  for (let i = 0; i < 1000; i++) await ledger.putState(`k${i}`, new Uint8Array(10), 'shared')
  expect(messages).toEqual([1])
  expect(() => ledger.deleteState('', 'shared')).toThrow('must not be empty')
  await ledger.putState('large', new Uint8Array(2 ** 20), 'shared')
  await ledger.deleteState('k1', 'shared')
  expect(messages).toEqual([1, 1000])
})

it('counts public writes toward that size', async () => {
  const { ledger, messages } = connected()
  await ledger.deleteState('k', 'shared')
  await ledger.putState('large', new Uint8Array(2 ** 20))
  await ledger.deleteState('k', 'shared')
  expect(messages).toEqual([1, 2])
})

it('awaits a private write that might not fit into the transaction', async () => {
  const { ledger, messages } = connected(1000)
  await ledger.deleteState('k', 'shared')
  await ledger.deleteState('k', 'shared')
  await ledger.deleteState('k'.repeat(900), 'shared')
  expect(messages).toEqual([1, 2])
})

it('awaits a private write while a read is open, whose size is unknown', async () => {
  const { ledger } = connected()
  await ledger.deleteState('k', 'shared')
  const read = ledger.getState('k', 'shared')
  const written = ledger.deleteState('k', 'shared')
  expect(written).toBeInstanceOf(Promise)
  await Promise.all([read, written])
  expect(ledger.deleteState('k', 'shared')).toBeUndefined()
})

it('lets the chaincode catch the refusal of each write to another collection', async () => {
  const { ledger } = connected()
  await ledger.deleteState('k', 'shared')
  for (const key of ['a', 'b']) await expect(ledger.deleteState(key, 'foreign')).rejects.toThrow('denied')
})
