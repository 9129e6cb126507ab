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

it('awaits only the first write to a collection, and holds a bounded number of the others', async () => {
  const { ledger, messages } = connected()
  for (let i = 0; i < 300; i++) await ledger.putState(`k${i}`, new Uint8Array(10), 'shared')
  await ledger.putState('large', new Uint8Array(5000), 'shared')
  await ledger.deleteState('k1', 'shared')
  expect(messages).toEqual([1, 257, 43])
  expect(ledger.finish()).toEqual([[0, 'deleteState', 'k1', 'shared']])
  expect(() => ledger.deleteState('', 'shared')).toThrow('must not be empty')
})

it('lets the chaincode catch the refusal of each write to another collection', async () => {
  const { ledger } = connected()
  await ledger.deleteState('k', 'shared')
  for (const key of ['a', 'b']) await expect(ledger.deleteState(key, 'foreign')).rejects.toThrow('denied')
})
