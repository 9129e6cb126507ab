import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { EnvelopeView } from '@heddle/api/ledger'
import { StateError } from '@heddle/api/state-db'
import { createNetwork, type Network, type NetworkOptions, Tokens } from '@heddle/sdk'
import { recoverChannel } from '@heddle/sdk/admin'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { member, payloadOf, signedEnvelope } from '../../../test/bad-input/bad-input.fixture.ts'
import { asset } from '../../../test/support/network/asset.fixture.ts'
import { snapshotFolder } from '../../../test/support/network/snapshot-folder.fixture.ts'

const ORDERER = 'orderer0.orderer'
const PEER = 'peer0.org1'
const OTHER = 'peer0.org2'

let folder: string
let network: Network
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-channel-status-'))
})
afterEach(async () => {
  await network.stop()
  await rm(folder, { recursive: true })
})

async function start(options: Partial<NetworkOptions> = {}): Promise<void> {
  network = await createNetwork({
    organizations: ['Org1', 'Org2'],
    chaincodes: { asset: { chaincode: asset, endorsement: "OR('Org1MSP.peer')" } },
    storage: { folder },
    operations: { port: 0 },
    log: { level: 'silent' },
    ...options,
  })
  for (const key of ['a', 'b', 'c']) await put(key)
  await network.channel('main').synchronize()
}

const put = (key: string) => network.gateway('Org1').contract('asset').submit('put', key, '1')
const status = () => network.peer(PEER).host.status('main')
const get = async (path: string) => (await fetch(`${network.operationsUrl}${path}`)).text()
const nodeFolder = (node: string): string => join(folder, 'nodes', node)
const HEALTHY = { canCommit: true, nodesAgree: true, findings: [] }

it('reports a fork with its first block everywhere, and the remedy repairs it', async () => {
  await start()
  expect(await status()).toMatchObject({ ...HEALTHY, nodes: Array(3).fill({ chain: { result: 'same' } }) })
  const { height } = network.channel('main')
  const orderer = network.orderer(ORDERER)
  await orderer.stop()
  await snapshotFolder(nodeFolder(ORDERER), join(folder, 'copy'))
  await orderer.start()
  for (const key of ['d', 'e', 'f', 'g']) await put(key)
  await network.channel('main').synchronize()
  const orphans = await Promise.all([3, 2].map(async (i) => (await network.channel('main').block(height + i))!.envelope(0)))

  const startOldCopy = async (work: () => Promise<unknown>): Promise<void> => {
    for (const node of [...network.peers, orderer]) await node.stop()
    await rm(nodeFolder(ORDERER), { recursive: true })
    await snapshotFolder(join(folder, 'copy'), nodeFolder(ORDERER))
    await orderer.start()
    await work()
    for (const peer of network.peers) await peer.start()
  }
  await startOldCopy(async () => {})
  expect(await status()).toMatchObject({ canCommit: false, nodesAgree: true, findings: [{ kind: 'orderers_behind' }] })

  await startOldCopy(async () => {
    for (const orphan of orphans) await orderer.api.broadcast('main', orphan)
  })
  const remedy = expect.stringContaining(`--node ${ORDERER} --set-aside ${height}\``)
  expect(await status()).toMatchObject({
    canCommit: false,
    nodesAgree: false,
    findings: [{ kind: 'diverged', isClaim: false, remedy }],
  })
  for (const node of [PEER, ORDERER]) {
    await expect.poll(() => get('/metrics')).toMatch(RegExp(`^heddle_node_problem\\{(?=.*"${node}").*"diverged".*\\} 1$`, 'm'))
    expect(await get('/metrics')).toMatch(RegExp(`^heddle_channel_can_commit\\{.*"${node}".*\\} 0$`, 'm'))
    expect(await get('/metrics')).toMatch(RegExp(`^heddle_channel_diverged_nodes\\{(?=.*"${node}").*"trusted".*\\} [12]$`, 'm'))
  }
  expect(await get('/readyz')).toContain(`--set-aside ${height}`)
  await expect(network.channel('main').migrate({ ordering: 'raft', orderers: 1 })).rejects.toThrow(
    'has forked, so repair it first',
  )

  await orderer.stop()
  await recoverChannel(network.config, 'main', { lost: [], setAside: height })
  await orderer.start()
  await expect.poll(status).toMatchObject(HEALTHY)
  await put('after')
  await expect.poll(() => get('/readyz')).toContain('"OK"')
})

it('reports a fork on a peer that has pruned the block at which the chains part', async () => {
  await start()
  const orderer = network.orderer(ORDERER)
  await orderer.stop()
  await snapshotFolder(nodeFolder(ORDERER), join(folder, 'copy'))
  await orderer.start()
  for (const key of ['d', 'e', 'f']) await put(key)
  await network.channel('main').synchronize()
  const client = await member(network)
  const orphans = Array.from(
    { length: 5 },
    () => new EnvelopeView(signedEnvelope(client, payloadOf(client.identity, Buffer.from('other')))),
  )
  const snapshots = network.peer(PEER).snapshots('main')
  await snapshots.prune((await snapshots.create()).block)

  for (const node of [...network.peers, orderer]) await node.stop()
  await rm(nodeFolder(ORDERER), { recursive: true })
  await snapshotFolder(join(folder, 'copy'), nodeFolder(ORDERER))
  await orderer.start()
  for (const orphan of orphans) await orderer.api.broadcast('main', orphan)
  await network.peer(PEER).start()
  const { canCommit, nodesAgree, findings } = await status()
  expect([canCommit, nodesAgree]).toEqual([false, false])
  expect(findings[0]).toMatchObject({
    kind: 'diverged',
    isClaim: false,
    remedy: expect.stringContaining('a peer that has all blocks'),
  })
})

it('compares a peer that has nothing but a snapshot, which may be of an abandoned chain', async () => {
  await start()
  const orderer = network.orderer(ORDERER)
  const nodes = [...network.peers, orderer]
  const whileStopped = async (work: (name: string) => Promise<void>): Promise<void> => {
    for (const node of nodes) await node.stop()
    for (const { name } of nodes) await work(name)
    for (const node of nodes.toReversed()) await node.start()
  }
  await whileStopped((name) => snapshotFolder(nodeFolder(name), join(folder, 'copy', name)))
  await put('abandoned')
  await network.channel('main').synchronize()
  const snapshot = await network.peer(PEER).snapshots('main').create()
  await network.organization('Org1').addPeer('late', { snapshot })
  const late = network.peer('late')
  expect(await late.host.status('main')).toMatchObject({ ...HEALTHY, nodes: Array(4).fill({ chain: { result: 'same' } }) })

  await late.stop()
  await whileStopped(async (name) => {
    await rm(nodeFolder(name), { recursive: true })
    await snapshotFolder(join(folder, 'copy', name), nodeFolder(name))
  })
  await put('kept')
  await late.start()
  const remedy = expect.stringContaining('a snapshot of an abandoned chain')
  await expect.poll(status).toMatchObject({ nodesAgree: false, findings: [{ kind: 'diverged', nodes: [late.name], remedy }] })
  await put('next')
  await expect.poll(async () => (await late.host.status('main')).ownFindings).toMatchObject([{ kind: 'diverged' }])
})

it("shows another organization's commit hash as a claim, with the first block that differs", async () => {
  let isWrong = false
  await start({
    overrides: {
      channel(container, { node }) {
        if (node.name !== OTHER) return
        container.wrap(Tokens.StateDB, (state) => ({
          getMany: async (namespace, keys) =>
            isWrong && namespace === '_lifecycle' ? keys.map(() => undefined) : state.getMany(namespace, keys),
        }))
      },
    },
  })
  const { height } = network.channel('main')
  isWrong = true
  await network.peer(OTHER).stop()
  await network.peer(OTHER).start()
  for (const key of ['d', 'e', 'f']) await put(key)
  await network.channel('main').synchronize()
  const findings = [{ nodes: [OTHER], problem: `another commit hash from block ${height} on`, isClaim: true }]
  expect(await status()).toMatchObject({ canCommit: true, nodesAgree: false, findings, ownFindings: [] })
  await expect
    .poll(() => get('/metrics'))
    .toMatch(RegExp(`^heddle_channel_diverged_nodes\\{(?=.*"${PEER}").*"claimed".*\\} 1$`, 'm'))
  expect(await get('/readyz')).toContain('"OK"')
})

it('reports maintenance mode until the command that it names has run', async () => {
  await start()
  const onProgress = (step: string) => (step === 'hand-over' ? Promise.reject(new Error('killed')) : undefined)
  await expect(network.channel('main').migrate({ ordering: 'raft', orderers: 1, onProgress })).rejects.toThrow('killed')
  const findings = [{ kind: 'maintenance', remedy: expect.stringContaining('migrate --channel main --abort') }]
  expect(await status()).toMatchObject({ canCommit: false, findings })
  expect(await get('/readyz')).toContain('is in maintenance mode')
  await network.channel('main').migrate({ abort: true })
  await expect.poll(status).toMatchObject(HEALTHY)
})

it('reports a Raft consenter that has lost its log', async () => {
  await start({ ordering: 'raft', orderers: 3 })
  await network.orderer(ORDERER).stop()
  await rm(nodeFolder(ORDERER), { recursive: true })
  await network.orderer(ORDERER).start()
  const findings = [{ kind: 'not_consenter', nodes: [ORDERER], remedy: expect.stringContaining(`--remove ${ORDERER}`) }]
  await expect.poll(status).toMatchObject({ canCommit: true, nodesAgree: true, findings })
})

it('reports a peer that waits for its database', async () => {
  let isDown = false
  await start({
    overrides: {
      channel(container, { node }) {
        if (node.name !== OTHER) return
        container.wrap(Tokens.StateDB, (state) => ({
          getMany: async (namespace, keys) =>
            isDown ? Promise.reject(new StateError('STATE_DB_UNAVAILABLE', 'down')) : state.getMany(namespace, keys),
        }))
      },
    },
  })
  isDown = true
  await put('d')
  await expect
    .poll(status)
    .toMatchObject({ canCommit: true, findings: [{ nodes: [OTHER], problem: 'waiting for its database' }] })
  isDown = false
  await expect.poll(status).toMatchObject(HEALTHY)
})
