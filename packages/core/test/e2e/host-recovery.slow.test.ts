import { cp, mkdir, mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNetwork, type Network } from '@heddle/core'
import { recoverChannel } from '@heddle/core/host'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { asset } from '../support/network/asset.fixture.ts'

const PEER = 'peer0.org1'
const FIRST = 'orderer0.orderer'

let folder: string
let network: Network
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-recovery-'))
})
afterEach(async () => {
  await network.stop()
  await rm(folder, { recursive: true })
})

async function start(ordering: string, orderers: number): Promise<void> {
  const chaincodes = { asset: { chaincode: asset } }
  const organizations = [{ name: 'Org1', peers: 2 }]
  network = await createNetwork({ organizations, ordering, orderers, storage: { folder }, log: { level: 'silent' }, chaincodes })
  for (const key of ['a', 'b', 'c']) await put(key)
  await network.channel('main').synchronize()
}

const put = (key: string) => network.gateway('Org1').contract('asset').submit('put', key, '1')
const nodeFolder = (node: string): string => join(folder, 'nodes', node)
const statusOf = (node = FIRST) => network.orderer(node).status().channels[0]!
const startOrderers = () => Promise.all(network.orderers.map((orderer) => orderer.start()))
const recover = (options: Partial<Parameters<typeof recoverChannel>[2]> = {}) =>
  recoverChannel(network.config, 'main', { lost: [], confirm: async () => {}, ...options })

async function loseDisks(): Promise<void> {
  await Promise.all(network.orderers.map((orderer) => orderer.stop()))
  for (const { name } of network.orderers) await rm(nodeFolder(name), { recursive: true })
}

/** Checks that the orderers continue the chain of the peers. */
async function expectToContinue(): Promise<void> {
  const { height } = network.channel('main')
  for (const { name } of network.orderers)
    await expect.poll(() => statusOf(name)).toMatchObject({ height, notReadyReason: undefined })
  await put('after')
  expect(network.channel('main').height).toBe(height + 1)
}

describe('orderers that have lost their disks', () => {
  it.each([
    ['solo', 1],
    ['raft', 1],
    ['bft', 4],
  ])('continue the chain of the peers without a command: %s with %i', async (ordering, count) => {
    await start(ordering, count)
    await loseDisks()
    await startOrderers()
    await expectToContinue()
  })

  it('order nothing under Raft until the operator confirms that no other copy exists', async () => {
    await start('raft', 3)
    const { height } = network.channel('main')
    await loseDisks()
    await startOrderers()
    await expect.poll(() => statusOf()).toMatchObject({ height, notReadyReason: 'there is no leader' })
    await Promise.all(network.orderers.map((orderer) => orderer.stop()))
    await recover()
    await startOrderers()
    await expectToContinue()
  })

  it('fetch the chain across a handover, from a peer that starts after them', async () => {
    await start('raft', 4)
    await network.channel('main').migrate({ ordering: 'bft', orderers: 4 })
    for (const key of ['d', 'e']) await put(key)
    await network.channel('main').synchronize()
    for (const peer of network.peers) await peer.stop()
    await loseDisks()
    for (const { name } of network.orderers) await mkdir(nodeFolder(name))
    await recover()
    await startOrderers()
    await expect.poll(() => statusOf().notReadyReason).toContain(`${PEER}, which does not answer`)
    for (const peer of network.peers) await peer.start()
    await expectToContinue()
  })
})

it('finishes a migration that was interrupted after its handover, once the emptied orderers have fetched that', async () => {
  await start('solo', 1)
  const channel = network.channel('main')
  const onProgress = (step: string) => (step === 'leave-maintenance' ? Promise.reject(new Error('killed')) : undefined)
  await expect(channel.migrate({ ordering: 'raft', orderers: 1, onProgress })).rejects.toThrow('killed')
  await expect.poll(() => channel.config.ordering.consensusType).toBe('etcdraft')
  for (const peer of network.peers) await peer.stop()
  await loseDisks()
  await startOrderers()
  for (const peer of network.peers) await peer.start()
  await expect(channel.migrate({ abort: true })).rejects.toThrow('lack config blocks that a peer has')

  await network.orderer(FIRST).stop()
  await recover()
  await startOrderers()
  await expect.poll(() => statusOf()).toMatchObject({ height: channel.height, notReadyReason: undefined })
  await channel.migrate()
  expect(channel.config.ordering).toMatchObject({ consensusType: 'etcdraft', maintenance: false })
  await expectToContinue()
})

it('makes a sole orderer wait for every peer once it knows that an old copy of its folder was put back', async () => {
  await start('solo', 1)
  await network.orderer(FIRST).stop()
  await cp(nodeFolder(FIRST), join(folder, 'copy'), { recursive: true })
  await startOrderers()
  await put('d')
  await network.channel('main').synchronize()
  await network.peer('peer1.org1').stop()
  await loseDisks()
  await cp(join(folder, 'copy'), nodeFolder(FIRST), { recursive: true })
  await startOrderers()
  await expect.poll(() => statusOf().notReadyReason).toMatch(/waits for peer1\.org1, which does not answer$/)
  await network.peer('peer1.org1').start()
  await expectToContinue()
})

it.each(['solo', 'raft'])('stops a diverged %s orderer, and repairs it by setting its blocks aside', async (ordering) => {
  await start(ordering, 1)
  const { height } = network.channel('main')
  await network.orderer(FIRST).stop()
  await cp(nodeFolder(FIRST), join(folder, 'copy'), { recursive: true })
  await startOrderers()
  for (const key of ['d', 'e']) await put(key)
  await network.channel('main').synchronize()
  const orphan = (await network.channel('main').block(height + 1))!.envelope(0)

  // The old copy starts while no peer can tell it better, and orders another block.
  for (const peer of network.peers) await peer.stop()
  await loseDisks()
  await cp(join(folder, 'copy'), nodeFolder(FIRST), { recursive: true })
  await startOrderers()
  await expect.poll(() => statusOf().notReadyReason).toBeUndefined()
  await network.orderer(FIRST).api.broadcast('main', orphan)
  await network.orderer(FIRST).stop()
  for (const peer of network.peers) await peer.start()

  await recover()
  await startOrderers()
  await expect
    .poll(() => statusOf().halted)
    .toEqual({ code: 'ORDER_CHAIN_DIVERGED', message: expect.stringContaining(`--node ${FIRST} --set-aside ${height}`) })
  await network.orderer(FIRST).stop()
  const { setAside } = (await recover({ setAside: height })).orderers[0]!
  const transactions = [{ block: height, id: orphan.txId }]
  expect(setAside).toMatchObject({ blocks: 1, transactions })
  expect(JSON.parse(await readFile(join(setAside!.folder, 'transactions.json'), 'utf8'))).toEqual(transactions)
  expect((await readFile(join(setAside!.folder, `${height}.block`))).includes(orphan.txId)).toBe(true)
  await startOrderers()
  await expectToContinue()
})
