import { randomBytes } from 'node:crypto'
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNetwork, defineChaincode, KeyEndorsementPolicy, type Network } from '@heddle/sdk'
import { type CollectionDefinition } from '@heddle/sdk/types'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { text } from '../support/network/asset.fixture.ts'

const vault = defineChaincode({
  put: (stub, collection, key) => stub.putPrivateData(collection!, key!, stub.getTransient().get('value')!),
  get: (stub, collection, key) => stub.getPrivateData(collection!, key!),
  del: (stub, collection, key) => stub.deletePrivateData(collection!, key!),
  purge: (stub, collection, key) => stub.purgePrivateData(collection!, key!),
  guard(stub, collection, key) {
    const policy = new KeyEndorsementPolicy()
    policy.addOrgs('PEER', 'Org1MSP')
    return stub.setPrivateDataValidationParameter(collection!, key!, policy.getPolicy())
  },
  range: (stub, collection) => keysOf(stub.getPrivateDataByRange(collection!, '', '')),
  query: (stub, collection, query) => keysOf(stub.getPrivateDataQueryResult(collection!, query!)),
  tick: (stub) => stub.putState('tick', stub.getTxID()),
})

async function keysOf(results: AsyncIterable<{ key: string }>): Promise<string> {
  const keys: string[] = []
  for await (const { key } of results) keys.push(key)
  return keys.join()
}

const ORG1 = "OR('Org1MSP.member')"
const own = { policy: ORG1, maxPeerCount: 0, memberOnlyRead: true, endorsementPolicy: { signaturePolicy: ORG1 } }
const COLLECTIONS: CollectionDefinition[] = [
  { name: 'kept', ...own },
  { name: 'brief', ...own, blockToLive: 2 },
]

let folder: string
let network: Network
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-private-'))
})
afterEach(async () => {
  await network?.stop()
  await rm(folder, { recursive: true })
})

async function open(collections: string | CollectionDefinition[] = COLLECTIONS): Promise<void> {
  const chaincodes = { vault: { chaincode: vault, collections } }
  network = await createNetwork({
    organizations: ['Org1', 'Org2'],
    storage: { folder: join(folder, 'data') },
    chaincodes,
  })
}

const contract = (organization = 'Org1') => network.gateway(organization).contract('vault')
const call = (name: string, ...args: string[]) => contract().submit(name, ...args, { endorsingOrganizations: ['Org1MSP'] })
const get = async (collection: string, key: string) => text(await contract().evaluate('get', collection, key))

/** Writes a value that compression cannot disguise, and returns it. */
async function put(collection: string, key: string, value = randomBytes(24).toString('base64')): Promise<string> {
  await contract().submit('put', collection, key, { transient: { value: Buffer.from(value) } })
  return value
}

async function tick(blocks: number): Promise<void> {
  for (let i = 0; i < blocks; i++) await contract().submit('tick')
}

async function filesWith(value: string): Promise<string[]> {
  const found: string[] = []
  for (const entry of await readdir(folder, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name)
    // A compaction may remove a file meanwhile.
    if (entry.isFile() && (await readFile(path).catch(() => Buffer.alloc(0))).includes(value))
      found.push(path.slice(folder.length))
  }
  return found
}

const erased = (...values: string[]) =>
  vi.waitFor(async () => expect((await Promise.all(values.map(filesWith))).flat()).toEqual([]), {
    timeout: 100_000,
    interval: 250,
  })

async function ledgerOfOrg1(): Promise<string> {
  const paths = await readdir(folder, { recursive: true })
  return join(folder, paths.find((path) => path.endsWith(join('peer0.org1', 'ledgers', 'main')))!)
}

it('serves values, ranges and rich queries to members only, and stores values only at members', async () => {
  await open()
  const secret = await put('kept', 'a')
  await put('kept', 'b', '{"price":5}')
  await put('kept', 'c', '{"price":50}')
  await put('kept', 'd', '{"price":60}')
  await call('del', 'kept', 'd')
  expect(await get('kept', 'a')).toBe(secret)
  expect(text(await contract().evaluate('range', 'kept'))).toBe('a,b,c')
  expect(text(await contract().evaluate('query', 'kept', '{"selector":{"price":{"$gt":10}}}'))).toBe('c')
  await expect(contract('Org2').evaluate('get', 'kept', 'a')).rejects.toThrow('does not have read access permission')
  const holders = await filesWith(secret)
  expect(holders.length).toBeGreaterThan(0)
  expect(holders.filter((path) => !path.includes('peer0.org1'))).toEqual([])
})

it('erases every version of a purged key and every expired value from the files of a running peer', async () => {
  await open()
  const [first, second, other] = [await put('kept', 'a'), await put('kept', 'a'), await put('kept', 'b')]
  // A restart moves the values from LevelDB's log into its tables.
  await network.stop()
  await open()
  const [third, brief] = [await put('kept', 'a'), await put('brief', 'a')]
  for (const value of [first, second, third, brief]) expect(await filesWith(value)).not.toEqual([])
  await call('purge', 'kept', 'a')
  expect(await get('kept', 'a')).toBe('')
  await tick(1)
  expect(await get('brief', 'a')).toBe(brief)
  await tick(1)
  expect(await get('brief', 'a')).toBe('')
  const rewritten = await put('kept', 'a')
  await erased(first, second, third, brief)
  expect([await get('kept', 'a'), await get('kept', 'b')]).toEqual([rewritten, other])
})

it('rebuilds private values from blocks and write sets, including one that outlives its write set', async () => {
  await open()
  const [kept, purged, renewed] = [await put('kept', 'a'), await put('kept', 'b'), await put('brief', 'a')]
  await call('purge', 'kept', 'b')
  await call('guard', 'brief', 'a')
  await tick(1)
  await network.stop()
  expect(await filesWith(purged)).toEqual([])
  await rm(join(await ledgerOfOrg1(), 'state'), { recursive: true })
  await open()
  expect([await get('kept', 'a'), await get('kept', 'b'), await get('brief', 'a')]).toEqual([kept, '', renewed])
  await tick(2)
  expect(await get('brief', 'a')).toBe('')
  await erased(renewed)
})

it('restores and erases private values on peers whose ledger starts with a snapshot', async () => {
  await open()
  const [old, current, purged] = [await put('kept', 'a'), await put('kept', 'a'), await put('kept', 'b')]
  await call('guard', 'kept', 'b')
  await network.channel('main').synchronize()
  const snapshots = network.peer('peer0.org1').snapshots('main')
  const snapshot = await snapshots.create()
  await snapshots.prune(snapshot.block)
  await network.stop()
  await rm(join(await ledgerOfOrg1(), 'state'), { recursive: true })
  await open()
  expect([await get('kept', 'a'), await get('kept', 'b')]).toEqual([current, purged])

  await network.organization('Org1').addPeer('late', { snapshot, hash: snapshot.hash })
  await vi.waitFor(async () => expect((await filesWith(current)).join()).toMatch(/late.*\.private/), {
    timeout: 100_000,
    interval: 250,
  })
  await call('purge', 'kept', 'a')
  await call('purge', 'kept', 'b')
  await erased(old, current, purged)
})

it('takes collections from a collections_config.json, and changes them only by an upgrade', async () => {
  const file = join(folder, 'collections_config.json')
  await writeFile(file, JSON.stringify(COLLECTIONS))
  await open(file)
  await put('kept', 'a')
  await expect(put('later', 'a')).rejects.toThrow('collection main/vault/later could not be found')
  await network.stop()
  const more = [...COLLECTIONS, { name: 'later', ...own }]
  await expect(open(more)).rejects.toThrow('different collections. To upgrade, set sequence: 2')
  await open()
  const upgrade = (collections: CollectionDefinition[]) =>
    network.channel('main').deploy('vault', { chaincode: vault, collections })
  await expect(upgrade([{ name: 'kept', ...own, blockToLive: 5 }])).rejects.toThrow(/BlockToLive/i)
  await upgrade(more.slice(1))
  expect(await put('kept', 'a')).toBe(await get('kept', 'a'))
  expect(await put('later', 'a')).toBe(await get('later', 'a'))
})
