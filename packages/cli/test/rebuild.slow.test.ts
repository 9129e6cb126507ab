import { cp, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest'
import { type RebuildCommandOptions, rebuild } from '../src/actions/rebuild.ts'

const COLLECTION = '_implicit_org_Org1MSP'
const notes = defineChaincode({
  async write(stub, key, text) {
    await stub.putState(key, Buffer.from(text))
    await stub.putPrivateData(COLLECTION, key, Buffer.from(`private ${text}`))
  },
  read: async (stub, key) =>
    `${Buffer.from(await stub.getState(key))}, ${Buffer.from(await stub.getPrivateData(COLLECTION, key))}`,
})

let folder: string
const path = (...parts: string[]): string => join(folder, ...parts)
const ledger = (part = ''): string => path('data/nodes/peer0.org1/ledgers/main', part)
const remove = (target: string) => rm(target, { recursive: true, force: true })

function start(): Promise<Network> {
  const chaincodes = { notes: { chaincode: notes } }
  return createNetwork({ organizations: ['Org1'], chaincodes, storage: { folder: path('data') }, log: { level: 'silent' } })
}

async function read(key = 'k'): Promise<string> {
  await using network = await start()
  return Buffer.from(await network.gateway('Org1').contract('notes').evaluate('read', key)).toString()
}

async function run(options: Partial<RebuildCommandOptions> = {}): Promise<unknown> {
  let report: unknown
  const json = (value: unknown): void => {
    report = value
  }
  await rebuild({ config: path('network.yaml'), node: 'peer0.org1', json: true, ...options }, { json, print() {}, log() {} })
  return report
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-rebuild-'))
  await writeFile(path('network.yaml'), 'organizations: [Org1]\nlog: { level: silent }\n')
  const network = await start()
  for (const text of ['old', 'new']) await network.gateway('Org1').contract('notes').submit('write', 'k', text)
  await network.stop()
  await cp(path('data'), path('original'), { recursive: true })
})
beforeEach(async () => {
  await remove(path('data'))
  await cp(path('original'), path('data'), { recursive: true })
})
afterAll(() => remove(folder))

it('replaces a damaged state, with its private data, and discards what an interrupted rebuild left', async () => {
  await cp(ledger('state'), ledger('state.new'), { recursive: true })
  await writeFile(ledger('state/CURRENT'), 'damaged')
  expect(await run()).toMatchObject({ stateDb: '@heddle/storage/level', channels: [{ channel: 'main', height: 5 }] })
  expect((await readdir(ledger())).filter((name) => name.startsWith('state'))).toEqual(['state'])
  expect(await read()).toBe('new, private new')
})

it('starts from the snapshot of a peer that has pruned, and refuses without it', async () => {
  {
    await using network = await start()
    const snapshots = network.peer('peer0.org1').snapshots('main')
    await snapshots.create()
    await snapshots.prune()
    await network.gateway('Org1').contract('notes').submit('write', 'later', 'v')
  }
  await remove(ledger('state'))
  expect(await run()).toMatchObject({ channels: [{ height: 6 }] })
  expect(await read()).toBe('new, private new')
  await remove(ledger('base'))
  await expect(run()).rejects.toMatchObject({ code: 'PEER_LEDGER_NO_SNAPSHOT' })
})

it('refuses while the peer is running', async () => {
  await using _network = await start()
  await expect(run()).rejects.toMatchObject({ code: 'DISK_LOCKED' })
})

it('refuses an unknown peer or channel', async () => {
  await expect(run({ node: 'peer0.org2' })).rejects.toMatchObject({
    code: 'REBUILD_NOT_POSSIBLE',
    message: expect.stringMatching(/peer0.org1/),
  })
  await expect(run({ channel: 'other' })).rejects.toMatchObject({ code: 'REBUILD_SOURCE_MISSING' })
})

it('refuses without blocks', async () => {
  for (const part of ['blocks', 'blocks-index']) await remove(ledger(part))
  await expect(run()).rejects.toThrow(/there are no blocks/)
})

it('refuses to lose private data that the old state has, and keeps that state', async () => {
  for (const file of await readdir(ledger('private'))) await remove(ledger(`private/${file}`))
  await expect(run()).rejects.toThrow(/the previous state has values of collection _implicit_org_Org1MSP/)
  expect(await read()).toBe('new, private new')
})

it('refuses without the folder of private data, unless that is allowed', async () => {
  for (const part of ['private', 'state']) await remove(ledger(part))
  await expect(run()).rejects.toThrow(/private is missing.*--allow-missing-private-data/)
  await expect(run({ allowMissingPrivateData: true })).resolves.toMatchObject({ channels: [{ height: 5 }] })
})

it('takes missing private data from an earlier ledger, and keeps what the peer has stored since', async () => {
  await remove(ledger())
  {
    await using network = await start()
    await network.gateway('Org1').contract('notes').submit('write', 'later', 'fresh')
  }
  await expect(read()).rejects.toThrow()
  const earlier = ledger().replace(path('data'), path('original'))
  await expect(run({ privateData: earlier })).rejects.toMatchObject({ code: 'REBUILD_SOURCE_MISSING' })
  await run({ privateData: join(earlier, 'private') })
  expect([await read(), await read('later')]).toEqual(['new, private new', 'fresh, private fresh'])
  expect(await run({ privateData: join(earlier, 'private') })).toMatchObject({ channels: [{ restored: 0 }] })
})
