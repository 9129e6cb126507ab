import { cp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Block } from '@heddle/api/ledger'
import { definePlugin } from '@heddle/api/service'
import type { StateDB } from '@heddle/api/state-db'
import { wrapPort } from '@heddle/api/utilities'
import { createNetwork, type Network, type NetworkOptions, type Peer, Tokens } from '@heddle/sdk'
import { verifyFolder } from '@heddle/sdk/admin'
import { openSnapshotFolder } from '@heddle/sdk/host'
import level from '@heddle/storage/level'
import { describe, expect, it, vi } from 'vitest'
import { asset, text } from '../../../test/support/network/asset.fixture.ts'
import {
  collect,
  FABRIC_LAST_SNAPSHOT,
  FABRIC_LEDGER,
  FABRIC_SNAPSHOT,
  filesIn,
  temporaryFolder,
} from '../../../test/support/network/snapshot.fixture.ts'

const BASE = {
  organizations: ['Org1'],
  chaincodes: { asset: { chaincode: asset } },
  log: { level: 'silent' },
} satisfies NetworkOptions
const PRUNED = { code: 'LEDGER_BLOCK_PRUNED' }
const WAIT = { timeout: 30_000 }

const onDisk = (folder: string, more: Partial<NetworkOptions> = {}): NetworkOptions => ({
  ...BASE,
  storage: { folder },
  blockStore: { use: 'files', options: { segmentBytes: 4096 } },
  ...more,
})
const contractOf = (network: Network) => network.gateway('Org1').contract('asset')

async function put(network: Network, ...keys: string[]): Promise<void> {
  for (const key of keys) await contractOf(network).submit('put', key, key)
  await network.channel('main').synchronize()
}

async function expectEqual(a: Peer, b: Peer): Promise<void> {
  await b.reach('main', a.height('main'))
  expect(b.commitHash('main')).toBe(a.commitHash('main'))
  expect((await b.snapshots('main').create()).hash).toBe((await a.snapshots('main').create()).hash)
}

describe('a snapshot that takes long', () => {
  /** Starts two peers, and a snapshot on one of them that waits before its first key. */
  async function slowSnapshot(hasView: boolean) {
    const [started, finish] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    async function* slow<T>(entries: AsyncIterable<T>): AsyncIterable<T> {
      started.resolve()
      await finish.promise
      yield* entries
    }
    const slowed = (db: StateDB) =>
      wrapPort(db, {
        entries: () => slow(db.entries()),
        async snapshot() {
          const { allEntries, ...view } = await db.snapshot()
          return hasView ? { ...view, allEntries: () => slow(allEntries!()) } : view
        },
      })
    const stateDb: typeof level = {
      ...level,
      name: 'slow',
      async create(context, options) {
        const provider = await level.create(context, options)
        return context.node === 'peer1.org1' ? wrapPort(provider, { open: (name) => provider.open(name).then(slowed) }) : provider
      },
    }
    const organizations = [{ name: 'Org1', peers: 2 }]
    const network = await createNetwork(onDisk(await temporaryFolder(), { organizations, stateDb }))
    await put(network, 'a')
    const expected = await network.peer('peer0.org1').snapshots('main').create()
    const peer = network.peer('peer1.org1')
    const snapshot = peer.snapshots('main').create()
    await started.promise
    return { network, peer, expected, snapshot, finish: finish.resolve, [Symbol.asyncDispose]: () => network.stop() }
  }

  it('has neither the keys nor the transactions that are committed meanwhile', async () => {
    await using slow = await slowSnapshot(true)
    await contractOf(slow.network).submit('put', 'a', 'changed')
    await put(slow.network, 'b')
    expect(slow.peer.height('main')).toBe(slow.expected.block + 3)
    slow.finish()
    expect((await slow.snapshot).hash).toBe(slow.expected.hash)
  })

  it('is reported as the reason why commits wait, if the state has no lasting view', async () => {
    await using slow = await slowSnapshot(false)
    const { findings } = await slow.network.peer('peer0.org1').host.status('main')
    slow.finish()
    expect(findings).toMatchObject([{ kind: 'busy', nodes: ['peer1.org1'], reason: expect.stringContaining('0 records') }])
    expect((await slow.snapshot).hash).toBe(slow.expected.hash)
  })
})

describe('a peer that joins by a snapshot', () => {
  it('continues the commit hash, and says where its chain starts', async () => {
    await using network: Network = await createNetwork(BASE)
    const old = await (
      await contractOf(network)
        .newProposal('put', { arguments: ['a', 'a'] })
        .endorse()
    ).submit()
    await old.getStatus()
    const first = network.peer('peer0.org1')
    const snapshot = await first.snapshots('main').create()
    const stages = new Set<string>()
    await network
      .organization('Org1')
      .addPeer('late', { snapshot, hash: snapshot.hash, progress: ({ stage }) => stages.add(stage) })
    expect([...stages]).toEqual(['checking', 'copying', 'importing'])
    const late = network.peer('late')
    expect(await late.snapshots('main').create()).toEqual(snapshot)
    await put(network, 'b')
    await late.stop()
    await put(network, 'c')
    await late.start()
    await expectEqual(first, late)

    const start = snapshot.block + 1
    const pruned = { ...PRUNED, data: { first: start }, message: expect.stringContaining(`starts at block ${start}`) }
    await expect(late.block('main', snapshot.block)).rejects.toMatchObject(pruned)
    await expect(collect(late.blocks('main'))).rejects.toMatchObject(pruned)
    expect(await collect(late.blocks('main', start))).toHaveLength(2)
    await first.stop()
    expect(text(await contractOf(network).evaluate('get', 'a'))).toBe('a')
    const channel = network.gateway('Org1').channel('main')
    await expect(channel.contract('qscc').evaluate('GetBlockByNumber', 'main', '1')).rejects.toThrow(`starts at block ${start}`)
    await expect(channel.contract('qscc').evaluate('GetTransactionByID', 'main', old.getTransactionId())).rejects.toThrow(
      `starts at block ${start}`,
    )
    await expect(collect(channel.blockEvents({ startBlock: 0 }))).rejects.toMatchObject(PRUNED)
  })

  it("validates the rest of Fabric's ledger, takes Fabric's next snapshot, and rebuilds what it loses", async () => {
    const folder = await temporaryFolder()
    let receive = async (_: Block): Promise<unknown> => undefined
    const definition = onDisk(folder, {
      overrides: {
        channel(container, { channel }) {
          if (channel !== 'ch1') return
          container.addService({
            useFactory(scope) {
              receive = (block) => scope.resolve(Tokens.Committer).receive(block, 'test')
              return { start: async () => {}, stop: async () => {} }
            },
          })
        },
      },
    })
    {
      await using network = await createNetwork(definition)
      const peer = network.peer('peer0.org1')
      expect(await peer.joinBySnapshot(FABRIC_SNAPSHOT)).toMatchObject({ channel: 'ch1', block: 37 })
      await expect(peer.joinBySnapshot(FABRIC_SNAPSHOT)).rejects.toMatchObject({ code: 'NETWORK_CHANNEL_KNOWN' })
      expect(await filesIn((await peer.snapshots('ch1').create()).path!)).toEqual(await filesIn(FABRIC_SNAPSHOT))
    }
    await using network = await createNetwork(definition)
    const peer = network.peer('peer0.org1')
    const ledger = peer.ledgerPath('ch1')!
    expect(await verifyFolder(ledger)).toMatchObject({ verified: true, firstBlock: 38, blocks: 0 })
    for (let number = 38; number <= 62; number++) {
      if (number === 43) {
        await peer.reach('ch1', number)
        await peer.stop()
        for (const derived of ['state', 'history', 'blocks-index']) await rm(join(ledger, derived), { recursive: true })
        await peer.start()
      }
      expect(await receive(Block.decode(await readFile(join(FABRIC_LEDGER, `00${number}.block`))))).toBe('accepted')
    }
    await peer.reach('ch1', 63)
    expect(await filesIn((await peer.snapshots('ch1').create()).path!)).toMatchObject(await filesIn(FABRIC_LAST_SNAPSHOT))
    await peer.stop()
    expect(await verifyFolder(ledger)).toMatchObject({ verified: true, blocks: 25, stateEqual: true })
  })

  it.each(['checking', 'copying', 'importing'])('leaves a usable folder if it is stopped while %s', async (stage) => {
    await using network = await createNetwork(onDisk(await temporaryFolder()))
    const peer = network.peer('peer0.org1')
    let stopping: Promise<void> | undefined
    const progress = (now: { stage: string }): void => {
      if (now.stage === stage) stopping ??= peer.stop()
    }
    await expect(peer.joinBySnapshot(FABRIC_SNAPSHOT, { progress })).rejects.toThrow()
    await stopping
    await peer.start()
    // Once the snapshot is stored, the join continues by itself.
    if (stage !== 'importing') await peer.joinBySnapshot(FABRIC_SNAPSHOT)
    expect(await filesIn((await peer.snapshots('ch1').create()).path!)).toEqual(await filesIn(FABRIC_SNAPSHOT))
  })

  it('refuses a damaged or foreign snapshot and stores nothing, and starts from a configured one', async () => {
    const [folder, otherFolder, damaged] = [await temporaryFolder(), await temporaryFolder(), await temporaryFolder()]
    await using other = await createNetwork(onDisk(otherFolder))
    const foreign = await other.peer('peer0.org1').snapshots('main').create()
    let path: string
    {
      await using network = await createNetwork(onDisk(folder))
      await put(network, 'a')
      const own = await network.peer('peer0.org1').snapshots('main').create()
      path = own.path!
      await cp(path, damaged, { recursive: true })
      await writeFile(join(damaged, 'txids.data'), 'x', { flag: 'a' })
      for (const [options, code] of [
        [{ snapshot: damaged }, 'SNAPSHOT_DAMAGED'],
        [{ snapshot: foreign }, 'SNAPSHOT_FOREIGN'],
        [{ snapshot: FABRIC_SNAPSHOT }, 'SNAPSHOT_FOREIGN'],
        [{ snapshot: own, hash: foreign.hash }, 'SNAPSHOT_FOREIGN'],
        [{ snapshot: folder }, 'SNAPSHOT_UNREADABLE'],
      ] as const)
        await expect(network.organization('Org1').addPeer('late', options)).rejects.toMatchObject({ code })
      expect(await readdir(join(folder, 'nodes/late/ledgers/main'))).not.toContain('base')
    }
    const organizations = [{ name: 'Org1', peers: 2 }]
    await using network = await createNetwork(
      onDisk(folder, { organizations, channels: { main: { snapshots: { 'peer1.org1': path } } } }),
    )
    await put(network, 'b')
    const [first, late] = network.peers as [Peer, Peer]
    await expectEqual(first, late)
    expect(late.status().channels[0]!.first).toBe(late.height('main') - 1)
  })
})

describe('a request for a snapshot', () => {
  it('is served at its block, survives a restart, and can be canceled', async () => {
    await using network = await createNetwork({ ...BASE, organizations: [{ name: 'Org1', peers: 2 }] })
    const [a, b] = network.peers as [Peer, Peer]
    await put(network, 'a')
    const block = a.height('main') + 1
    for (const peer of [a, b]) await peer.snapshots('main').request(block)
    await a.snapshots('main').request(block + 1)
    for (const refused of [block, 1, 0.5])
      await expect(a.snapshots('main').request(refused)).rejects.toMatchObject({ code: 'SNAPSHOT_BAD_REQUEST' })
    await b.stop()
    await a.snapshots('main').cancel(block + 1)
    await expect(a.snapshots('main').cancel(block + 1)).rejects.toThrow('no snapshot request exists')
    await put(network, 'b', 'c', 'd', 'e')
    await b.start()
    await b.reach('main', a.height('main'))
    await vi.waitFor(() => expect([a, b].flatMap((peer) => peer.snapshots('main').pending)).toEqual([]), WAIT)
    const taken = await a.snapshots('main').list()
    expect(taken).toMatchObject([{ block }])
    expect(await b.snapshots('main').list()).toEqual(taken)
  })
})

describe('a peer that prunes', () => {
  it('deletes block files, keeps IDs and the config block, and rebuilds its state from what remains', async () => {
    await using network = await createNetwork(onDisk(await temporaryFolder(), { organizations: [{ name: 'Org1', peers: 2 }] }))
    const [peer, full] = network.peers as [Peer, Peer]
    const ledger = peer.ledgerPath('main')!
    await expect(peer.snapshots('main').prune()).rejects.toThrow('create one first')
    for (const round of ['a', 'b']) {
      await put(network, `${round}1`, `${round}2`, `${round}3`)
      const { block, path } = await peer.snapshots('main').create()
      await put(network, `${round}4`)
      const before = await readdir(join(ledger, 'blocks'))
      expect(await peer.snapshots('main').prune()).toBe(block)
      await rm(path!, { recursive: true })
      expect((await readdir(join(ledger, 'blocks'))).length).toBeLessThan(before.length)
      expect(await readdir(join(ledger, 'base'))).toEqual([`${block}`])
      await expect(peer.block('main', block - 1)).rejects.toMatchObject({ ...PRUNED, data: { first: block } })
    }
    await peer.stop()
    expect(await verifyFolder(ledger)).toMatchObject({ verified: true, blocks: 1, stateEqual: true })
    for (const derived of ['state', 'history', 'blocks-index']) await rm(join(ledger, derived), { recursive: true })
    await peer.start()
    await put(network, 'c')
    await expectEqual(full, peer)
    expect((await peer.block('main', 0))?.hash()).toEqual((await full.block('main', 0))?.hash())

    await peer.stop()
    await rm(join(ledger, 'base'), { recursive: true })
    await expect(peer.start()).rejects.toMatchObject({ code: 'PEER_LEDGER_NO_SNAPSHOT' })
  })

  it('waits for its services, which on a joined peer start at the first block', async () => {
    const seen = new Map<string, number[]>()
    let isBlocked = true
    const recorder = definePlugin<'service'>({
      name: 'recorder',
      provides: 'service',
      capabilities: {},
      create: ({ node }) => ({
        start() {},
        stop() {},
        onCommit({ block }) {
          if (isBlocked) throw new Error('not yet')
          seen.set(node, [...(seen.get(node) ?? []), block.number])
        },
      }),
    })
    await using network = await createNetwork({ ...BASE, peerServices: { recorder } })
    const peer = network.peer('peer0.org1')
    const snapshot = await peer.snapshots('main').create()
    await expect(peer.snapshots('main').prune()).rejects.toMatchObject({ code: 'SNAPSHOT_BUSY' })
    isBlocked = false
    await vi.waitFor(() => peer.snapshots('main').prune(), WAIT)
    await peer.stop()
    await peer.start()
    await network.organization('Org1').addPeer('late', { snapshot })
    await put(network, 'a')
    const next = snapshot.block + 1
    await vi.waitFor(() => expect(seen.get('late')).toEqual([next]), WAIT)
    await vi.waitFor(() => expect(seen.get(peer.name)).toEqual(Array.from({ length: next + 1 }, (_, number) => number)), WAIT)
  })
})

describe('a fork', () => {
  it("starts a new channel with the public state of Fabric's snapshot, without its key-level policies", async () => {
    const entries = (await collect((await openSnapshotFolder(FABRIC_SNAPSHOT)).publicState())).flat()
    const { namespace, key, value } = entries.find(({ metadata }) => metadata !== undefined)!
    const chaincodes = { [namespace]: { chaincode: asset } }
    const more = { organizations: ['A', 'B'], chaincodes, channels: { main: { fork: FABRIC_SNAPSHOT } } }
    await using network = await createNetwork(onDisk(await temporaryFolder(), more))
    const contract = network.gateway('A').contract(namespace)
    await contract.submit('move', key, 'moved')
    expect(text(await contract.evaluate('get', 'moved'))).toBe(text(value))
    const [a, b] = network.peers as [Peer, Peer]
    await expectEqual(a, b)
    expect((await collect(a.blocks('main'))).length).toBe(a.height('main'))
    await a.stop()
    expect(await verifyFolder(a.ledgerPath('main')!)).toMatchObject({ verified: true, stateEqual: true })
  })
})
