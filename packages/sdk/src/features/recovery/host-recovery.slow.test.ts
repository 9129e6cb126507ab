import { randomBytes } from 'node:crypto'
import { mkdir, mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { HeaderType, SeekInfo } from '@heddle/api/model'
import { removeConsenter } from '@heddle/consensus-raft'
import { createNetwork, type Network } from '@heddle/sdk'
import { backUpNode, recoverChannel, restoreNode } from '@heddle/sdk/admin'
import { signedEnvelope } from '@heddle/sdk/host'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { asset } from '../../../test/support/network/asset.fixture.ts'
import { snapshotFolder } from '../../../test/support/network/snapshot-folder.fixture.ts'
import { componentsOf } from '../../../test/support/network-components.ts'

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
  recoverChannel(network.config, 'main', { lost: [], ...options })

const stopPeers = () => Promise.all(network.peers.map((peer) => peer.stop()))
const startPeers = () => Promise.all(network.peers.map((peer) => peer.start()))
const stopOrderers = () => Promise.all(network.orderers.map((orderer) => orderer.stop()))

/** Waits until an orderer has asked every node, and has found that some do not answer. */
async function expectToWait(recovery: object, node = FIRST): Promise<void> {
  await expect.poll(() => statusOf(node)).toMatchObject({ recovery, notReadyReason: expect.stringContaining('does not answer') })
}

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
  ])('continue the chain of the peers without a command: %s with %i', async (ordering, count) => {
    await start(ordering, count)
    await loseDisks()
    await startOrderers()
    await expectToContinue()
  })

  it.each([
    ['raft', 3, 'there is no leader'],
    ['bft', 4, 'has lost blocks or votes'],
  ])('order nothing under %s until the operator confirms that no other copy exists', async (ordering, count, reason) => {
    await start(ordering, count)
    const { height } = network.channel('main')
    await loseDisks()
    await startOrderers()
    await expect.poll(() => statusOf()).toMatchObject({ height, notReadyReason: expect.stringContaining(reason) })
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

describe('an emptied orderer', () => {
  const PEERS = [PEER, 'peer1.org1']

  it.each([
    ['solo', 1],
    ['raft', 1],
  ])('takes neither silence nor another empty node for agreement, also after a restart: %s with %i', async (ordering, count) => {
    await start(ordering, count)
    await stopPeers()
    await loseDisks()
    await rm(nodeFolder(PEER), { recursive: true })
    await startOrderers()
    await expectToWait({ cause: 'empty', waitingFor: PEERS })
    await stopOrderers()
    await network.peer(PEER).start()
    await startOrderers()
    await expectToWait({ cause: 'empty', waitingFor: ['peer1.org1'] })
    await network.peer('peer1.org1').start()
    await expect.poll(() => network.peer(PEER).height('main')).toBe(network.peer('peer1.org1').height('main'))
    await expectToContinue()
  })

  it('still waits after a recovery was requested and canceled', async () => {
    await start('solo', 1)
    await stopPeers()
    await loseDisks()
    await startOrderers()
    await stopOrderers()
    await recover({ lost: PEERS, peerHeight: 1 })
    await recover({ lost: undefined, cancel: true })
    await startOrderers()
    await expectToWait({ cause: 'empty', lost: [], waitingFor: PEERS })
  })

  it.each([
    ['raft', 3],
    ['bft', 4],
  ])('needs no peer while the other %s consenters are intact', async (ordering, count) => {
    await start(ordering, count)
    const { height } = network.channel('main')
    await stopPeers()
    await network.orderer(FIRST).stop()
    await rm(nodeFolder(FIRST), { recursive: true })
    await network.orderer(FIRST).start()
    await expect.poll(() => statusOf()).toMatchObject({ height, recovery: undefined })
  })

  it('needs a height from the operator once all peers are given up, and does not resume below it', async () => {
    await start('solo', 1)
    await stopPeers()
    await loseDisks()
    await mkdir(nodeFolder(FIRST))
    for (const [peerHeight, reason] of [
      [undefined, 'it has heard from no peer'],
      [2, 'it was told that a peer has 2 blocks'],
    ] as const) {
      await recover({ lost: PEERS, peerHeight })
      await startOrderers()
      await expect
        .poll(() => statusOf())
        .toMatchObject({ recovery: { needsHeight: true }, notReadyReason: expect.stringContaining(reason) })
      await stopOrderers()
    }
    await startPeers()
    await startOrderers()
    await expectToContinue()
  })

  it.each(['solo', 'raft'])('begins a channel that is called new, but fetches what a late peer proves: %s', async (ordering) => {
    await start(ordering, 1)
    const transaction = await network.gateway('Org1').contract('asset').newProposal('put', 'late', '1').endorse()
    await stopPeers()
    await loseDisks()
    await startOrderers()
    await expectToWait({ cause: 'empty' })
    expect(await recover({ peerHeight: 1 })).toMatchObject({ isNew: true })
    await expect.poll(() => statusOf()).toMatchObject({ height: 1, recovery: undefined, notReadyReason: undefined })
    await startPeers()
    expect(await (await transaction.submit()).getStatus()).toMatchObject({ successful: true })
    await network.channel('main').synchronize()
    await expectToContinue()
  })

  it("declines a gateway's envelopes while its peer has more blocks than all consenters", async () => {
    await start('raft', 3)
    const { height } = network.channel('main')
    const envelope = (await network.channel('main').block(height - 1))!.envelope(0)
    await stopPeers()
    await loseDisks()
    await startOrderers()
    await recover({ peerHeight: 1 })
    await expect.poll(() => statusOf().notReadyReason).toBeUndefined()
    // No peer is running that could prove a block, so the gateway's height alone must be enough.
    const host = componentsOf(network).nodes.orderers.get(FIRST)!.host('main')!
    await expect(host.broadcast(envelope, undefined, height)).rejects.toThrow(`has 1 blocks of main, but the peer has ${height}`)
    await startPeers()
    await expect(put('fork')).rejects.toMatchObject({ code: 'SUBMIT_UNAVAILABLE' })
    expect(statusOf().height).toBe(1)
  })

  it.each([false, true])(
    'declines all envelopes once a peer has proved that the disks of a majority were rolled back; pruned: %s',
    async (isPruned) => {
      await start('raft', 3)
      const stale = network.orderers.slice(0, 2)
      await stopOrderers()
      for (const { name } of stale) await snapshotFolder(nodeFolder(name), join(folder, name))
      await startOrderers()
      const { blockNumber } = await put('later').then(() => network.channel('main').setBatchTimeout(123))
      await network.channel('main').synchronize()
      const envelope = (await network.channel('main').block(blockNumber - 1))!.envelope(0)
      for (const peer of isPruned ? network.peers : []) {
        await peer.snapshots('main').create()
        expect(await peer.snapshots('main').prune()).toBeGreaterThan(0)
      }
      await stopOrderers()
      for (const { name } of stale) {
        await rm(nodeFolder(name), { recursive: true })
        await snapshotFolder(join(folder, name), nodeFolder(name))
      }
      await Promise.all(stale.map((orderer) => orderer.start()))
      for (const orderer of stale) {
        await expect.poll(() => statusOf(orderer.name).notReadyReason).toBe('a peer has blocks that this orderer lacks')
        await expect(orderer.api.broadcast('main', envelope)).rejects.toMatchObject({ code: 'ORDER_UNAVAILABLE' })
      }
      const status = () => network.peer(PEER).host.status('main')
      await expect.poll(async () => (await status()).findings[0]?.kind).toBe('orderers_behind')
      expect((await status()).canCommit).toBe(false)
    },
  )

  it.each([
    ['was told to recover', 0, true],
    ['was founded long ago', 2 * 24 * 3_600_000, false],
  ])('takes peers that are as empty as it is for no evidence if it %s', async (_, ageMs, isRequested) => {
    await start('solo', 1)
    await stopPeers()
    await loseDisks()
    for (const peer of PEERS) await rm(nodeFolder(peer), { recursive: true })
    await mkdir(nodeFolder(FIRST))
    if (isRequested) await recover()
    const { clock } = componentsOf(network).environment
    const now = clock.now.bind(clock)
    using _later = vi.spyOn(clock, 'now').mockImplementation(() => now() + ageMs)
    await startPeers()
    await startOrderers()
    await expect.poll(() => statusOf()).toMatchObject({ recovery: { needsHeight: true, waitingFor: [] } })
    await stopOrderers()
    await recover({ peerHeight: 1 })
    await startOrderers()
    await expect.poll(() => statusOf()).toMatchObject({ height: 1, recovery: undefined, notReadyReason: undefined })
  })

  it('reports a height that a peer only claims, until the operator overrules it', async () => {
    await start('solo', 1)
    const { height } = network.channel('main')
    await stopPeers()
    await loseDisks()
    const claim = async (): Promise<void> => {
      const { identity, signer } = network.organization('Org1').identity(PEER)
      const seek = SeekInfo.encode({ start: { specified: { number: 500 } }, stop: { specified: { number: 500 } } })
      const seed = { timestamp: Date.now(), nonce: randomBytes(24) }
      const as = { mspId: 'Org1MSP', identity, sign: async (bytes: Uint8Array) => signer!.sign(bytes) }
      const request = await signedEnvelope(HeaderType.DELIVER_SEEK_INFO, 'main', seek, as, seed)
      const host = componentsOf(network).nodes.orderers.get(FIRST)!.host('main')!
      void host
        .deliverTo(request, new AbortController().signal)
        .next()
        .catch(() => {})
      await expect.poll(() => statusOf().recovery?.claim).toEqual({ node: 'a peer of Org1MSP', height: 500 })
    }
    await startOrderers()
    await claim()
    await startPeers()
    await expect.poll(() => statusOf()).toMatchObject({ height, recovery: { waitingFor: [], needsHeight: true } })
    expect(statusOf().notReadyReason).toContain('claims to have 500 blocks')

    await stopPeers()
    await stopOrderers()
    await recover({ peerHeight: height })
    await startOrderers()
    await startPeers()
    await expectToContinue()
  })
})

describe('after a recovery that has abandoned blocks', () => {
  /** The first orderer and the first peer continue the chain without the blocks that only the other nodes have. */
  async function abandon(count: number, prunes = true): Promise<void> {
    await start('raft', 3)
    const [survivor, ...lost] = network.orderers
    await Promise.all([survivor!.stop(), network.peer(PEER).stop()])
    for (let i = 0; i < count; i++) await put(`abandoned${i}`)
    if (prunes) {
      await network.peers[1]!.snapshots('main').create()
      await network.peers[1]!.snapshots('main').prune()
    }
    await Promise.all([network.peers[1]!, ...lost].map((node) => node.stop()))
    await network.peer(PEER).start()
    await recover({ lost: [network.peers[1]!, ...lost].map(({ name }) => name), orderers: [FIRST] })
    await survivor!.start()
    await expect.poll(() => statusOf(), { timeout: 60_000 }).toMatchObject({ recovery: undefined, notReadyReason: undefined })
    await put('continued')
  }

  it('a pruned peer that has them holds up a restarted orderer only until another peer answers', async () => {
    await abandon(6)
    await Promise.all([network.orderer(FIRST).stop(), network.peer(PEER).stop()])
    await network.peers[1]!.start()
    await network.orderer(FIRST).start()
    await expect.poll(() => statusOf().notReadyReason).toBe('a peer has blocks that this orderer lacks')
    await network.peer(PEER).start()
    await expect.poll(() => statusOf().notReadyReason, { timeout: 60_000 }).toBeUndefined()
    await network.peers[1]!.stop()
    await put('after')
  })

  it('the lost orderers halt once they are removed, instead of forming a cluster of their own', async () => {
    await abandon(1)
    const lost = network.orderers.slice(1)
    for (const { name } of lost) await network.channel('main').update((config) => removeConsenter(config, name))
    await Promise.all(lost.map((orderer) => orderer.start()))
    for (const { name } of lost) await expect.poll(() => statusOf(name).consensus.silent).toBe('excluded')
    for (const { name } of lost) await expect.poll(() => statusOf(name).halted).toMatchObject({ code: 'ORDER_CHAIN_DIVERGED' })
  })

  it('a peer that has them does not halt an emptied orderer once a Byzantine quorum has continued the chain', async () => {
    await abandon(1, false)
    const orderers = { organization: 'Orderer', nodes: ['orderer0', 'orderer3', 'orderer4', 'orderer5'] }
    await network.channel('main').migrate({ ordering: 'bft', orderers })
    await put('migrated')
    const { height } = statusOf()
    await network.peers[1]!.start()
    await network.orderer(FIRST).stop()
    await rm(nodeFolder(FIRST), { recursive: true })
    await network.orderer(FIRST).start()
    await expect.poll(() => statusOf(), { timeout: 60_000 }).toMatchObject({ height, halted: undefined, recovery: undefined })
  })
})

it('finishes a migration that was interrupted after its handover, once the emptied orderers have fetched that', async () => {
  await start('solo', 1)
  const channel = network.channel('main')
  const onProgress = (step: string) => (step === 'leave-maintenance' ? Promise.reject(new Error('killed')) : undefined)
  await expect(channel.migrate({ ordering: 'raft', orderers: 1, onProgress })).rejects.toThrow('killed')
  await expect.poll(() => channel.config.ordering.consensusType).toBe('etcdraft')
  await stopPeers()
  await loseDisks()
  await startOrderers()
  await startPeers()
  await expect.poll(() => statusOf()).toMatchObject({ height: channel.height, notReadyReason: undefined })
  await channel.migrate()
  expect(channel.config.ordering).toMatchObject({ consensusType: 'etcdraft', maintenance: false })
  await expectToContinue()
})

describe('an orderer whose plugin finds a handover among the blocks that it has lost', () => {
  /** The second channel keeps the earlier plugin loaded. */
  async function startTwoChannels(ordering: string, orderers: number): Promise<void> {
    const [organizations, channels] = [[{ name: 'Org1', peers: 2 }], { main: {}, other: {} }]
    network = await createNetwork({ organizations, channels, ordering, orderers, storage: { folder }, log: { level: 'silent' } })
    await network.channel('main').setBatchTimeout(50)
  }

  /** Checks that the orderer waits at the handover, also after a restart, and then continues the chain of the peers. */
  async function expectToWaitForPeers(height: number, needsRequest = false): Promise<void> {
    await expectToWait({ waitingFor: expect.arrayContaining([PEER]) })
    await network.orderer(FIRST).stop()
    await network.orderer(FIRST).start()
    await expectToWait({ waitingFor: expect.arrayContaining([PEER]) })
    await startPeers()
    await startOrderers()
    const settled = needsRequest ? { recovery: { waitingFor: [] } } : { recovery: undefined, notReadyReason: undefined }
    await expect.poll(() => statusOf()).toMatchObject({ height, ...settled })
  }

  it.each([1, 3])(
    'does not take its external log for the whole chain, nor the word of others that do (%i orderers)',
    async (count) => {
      await startTwoChannels('kafka', count)
      const names = network.orderers.map(({ name }) => name)
      for (const name of names) {
        await expect.poll(() => statusOf(name).height).toBe(2)
        await backUpNode(network.config, name, join(folder, `${name}.tar`))
      }
      await network.channel('main').migrate({ ordering: 'raft', orderers: count })
      await network.channel('main').synchronize()
      const { height } = network.channel('main')
      await stopPeers()
      await loseDisks()
      for (const name of names) await restoreNode(network.config, join(folder, `${name}.tar`))
      await startOrderers()
      // Raft itself goes on only at an operator's request once all of its consenters have lost their votes.
      await expectToWaitForPeers(height, count > 1)
    },
  )

  it('does not rely on a witness of the earlier plugin, even after a repeated migration and a canceled recovery', async () => {
    await startTwoChannels('raft', 3)
    const [first, current, stale] = network.orderers
    await expect.poll(() => statusOf(stale!.name)).toMatchObject({ height: 2, recovery: undefined })
    const onProgress = async (step: string) => (step === 'enter-maintenance' ? stale!.stop() : undefined)
    await network.channel('main').migrate({ ordering: 'solo', orderers: 1, onProgress, allowWeakerFaultModel: true })
    await network.channel('main').synchronize()
    const { height } = network.channel('main')
    await expect.poll(() => statusOf(current!.name).height).toBe(height)
    await Promise.all([stopPeers(), stopOrderers()])
    await rm(nodeFolder(FIRST), { recursive: true })
    await Promise.all([stale!.start(), first!.start()])
    await expect.poll(() => statusOf()).toMatchObject({ height: statusOf(stale!.name).height, recovery: undefined })
    const again = network.channel('main').migrate({ ordering: 'solo', orderers: 1, allowWeakerFaultModel: true, timeout: 1500 })
    await expect(again).rejects.toThrow()
    await first!.stop()
    await recoverChannel(network.config, 'main', { orderers: [FIRST], lost: [] })
    await recoverChannel(network.config, 'main', { orderers: [FIRST], cancel: true })
    await first!.start()
    await current!.start()
    await expectToWaitForPeers(height)
  })

  it('needs no peer for a migration that begins after its recovery', async () => {
    await start('raft', 3)
    await network.peers[1]!.stop()
    await network.orderer(FIRST).stop()
    await backUpNode(network.config, FIRST, join(folder, 'backup.tar'))
    await rm(nodeFolder(FIRST), { recursive: true })
    await restoreNode(network.config, join(folder, 'backup.tar'))
    await network.orderer(FIRST).start()
    await expect.poll(() => statusOf()).toMatchObject({ recovery: undefined, notReadyReason: undefined })
    await network.channel('main').migrate({ ordering: 'solo', orderers: 1, allowWeakerFaultModel: true })
    await put('migrated')
  })

  it('does not take an orderer for a witness that has only relied on its plugin since its own loss', async () => {
    await startTwoChannels('solo', 1)
    const channel = network.channel('main')
    const [stale, third] = ['orderer1.orderer', 'orderer2.orderer']
    await channel.migrate({ ordering: 'raft', orderers: 3 })
    await channel.synchronize()
    const { height } = channel
    await expect.poll(() => statusOf(stale).height).toBe(height)
    await network.orderer(stale).stop()
    await channel.setBatchTimeout(60)
    await channel.synchronize()
    await Promise.all([stopPeers(), stopOrderers()])
    await network.orderer(stale).start()
    for (const name of [FIRST, third]) {
      await rm(nodeFolder(name), { recursive: true })
      await network.orderer(name).start()
      await expect.poll(() => statusOf(name)).toMatchObject({ height, recovery: undefined })
      await network.orderer(name).stop()
    }
    await stopOrderers()
    await rm(nodeFolder(stale), { recursive: true })
    await startOrderers()
    await expect.poll(() => statusOf(stale).height).toBe(height)
    await expectToWait({ waitingFor: expect.arrayContaining([PEER]) }, stale)
  })

  it('does not take a consenter for a witness that has no block of its plugin', async () => {
    await startTwoChannels('raft', 3)
    const stale = network.orderers[2]!
    await stale.stop()
    await network.channel('other').setBatchTimeout(50)
    await Promise.all([stopPeers(), stopOrderers()])
    await rm(nodeFolder(FIRST), { recursive: true })
    await Promise.all([stale.start(), network.orderer(FIRST).start()])
    const other = () => network.orderer(FIRST).status().channels[1]
    await expect.poll(other).toMatchObject({ recovery: { waitingFor: ['orderer1.orderer', PEER, 'peer1.org1'] } })
    await expect.poll(() => other()?.notReadyReason).toContain('does not answer')
  })

  it('applies the rule again when it loads the plugin that it has only followed', async () => {
    await startTwoChannels('raft', 3)
    const [channel, stale] = [network.channel('main'), network.orderers[2]!]
    const toSolo = { ordering: 'solo', orderers: 1, allowWeakerFaultModel: true }
    // With a block, the stale orderer is a witness on the other channel too.
    await network.channel('other').setBatchTimeout(50)
    await expect.poll(() => stale.status().channels[1]!.height).toBe(2)
    await channel.migrate(toSolo)
    await channel.synchronize()
    const { height } = channel
    await expect.poll(() => statusOf(stale.name).height).toBe(height)
    await Promise.all([stale.stop(), network.peers[1]!.stop()])
    await channel.migrate({ ordering: 'kafka', orderers: 1 })
    await Promise.all([stopPeers(), stopOrderers()])
    await rm(nodeFolder(FIRST), { recursive: true })
    await Promise.all([stale.start(), network.orderer(FIRST).start(), network.peers[1]!.start()])
    await expect.poll(() => statusOf()).toMatchObject({ height, recovery: undefined })
    // A migration loads its plugin before it changes anything.
    const onProgress = async (step: string) => {
      if (step === 'enter-maintenance') throw new Error('solo is loaded')
    }
    await expect(network.channel('other').migrate({ ...toSolo, onProgress })).rejects.toThrow('solo is loaded')
    await expectToWait({ waitingFor: expect.arrayContaining([PEER]) })
  })

  it('does not rely on an external log from which it has no block yet, and can give up a peer', async () => {
    await startTwoChannels('solo', 1)
    const backup = join(folder, 'backup.tar')
    const onProgress = async (step: string) => {
      if (step === 'leave-maintenance') await backUpNode(network.config, FIRST, backup)
    }
    await network.channel('main').migrate({ ordering: 'kafka', orderers: 1, onProgress })
    await network.channel('main').synchronize()
    const { height } = network.channel('main')
    await stopPeers()
    await loseDisks()
    await restoreNode(network.config, backup)
    await startOrderers()
    await expectToWait({ waitingFor: expect.arrayContaining([PEER]) })
    await stopOrderers()
    await recover({ lost: [PEER] })
    await Promise.all([network.peers[1]!.start(), startOrderers()])
    await expect.poll(() => statusOf()).toMatchObject({ height, recovery: undefined, notReadyReason: undefined })
  })

  it('holds up a migration before writes are paused, while a new orderer is still recovering', async () => {
    await startTwoChannels('kafka', 1)
    await network.channel('main').synchronize()
    await network.peers[1]!.stop()
    await backUpNode(network.config, FIRST, join(folder, 'backup.tar'))
    await loseDisks()
    await restoreNode(network.config, join(folder, 'backup.tar'))
    await startOrderers()
    await expect.poll(() => statusOf()).toMatchObject({ recovery: undefined, notReadyReason: undefined })
    const migrate = (timeout: number) => network.channel('main').migrate({ ordering: 'raft', orderers: 3, timeout })
    await expect(migrate(2000)).rejects.toMatchObject({ code: 'NETWORK_MIGRATION_REFUSED' })
    expect(statusOf()).toMatchObject({ consensusType: 'kafka', isMaintenance: false })
    // The restored orderer becomes a witness with its next block.
    await network.channel('main').setBatchTimeout(60)
    await migrate(60_000)
  })

  it('needs none for a later migration either, after it has only followed the first', async () => {
    await startTwoChannels('raft', 4)
    await network.peers[1]!.stop()
    for (const orderer of network.orderers.slice(2)) {
      const backup = join(folder, `${orderer.name}.tar`)
      await orderer.stop()
      await backUpNode(network.config, orderer.name, backup)
      await rm(nodeFolder(orderer.name), { recursive: true })
      await restoreNode(network.config, backup)
      await orderer.start()
      await expect.poll(() => statusOf(orderer.name)).toMatchObject({ recovery: undefined, notReadyReason: undefined })
    }
    await network.channel('main').migrate({ ordering: 'solo', orderers: 1, allowWeakerFaultModel: true })
    await network.channel('main').migrate({ ordering: 'bft', orderers: 4 })
    expect(statusOf()).toMatchObject({ consensusType: 'BFT', isMaintenance: false })
  })
})

it('makes a sole orderer wait for every peer once it knows that its disk was rolled back', async () => {
  await start('solo', 1)
  await network.orderer(FIRST).stop()
  await snapshotFolder(nodeFolder(FIRST), join(folder, 'copy'))
  await startOrderers()
  await put('d')
  await network.channel('main').synchronize()
  await network.peer('peer1.org1').stop()
  await loseDisks()
  await snapshotFolder(join(folder, 'copy'), nodeFolder(FIRST))
  await startOrderers()
  await expect.poll(() => statusOf().notReadyReason).toMatch(/waits for peer1\.org1, which does not answer; start them/)
  await network.peer('peer1.org1').start()
  await expectToContinue()
})

it.each(['solo', 'raft'])('stops a diverged %s orderer, and repairs it by setting its blocks aside', async (ordering) => {
  await start(ordering, 1)
  const { height } = network.channel('main')
  await network.orderer(FIRST).stop()
  await snapshotFolder(nodeFolder(FIRST), join(folder, 'copy'))
  await startOrderers()
  for (const key of ['d', 'e']) await put(key)
  await network.channel('main').synchronize()
  const orphan = (await network.channel('main').block(height + 1))!.envelope(0)

  // The old copy starts while no peer can tell it better, and orders another block.
  for (const peer of network.peers) await peer.stop()
  await loseDisks()
  await snapshotFolder(join(folder, 'copy'), nodeFolder(FIRST))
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
