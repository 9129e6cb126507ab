import type { Input } from '@heddle/api/model'
import { type CollectionHashedReadWriteSet, HashedRWSet, KVMetadataWrite, TxReadWriteSet } from '@heddle/api/model'
import { expect, it, vi } from 'vitest'
import { TestLedger, transaction } from '../../test/support/validate/test-ledger.fixture.ts'

const POLICY_FAILURE = 'ENDORSEMENT_POLICY_FAILURE'

it('a namespace or collection name of more than 512 characters is BAD_RWSET', async () => {
  const named = (length: number) => [
    transaction({ ['n'.repeat(length)]: { reads: { a: null } } }),
    transaction({ cc: { collections: { ['c'.repeat(length)]: { reads: { a: null } } } } }),
  ]
  expect(await new TestLedger().codes(...named(512), ...named(513))).toEqual(['VALID', 'VALID', 'BAD_RWSET', 'BAD_RWSET'])
  for (const each of named(513)) expect(await new TestLedger().haltingLimit(each)).toBe('MAX_RWSET_NAME_CHARS')
})

it('an unendorsed namespace of megabytes with thousands of collections causes no state reads', async () => {
  const ledger = new TestLedger()
  const getMany = vi.spyOn(ledger.state, 'getMany')
  const collections = Object.fromEntries(Array.from({ length: 2000 }, (_, i) => ['c'.repeat(i % 500) + i, {}]))
  const absurd = transaction({ ['n'.repeat(5e6)]: { writes: { a: 'v' }, collections } }, { endorsers: [] })
  expect(await ledger.codes(absurd)).toEqual(['BAD_RWSET'])
  expect(getMany).not.toHaveBeenCalled()
})

it('a block loads up to 256 MiB of large metadata; keys beyond that are read-only, and keys with small metadata are unaffected', async () => {
  const ledger = new TestLedger()
  await ledger.add(transaction({ cc: { writes: { usual: 'v' }, metadata: { usual: "OR('Org1MSP.peer')" } } }))
  const metadata = KVMetadataWrite.encode({ entries: [{ name: 'note', value: new Uint8Array(8_000_000) }] })
  const large = { value: new Uint8Array(5000), metadata, version: { blockNumber: 1, txNumber: 0 } }
  vi.spyOn(ledger.state, 'getMany').mockImplementation((namespace, keys) =>
    keys.map((key) => (key.startsWith('large') ? large : ledger.state.get(namespace, key))),
  )
  const write = (key: string) => transaction({ cc: { writes: { [key]: 'w' } } })
  const writes = Object.fromEntries(Array.from({ length: 100 }, (_, i) => [`large${i}`, 'w']))
  expect(await ledger.haltingLimit(transaction({ cc: { writes } }))).toBe('MAX_BLOCK_METADATA_BYTES')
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

function withCollections(collectionHashedRwset: Input<CollectionHashedReadWriteSet>[]): Promise<Uint8Array> {
  const results = TxReadWriteSet.encode({ nsRwset: [{ namespace: 'cc', collectionHashedRwset }] })
  return transaction({}, { action: (action) => ({ ...action, results }) })
}
const hashed = (set: Input<HashedRWSet>) =>
  withCollections([{ collectionName: '_implicit_org_Org1MSP', hashedRwset: HashedRWSet.encode(set) }])
const bytes = (length: number) => new Uint8Array(length)
const entries = (count: number) => new Array(count).fill({})

it.each<[string, number, (size: number) => Promise<Uint8Array>]>([
  ['the hash of a key that is read', 64, (size) => hashed({ hashedReads: [{ keyHash: bytes(size) }] })],
  ['the hash of a key that is written', 64, (size) => hashed({ hashedWrites: [{ keyHash: bytes(size) }] })],
  ['the hash of a key that gets metadata', 64, (size) => hashed({ metadataWrites: [{ keyHash: bytes(size) }] })],
  ['the hash of a value', 64, (size) => hashed({ hashedWrites: [{ keyHash: bytes(32), valueHash: bytes(size) }] })],
  ['entries of private metadata', 100, (size) => hashed({ metadataWrites: [{ keyHash: bytes(32), entries: entries(size) }] })],
  ['entries of metadata', 100, (size) => transaction({ cc: { kv: { metadataWrites: [{ key: 'a', entries: entries(size) }] } } })],
  ['empty collections', 113, (size) => withCollections(entries(size))],
  ['collections', 9_999, (size) => withCollections(new Array(size).fill({ pvtRwsetHash: bytes(32) }))],
])('%s: the limit is %i, and more is BAD_RWSET', async (_, most, sized) => {
  expect(await new TestLedger().codes(sized(most), sized(most + 1))).toEqual(['VALID', 'BAD_RWSET'])
  expect(await new TestLedger().haltingLimit(sized(most))).toBeUndefined()
  expect(await new TestLedger().haltingLimit(sized(most + 1))).toMatch(/^MAX_/)
})
