import { cp, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { readMark } from '@heddle/api/internal/files/durable-mark'
import { createNetwork, defineChaincode, resolveConfig } from '@heddle/sdk'
import { captureNode, restoreFiles } from '@heddle/sdk/host'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'

const PEER = 'peer0.org1'
const ORDERER = 'orderer0.orderer'
const WAIT = { timeout: 60_000, interval: 100 }
const COLLECTION = '_implicit_org_Org1MSP'
const secrets = defineChaincode({
  put: (stub) => stub.putPrivateData(COLLECTION, 'k', Buffer.from('the only copy')),
  get: (stub) => stub.getPrivateData(COLLECTION, 'k'),
})

const DAMAGE: Record<string, (bytes: Buffer) => Buffer> = {
  'a flipped bit': (bytes) => bytes.fill(bytes.at(-3)! ^ 4, bytes.length - 3, bytes.length - 2),
  'zeros at its end': (bytes) => bytes.fill(0, bytes.length - 20),
  'only zeros after its header': (bytes) => bytes.fill(0, 32),
  'a missing end': (bytes) => bytes.subarray(0, -5),
  'only its header': (bytes) => bytes.subarray(0, 32),
  'no content': (bytes) => bytes.subarray(0, 0),
}

let top: string
let copies = 0
beforeAll(async () => {
  top = await mkdtemp(join(tmpdir(), 'heddle-tail-'))
  for (const ordering of ['solo', 'raft', 'kafka', 'bft']) {
    await using network = await createNetwork(definition(join(top, ordering), ordering))
    await network.gateway('Org1').contract('secrets').submit('put')
  }
})
afterAll(() => rm(top, { recursive: true }))

function definition(folder: string, ordering: string) {
  const log = { level: 'silent' } as const
  const orderers = ordering === 'bft' ? 4 : 1
  return {
    organizations: ['Org1'],
    ordering,
    orderers,
    storage: { folder },
    log,
    chaincodes: { secrets: { chaincode: secrets } },
  }
}

/** Copies a network without its indexes and state, which could also tell how far the chain went. */
async function copyOf(ordering: string): Promise<string> {
  const folder = join(top, String(copies++))
  await cp(join(top, ordering), folder, { recursive: true, filter: (path) => !/\/(blocks-index|state|history)$/.test(path) })
  return folder
}

/** Damages the last file whose path matches, and returns a check that nothing has changed it since. */
async function damage(folder: string, pattern: RegExp, change: (bytes: Buffer) => Buffer): Promise<() => Promise<void>> {
  const paths = (await readdir(folder, { recursive: true })).filter((path) => pattern.test(path))
  const path = join(folder, paths.sort().at(-1)!)
  // A Raft log ends with a commit index that it does not sync.
  const { size } = (await readMark((name) => readFile(name), path))!
  const damaged = change((await readFile(path)).subarray(0, size))
  await writeFile(path, damaged)
  return async () => expect((await readFile(path)).equals(damaged)).toBe(true)
}

async function use(folder: string, ordering: string): Promise<void> {
  await using network = await createNetwork(definition(folder, ordering))
  await network.gateway('Org1').contract('secrets').evaluate('get')
}

async function backUp(folder: string, node: string) {
  const { info, files } = await captureNode(resolveConfig(definition(folder, 'solo'), { from: 'code' }), node)
  const copied = []
  for await (const { path, size, content } of files) copied.push({ path, size, chunks: await Readable.from(content).toArray() })
  return { info, copied }
}

const PRIVATE_FILE = /peer0.*\/\d+\.private$/

describe.each(Object.entries(DAMAGE))('a committed file with %s', (_, change) => {
  it('is reported and left unchanged: an embedded log', async () => {
    const folder = await copyOf('kafka')
    const isUnchanged = await damage(folder, /\/log-\d+$/, change)
    await expect(use(folder, 'kafka')).rejects.toMatchObject({ code: 'LOG_CORRUPT' })
    await isUnchanged()
  })

  it.each([
    ['a Raft log', 'raft', /orderer0.*\/log-\d+$/],
    ['BFT votes', 'bft', /orderer0.*\/votes-\d+$/],
  ])('is set aside: %s', async (_name, ordering, pattern) => {
    const folder = await copyOf(ordering)
    await damage(folder, pattern, change)
    await using network = await createNetwork(definition(folder, ordering))
    await vi.waitFor(() => readdir(join(folder, 'nodes', network.orderer(ORDERER).name, 'set-aside', `_${ordering}`)), WAIT)
  })

  it.each([
    ['a peer', /peer0.*\/blocks-\d+$/],
    ['an orderer', /orderer0.*\/blocks-\d+$/],
  ])('gets the same blocks back: those of %s', async (_name, pattern) => {
    const hashOf = async (folder: string) => {
      await using network = await createNetwork(definition(folder, 'solo'))
      const value = () => network.gateway('Org1').contract('secrets').evaluate('get')
      await vi.waitFor(async () => expect(Buffer.from(await value()).toString()).toBe('the only copy'), WAIT)
      await vi.waitFor(() => expect(network.orderer(ORDERER).height('main')).toBe(network.peer(PEER).height('main')), WAIT)
      return network.peer(PEER).commitHash('main')
    }
    const folder = await copyOf('solo')
    await damage(folder, pattern, change)
    expect(await hashOf(folder)).toBe(await hashOf(await copyOf('solo')))
  })

  it.each([
    [PEER, /peer0.*\/blocks-\d+$/],
    [ORDERER, /orderer0.*\/blocks-\d+$/],
    [PEER, PRIVATE_FILE],
  ])('fails the backup of %s: %s', async (node, pattern) => {
    const folder = await copyOf('solo')
    await damage(folder, pattern, change)
    await expect(backUp(folder, node)).rejects.toMatchObject({ code: 'BACKUP_SOURCE_DAMAGED' })
  })
})

it('reports damage to a restored file that the node has not opened yet', async () => {
  const folder = await copyOf('solo')
  const { info, copied } = await backUp(folder, PEER)
  await rm(join(folder, 'nodes', PEER), { recursive: true })
  async function* files() {
    for (const { chunks, ...file } of copied) yield { ...file, content: Readable.from(chunks) }
  }
  await restoreFiles(resolveConfig(definition(folder, 'solo'), { from: 'code' }), info, files())
  await damage(folder, PRIVATE_FILE, DAMAGE['a flipped bit']!)
  await using network = await createNetwork(definition(folder, 'solo'))
  expect((await network.peer(PEER).scrub('main')).lastFound.join()).toContain('private data')
})
