import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cp, mkdir, mkdtemp, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { createNetwork, createNetworkFromFile, type Network } from '@heddle/sdk'
import { witnessKey } from '@heddle/storage/internal/level/witness'
import { ClassicLevel } from 'classic-level'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import { asset, BOTH, text } from '../support/network/asset.fixture.ts'
import { snapshotFolder } from '../support/network/snapshot-folder.fixture.ts'

const PEER = 'peer0.org1'

/** The folder of a stopped network with a few blocks. It is created once, and each test corrupts a copy. */
let sound: string
let soundHeight: number
let folder: string
beforeAll(async () => {
  sound = await mkdtemp(join(tmpdir(), 'heddle-sound-'))
  soundHeight = await write(sound)
})
afterAll(() => rm(sound, { recursive: true }))
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-damage-'))
})
afterEach(() => rm(folder, { recursive: true, force: true }))

const open = (at = folder): Promise<Network> =>
  createNetwork({
    organizations: ['Org1', 'Org2'],
    base: import.meta.url,
    storage: { folder: at },
    log: { level: 'silent' },
    chaincodes: { asset: { chaincode: asset, endorsement: BOTH } },
  })

const ledger = (node: string, ...path: string[]): string => join(folder, 'nodes', node, 'ledgers/main', ...path)

/** Copies the prepared network into the test's folder and returns its height. */
async function copyNetwork(): Promise<number> {
  await cp(sound, folder, { recursive: true })
  return soundHeight
}

/** Adds a few blocks to the network in a folder, creating it if needed, and returns its height. */
async function write(at: string): Promise<number> {
  await using network = await open(at)
  for (const key of ['a', 'b', 'c']) await network.gateway('Org1').contract('asset').submit('put', key, `value of ${key}`)
  await network.channel('main').synchronize()
  return network.channel('main').height
}

/** Changes one byte of a file. A negative `at` counts from the end. */
async function corrupt(file: string, at: number, change: (byte: number) => number = (byte) => byte ^ 1): Promise<void> {
  const bytes = await readFile(file)
  const index = at < 0 ? bytes.length + at : at
  bytes[index] = change(bytes[index]!)
  await writeFile(file, bytes)
}

describe('a corrupt data folder', () => {
  it('fails reads of a corrupt middle block with LEDGER_BLOCK_CORRUPT, and never returns wrong data', async () => {
    const height = await copyNetwork()
    const file = ledger(PEER, 'blocks/blocks-000000')
    const bytes = await readFile(file)
    const at = bytes.indexOf('value of a')
    expect(at).toBeGreaterThan(0)
    await corrupt(file, at)
    await using network = await open()
    const outcomes: unknown[] = []
    for (let number = 0; number < height; number++) {
      await network
        .peer(PEER)
        .block('main', number)
        .then(
          (block) => outcomes.push(block?.number),
          (error) => outcomes.push(error.code),
        )
    }
    const bad = outcomes.indexOf('LEDGER_BLOCK_CORRUPT')
    expect(outcomes).toEqual(Array.from({ length: height }, (_, i) => (i === bad ? 'LEDGER_BLOCK_CORRUPT' : i)))
    expect(bad).toBeGreaterThan(0)
  })

  it('does not fork the chain if the only orderer is rolled back to a snapshot of its disk, and a peer has the missing blocks', async () => {
    await (await open()).stop()
    const orderer = join(folder, 'nodes/orderer0.orderer')
    await snapshotFolder(orderer, `${orderer}-old`)
    const height = await write(folder)
    await rm(orderer, { recursive: true })
    await rename(`${orderer}-old`, orderer)
    await expect(open()).rejects.toMatchObject({ code: 'NETWORK_ORDERERS_BEHIND', data: { peers: height, orderers: height - 3 } })

    for (const name of ['blocks', 'blocks-index']) await rm(ledger('orderer0.orderer', name), { recursive: true })
    await cp(ledger(PEER, 'blocks'), ledger('orderer0.orderer', 'blocks'), { recursive: true })
    await using network = await open()
    await network.gateway('Org1').contract('asset').submit('put', 'd', '1')
    expect(network.peer(PEER).height('main')).toBe(height + 1)
  })

  it('is released by the other peers before the network reports that one cannot start', async () => {
    const open = () =>
      createNetwork({
        organizations: [{ name: 'Org1', peers: 4 }],
        storage: { folder },
        log: { level: 'silent' },
        chaincodes: {},
      })
    await (await open()).stop()
    const record = ledger(PEER, 'trusted-msps.json')
    await corrupt(record, 0)
    for (let time = 0; time < 3; time++) await expect(open()).rejects.toMatchObject({ code: 'NETWORK_DATA_CORRUPT' })
    await corrupt(record, 0)
    await using network = await open()
    expect(network.peers.map((peer) => peer.height('main'))).toEqual([1, 1, 1, 1])
  })

  it('has its state, history and index rebuilt from the blocks if they are deleted', async () => {
    const height = await copyNetwork()
    const [before] = await contentHashes()
    for (const name of ['state', 'history', 'blocks-index']) await rm(ledger(PEER, name), { recursive: true })
    const after = await contentHashes()
    expect(after).toEqual([before, before])
    await using network = await open()
    expect(network.peer(PEER).height('main')).toBe(height)
    expect(text(await network.gateway('Org1').contract('asset').evaluate('get', 'b'))).toBe('value of b')
  })

  it('keeps working if only blocks and identities remain', async () => {
    const height = await copyNetwork()
    const [before] = await contentHashes()
    for (const name of await readdir(folder))
      if (name !== 'organizations' && name !== 'nodes') await rm(join(folder, name), { recursive: true })
    for (const node of await readdir(join(folder, 'nodes')))
      for (const name of await readdir(ledger(node, ''))) if (name !== 'blocks') await rm(ledger(node, name), { recursive: true })
    expect(await contentHashes()).toEqual([before, before])
    await using network = await open()
    expect(network.peer(PEER).height('main')).toBe(height)
  })

  it('fails with PEER_LEDGER_STATE_AHEAD if the state is ahead of the blocks', async () => {
    await copyNetwork()
    for (const name of ['blocks', 'blocks-index', 'history']) await rm(ledger(PEER, name), { recursive: true })
    await expect(open()).rejects.toMatchObject({ code: 'PEER_LEDGER_STATE_AHEAD', message: expect.stringContaining(PEER) })
  })
})

async function contentHashes(): Promise<string[]> {
  await using network = await open()
  return Promise.all(network.peers.map((peer) => peer.contentHash('main')))
}

describe('another format version is rejected and left unchanged', () => {
  it('block files: LEDGER_FORMAT_UNKNOWN', async () => {
    await copyNetwork()
    await corrupt(ledger(PEER, 'blocks/blocks-000000'), 11, () => 3)
    await corrupt(ledger(PEER, 'blocks/blocks-000000'), 31)
    await expect(open()).rejects.toMatchObject({ code: 'LEDGER_FORMAT_UNKNOWN', data: { format: 3, known: 1 } })
  })

  const levels = [
    { name: 'state', code: 'STATE_DB_FORMAT_UNKNOWN' },
    { name: 'history', code: 'HISTORY_FORMAT_UNKNOWN' },
  ]
  for (const { name, code } of levels) {
    it(`${name}: ${code}`, async () => {
      await copyNetwork()
      const db = new ClassicLevel<string, string>(ledger(PEER, name))
      await db.put('\0f', '99')
      await db.del(witnessKey('\0f'), { keyEncoding: 'buffer' })
      await db.close()
      await expect(open()).rejects.toMatchObject({ code })
      await db.open()
      expect(await db.get('\0f')).toBe('99')
      await db.close()
    })
  }

  it('block index: rebuilt instead, because it is derived from the block files', async () => {
    const height = await copyNetwork()
    const db = new ClassicLevel<string, string>(ledger(PEER, 'blocks-index'))
    await db.put('\0f', '2')
    await db.close()
    await using network = await open()
    expect(network.peer(PEER).height('main')).toBe(height)
  })

  it('a folder in place of a file: a typed error that names it', async () => {
    await copyNetwork()
    for (const name of ['channels/main.block', 'organizations/peerOrganizations/org1/ca/ca-cert.pem']) {
      const path = join(folder, name)
      await rename(path, `${path}-away`)
      await mkdir(path)
      await expect(open()).rejects.toMatchObject({ code: 'DISK_FAILED', message: expect.stringContaining(path) })
      await rm(path, { recursive: true })
      await rename(`${path}-away`, path)
    }
  })

  it('identities: NETWORK_DATA_CORRUPT, with both versions named', async () => {
    await copyNetwork()
    const path = join(folder, 'organizations/peerOrganizations/org1/members.json')
    await writeFile(path, JSON.stringify({ ...JSON.parse(await readFile(path, 'utf8')), version: 2 }))
    await expect(open()).rejects.toMatchObject({ code: 'NETWORK_DATA_CORRUPT', message: expect.stringMatching(/2.*knows 1/) })
  })
})

describe('a data folder belongs to one process', () => {
  let other: ChildProcess | undefined
  afterEach(() => other?.kill('SIGKILL'))

  /** Starts another process that locks a folder, as a network does. */
  async function lockInChild(path: string): Promise<ChildProcess> {
    const module = pathToFileURL(fileURLToPath(new URL('../../../storage/src/disk/file-disk.ts', import.meta.url))).href
    const program = `const { fileDisk } = await import(${JSON.stringify(module)})
      await fileDisk(${JSON.stringify(path)}).lock('')
      process.stdout.write('locked')
      setInterval(() => {}, 1000)`
    const child = spawn(process.execPath, ['--input-type=module', '-e', program], { stdio: ['ignore', 'pipe', 'inherit'] })
    other = child
    const [output] = await once(child.stdout!, 'data')
    expect(String(output)).toBe('locked')
    return child
  }

  for (const place of ['', `nodes/${PEER}`]) {
    it(`rejects a second process on ${place === '' ? 'the folder' : 'the folder of a node'} with DISK_LOCKED`, async () => {
      await copyNetwork()
      const child = await lockInChild(join(folder, place))
      await expect(open()).rejects.toMatchObject({ code: 'DISK_LOCKED', message: expect.stringContaining(`${child.pid}`) })
      child.kill('SIGKILL')
      await once(child, 'exit')
      // The stale lock of a killed process is detected.
      await using network = await open()
      await network.gateway('Org1').contract('asset').submit('put', 'd', '1')
    })
  }
})

describe('a config file that names an existing data folder', () => {
  it('resumes the network with its identities, heights and data', async () => {
    const file = join(folder, 'network.yaml')
    await writeFile(
      join(folder, 'chaincode.mjs'),
      `export default {
        async invoke(stub) {
          const { fcn, params } = stub.getFunctionAndParameters()
          if (fcn === 'get') return stub.getState(params[0])
          await stub.putState(params[0], Buffer.from(params[1]))
        },
      }`,
    )
    const solo = fileURLToPath(new URL('../../../consensus-solo/src/index.ts', import.meta.url))
    await writeFile(
      file,
      `organizations: [Org1, Org2]
ordering: { use: ${JSON.stringify(solo)} }
chaincodeRuntime: inline
storage: { folder: ./data }
log: { level: silent }
chaincodes:
  store: { module: ./chaincode.mjs, endorsement: "AND('Org1MSP.peer','Org2MSP.peer')" }
`,
    )
    const look = (network: Network) => ({
      certificates: ['Org1', 'Org2'].map((name) => network.organization(name).identity('client').certificate),
      heights: network.peers.map((peer) => peer.height('main')),
      orderer: network.orderers.map((orderer) => orderer.height('main')),
      commitHashes: network.peers.map((peer) => peer.commitHash('main')),
    })
    const first = await createNetworkFromFile(file)
    await first.gateway('Org1').contract('store').submit('put', 'a', '1')
    await first.channel('main').synchronize()
    const before = look(first)
    await first.stop()

    await using second = await createNetworkFromFile(file)
    expect(look(second)).toEqual(before)
    const contract = second.gateway('Org2').contract('store')
    expect(text(await contract.evaluate('get', 'a'))).toBe('1')
    await contract.submit('put', 'a', '2')
    await second.channel('main').synchronize()
    expect(second.peers.map((peer) => peer.height('main'))).toEqual(before.heights.map((height) => height + 1))
  })
})
