import { ChaincodeData, CollectionConfigPackage, LifecycleStateData, LifecycleStateMetadata } from '@heddle/api/model'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
import { describe, expect, it } from 'vitest'
import { definitionWrites } from '../../test/support/validate/test-ledger.fixture.ts'
import { parseApplicationPolicy } from '../channel/policy/application-policy.ts'
import { parseSignaturePolicy } from '../channel/policy/policy-text.ts'
import { cachedDefinition, readDefinition } from './definitions.ts'
import { fieldKey, metadataKey, NAMESPACES } from './state-layout.ts'

const version = { blockNumber: 1, txNumber: 0 }

function stateWith(changes: Record<string, Uint8Array> = {}): MemoryStateDB {
  const state = new MemoryStateDB()
  const writes = definitionWrites('cc', { endorsement: "OR('Org1MSP.peer')", collections: { col: null }, blockToLive: 3 })
  const changed = Object.entries(changes).map(([key, value]) => ({
    namespace: '_lifecycle',
    key,
    value,
    metadata: undefined,
    version,
  }))
  state.commit([...writes, ...changed], version)
  return state
}

describe('a chaincode definition', () => {
  it('is cached until it changes, whatever other names are asked for', async () => {
    const state = stateWith()
    const [first, second] = await Promise.all([cachedDefinition(state, 'cc'), cachedDefinition(state, 'cc')])
    for (let i = 0; i < 1000; i++) expect(await cachedDefinition(state, `invented${i}`)).toBeUndefined()
    expect(first).toEqual(await readDefinition(state, 'cc'))
    expect(second).toBe(first)
    expect(await cachedDefinition(state, 'cc')).toBe(first)
    await state.commit(definitionWrites('cc', { collections: { other: null } }, 2), { blockNumber: 2, txNumber: 0 })
    expect((await cachedDefinition(state, 'cc'))!.collections).toMatchObject([{ name: 'other' }])
  })

  it('is read as Fabric stores it', async () => {
    const definition = await readDefinition(stateWith(), 'cc')
    expect(definition).toMatchObject({
      name: 'cc',
      sequence: 1,
      version: '1',
      endorsementPlugin: 'escc',
      validationPlugin: 'vscc',
      isLegacy: false,
    })
    expect(definition!.endorsementPolicy).toEqual(parseApplicationPolicy("OR('Org1MSP.peer')"))
    expect(definition!.collections.map(({ name, blockToLive }) => [name, blockToLive])).toEqual([['col', 3]])
  })

  it('is undefined if none is stored', async () => {
    expect(await readDefinition(stateWith(), 'other')).toBeUndefined()
  })

  it('has no policy if the policy bytes are malformed', async () => {
    const { validationParameter, endorsementPolicy } = (await readDefinition(stateWith(), 'cc'))!
    expect(validationParameter.length).toBeGreaterThan(0)
    expect(endorsementPolicy).toBeDefined()
    const emptied = stateWith({
      [fieldKey(NAMESPACES, 'cc', 'ValidationInfo')]: LifecycleStateData.encode({ bytes: new Uint8Array(0) }),
    })
    expect(await readDefinition(emptied, 'cc')).toMatchObject({ endorsementPolicy: undefined, validationPlugin: '' })
  })

  it.each<[string, Record<string, Uint8Array>]>([
    ['of another type', { [metadataKey(NAMESPACES, 'cc')]: LifecycleStateMetadata.encode({ datatype: 'Other' }) }],
    ['with malformed metadata', { [metadataKey(NAMESPACES, 'cc')]: Uint8Array.of(0xff) }],
    ['with a number for bytes', { [fieldKey(NAMESPACES, 'cc', 'Collections')]: LifecycleStateData.encode({ int64: 1 }) }],
    ['with text for the sequence', { [fieldKey(NAMESPACES, 'cc', 'Sequence')]: LifecycleStateData.encode({ string: '1' }) }],
  ])('%s is rejected', async (_, changes) => {
    await expect(readDefinition(stateWith(changes), 'cc')).rejects.toMatchObject({ code: 'DEFINITION_MALFORMED' })
  })

  it('falls back to the legacy lifecycle', async () => {
    const state = new MemoryStateDB()
    const policy = parseSignaturePolicy("OR('Org1MSP.peer')")
    const value = ChaincodeData.encode({ name: 'old', version: '7', vscc: 'vscc', policy })
    const collections = CollectionConfigPackage.encode({ config: [{ staticCollectionConfig: { name: 'col', blockToLive: 3 } }] })
    const writes = Object.entries({ old: value, 'old~collection': collections })
    state.commit(
      writes.map(([key, each]) => ({ namespace: 'lscc', key, value: each, metadata: undefined, version })),
      version,
    )
    const definition = await readDefinition(state, 'old')
    expect(definition).toMatchObject({ version: '7', sequence: 0, validationPlugin: 'vscc', isLegacy: true })
    // The collections determine when private data expires.
    expect(definition!.collections).toMatchObject([{ name: 'col', blockToLive: 3 }])
    expect(definition!.endorsementPolicy?.signaturePolicy).toEqual(policy)
  })
})
