import { expect, it } from 'vitest'
import type { LedgerOperation } from './ledger-messages.ts'
import { RemoteLedger } from './remote-ledger.ts'

/** A host with one collection. It records the size of each message. */
function connected() {
  const messages: number[] = []
  const ledger: RemoteLedger = new RemoteLedger((operations: readonly LedgerOperation[]) => {
    messages.push(operations.length)
    const denied = { code: undefined, message: 'denied', data: undefined }
    ledger.receive(operations.filter(([number]) => number > 0).map((each) => [each[0], each.at(-1) === 'shared', denied]))
  })
  return { ledger, messages }
}

it('awaits only the first write to a collection, until the call has written much', async () => {
  const { ledger, messages } = connected()
  for (let i = 0; i < 1000; i++) await ledger.putState(`k${i}`, new Uint8Array(10), 'shared')
  expect(messages).toEqual([1])
  expect(() => ledger.deleteState('', 'shared')).toThrow('must not be empty')
  await ledger.putState('large', new Uint8Array(2 ** 20), 'shared')
  await ledger.deleteState('k1', 'shared')
  expect(messages).toEqual([1, 1000, 1])
})

it('counts public writes toward that size', async () => {
  const { ledger, messages } = connected()
  await ledger.deleteState('k', 'shared')
  await ledger.putState('large', new Uint8Array(2 ** 20))
  await ledger.deleteState('k', 'shared')
  expect(messages).toEqual([1, 2])
})

it('lets the chaincode catch the refusal of each write to another collection', async () => {
  const { ledger } = connected()
  await ledger.deleteState('k', 'shared')
  for (const key of ['a', 'b']) await expect(ledger.deleteState(key, 'foreign')).rejects.toThrow('denied')
})
