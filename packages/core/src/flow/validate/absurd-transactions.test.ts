import { expect, it, vi } from 'vitest'
import { KVMetadataWrite } from '../../model/messages/kv-rwset.ts'
import { TestLedger, transaction } from './test-ledger.fixture.ts'

const POLICY_FAILURE = 'ENDORSEMENT_POLICY_FAILURE'

it('a name of more than 512 characters is BAD_RWSET, of a namespace or of a collection', async () => {
  const named = (length: number) => [
    transaction({ ['n'.repeat(length)]: { reads: { a: null } } }),
    transaction({ cc: { collections: { ['c'.repeat(length)]: { reads: { a: null } } } } }),
  ]
  expect(await new TestLedger().codes(...named(512), ...named(513))).toEqual(['VALID', 'VALID', 'BAD_RWSET', 'BAD_RWSET'])
})

it('a namespace of megabytes with thousands of collections, which nobody endorsed, never gets to the state', async () => {
  const ledger = new TestLedger()
  const getMany = vi.spyOn(ledger.state, 'getMany')
  const collections = Object.fromEntries(Array.from({ length: 2000 }, (_, i) => ['c'.repeat(i % 500) + i, {}]))
  const absurd = transaction({ ['n'.repeat(5e6)]: { writes: { a: 'v' }, collections } }, { endorsers: [] })
  expect(await ledger.codes(absurd)).toEqual(['BAD_RWSET'])
  expect(getMany).not.toHaveBeenCalled()
})

it('large metadata are loaded up to 256 MiB for a block; keys beyond can be read and not written, usual ones are not touched', async () => {
  const ledger = new TestLedger()
  await ledger.add(transaction({ cc: { writes: { usual: 'v' }, metadata: { usual: "OR('Org1MSP.peer')" } } }))
  const metadata = KVMetadataWrite.encode({ entries: [{ name: 'note', value: new Uint8Array(8_000_000) }] })
  const large = { value: new Uint8Array(5000), metadata, version: { blockNumber: 1, txNumber: 0 } }
  vi.spyOn(ledger.state, 'getMany').mockImplementation((namespace, keys) =>
    keys.map((key) => (key.startsWith('large') ? large : ledger.state.get(namespace, key))),
  )
  const write = (key: string) => transaction({ cc: { writes: { [key]: 'w' } } })
  const writes = Object.fromEntries(Array.from({ length: 100 }, (_, i) => [`large${i}`, 'w']))
  expect(
    await ledger.codes(
      transaction({ cc: { writes } }, { endorsers: [] }),
      write('large32'),
      write('large33'),
      write('usual'),
      transaction({ cc: { reads: { large99: [1, 0] } } }),
    ),
  ).toEqual([POLICY_FAILURE, 'VALID', POLICY_FAILURE, 'VALID', 'VALID'])
  expect(await ledger.codes(write('large33'))).toEqual(['VALID'])
  expect(ledger.state.get('cc', 'large33')?.metadata?.length).toBe(metadata.length)
})
