// @module-tag extended

import { readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { BlockMetadataIndex, HashedRWSet } from '@heddle/api/model'
import { OrderingHost } from '@heddle/core/internal/order/ordering-host'
import { Eraser } from '@heddle/core/internal/private-data/eraser'
import { correctLedger, verifyFolder } from '@heddle/sdk/admin'
import { describe, expect, it, vi } from 'vitest'
import { flipText, loseEntries, overwrite, PLAIN, Site, WAIT } from './damage.fixture.ts'

const PEER = 'peer0.org2'
const SECRET = 'a secret that is purged'
const snapshotsOf = (site: Site) => site.network.peer(PEER).snapshots('main')

async function hasSecret(site: Site): Promise<boolean> {
  await site.network.stop()
  const files = (await readdir(site.path(PEER, 'private'))).map((name) => readFile(site.path(PEER, 'private', name)))
  return (await Promise.all(files)).some((bytes) => bytes.includes(SECRET))
}

describe('pruning', () => {
  it.each([0, 1])('sets aside a snapshot of a damaged state, with %i blocks after it', async (later) => {
    const site = await Site.create()
    await site.put('lost', '1')
    await site.whileStopped(() => loseEntries(site.path(PEER, 'state'), (key) => key.includes('lost')))
    await snapshotsOf(site).create()
    await site.put('other', ...['2'].slice(0, later))
    await expect(snapshotsOf(site).prune()).rejects.toMatchObject({ code: 'SCRUB_STORE_DAMAGED' })
    await site.scrub(PEER)
    await expect(snapshotsOf(site).prune()).rejects.toMatchObject({ code: 'SNAPSHOT_DAMAGED' })
    await site.prune(PEER)
    expect([await site.scrub(PEER), await site.ask('Org2', 'get', 'lost')]).toEqual(['', '1'])
  })

  it('sets aside a snapshot from before a correction', async () => {
    const site = await Site.create()
    await site.put('counter', '1')
    await site.whileStopped(() => loseEntries(site.path(PEER, 'state'), (key) => key.includes('counter')))
    await site.submitAtOrg1('add', 'counter')
    const peer = site.network.peer(PEER)
    await snapshotsOf(site).create()
    await site.expectChangedVerdict(PEER)
    await peer.stop()
    await correctLedger(site.network.config, PEER, 'main')
    await peer.start()
    await site.expectEqualPeers()
    await expect(snapshotsOf(site).prune()).rejects.toMatchObject({ code: 'SNAPSHOT_DAMAGED' })
  })

  it('works again after a restore, while blocks arrive', async () => {
    const site = await Site.create()
    await site.put('a', '1')
    await site.prune(PEER)
    await site.restore(PEER)
    await site.put('a', '2')
    const { block } = await snapshotsOf(site).create()
    await site.put('a', '3')
    expect(await snapshotsOf(site).prune()).toBe(block)
  })

  it('finishes a purge first, which a rebuild from the snapshot would forget', async () => {
    const site = await Site.create()
    await site.share('key', SECRET)
    // This stands for the delay of erasure, and a kill.
    using neverDue = vi.spyOn(Eraser.prototype as unknown as { isDue: boolean }, 'isDue', 'get').mockReturnValue(false)
    await site.submitAtOrg1('purge', 'key')
    await site.prune(PEER)
    expect(await hasSecret(site)).toBe(false)
    expect(neverDue).toHaveBeenCalled()
  })
})

describe('a pruned peer', () => {
  it.each([false, true])('finds a lost ID of a pruned transaction (ordered again since: %s)', async (isReplayed) => {
    using broadcast = vi.spyOn(OrderingHost.prototype, 'broadcast')
    const site = await Site.create()
    const envelope = (await site.network.peer(PEER).block('main', await site.put('key', 'old')))!.envelope(0)
    await site.put('key', 'new')
    await site.prune(PEER)
    // An orderer that has lost the ID too stands for a hostile one.
    const nodes = [PEER, site.network.orderers[0]!.name]
    await site.whileStopped(() =>
      Promise.all(nodes.map((node) => loseEntries(site.path(node, 'blocks-index'), (key) => key === `t${envelope.txId}`))),
    )
    expect(await verifyFolder(site.path(PEER))).toMatchObject({ verified: false })
    if (!isReplayed) return expect(await site.scrub(PEER)).toContain('lost a transaction ID')
    await site.put('other', '1')
    await (broadcast.mock.contexts.at(-1) as OrderingHost).broadcast(envelope)
    await site.put('other', '2')
    await site.expectChangedVerdict(PEER)
  })

  it.each([
    ['a private value', (key: string) => key.endsWith('hidden key')],
    ['the key of a value', (key: string) => /private-keys.+records/s.test(key)],
    ['the entry by which a purge finds a value', (key: string) => key.includes('written\0records\0shared')],
  ])('finds that its state has lost %s', async (name, isLost) => {
    const site = await Site.create()
    await site.share('hidden key', SECRET)
    await site.put('a', '1')
    await site.prune(PEER)
    await site.whileStopped(() => loseEntries(site.path(PEER, 'state'), isLost))
    if (!name.includes('purge')) expect(await verifyFolder(site.path(PEER))).toMatchObject({ verified: false })
    expect(await site.scrub(PEER)).toMatch(/state (is damaged|had lost)/)
    expect(await site.ask('Org2', 'reveal', 'hidden key')).toBe(SECRET)
    await site.submitAtOrg1('purge', 'hidden key')
    expect(await hasSecret(site)).toBe(false)
  })

  it.each(['runs', 'is stopped', 'has lost its index'].flatMap((when) => [0, 2].map((later) => [when, later] as const)))(
    'gives up the block of its base snapshot if that is damaged while it %s, with %i later blocks',
    async (when, later) => {
      const site = await Site.create(PLAIN)
      const number = await site.put('a', '1', 'the base value')
      await site.prune(PEER)
      await site.put('b', ...['1', '2'].slice(0, later))
      const damage = async () => {
        await site.flipInBlock(PEER, 'the base value')
        if (when === 'has lost its index') await rm(site.path(PEER, 'blocks-index'), { recursive: true })
      }
      await (when === 'runs' ? damage() : site.whileStopped(damage))
      expect(await site.scrub(PEER)).toContain(`block ${number} was damaged, and is pruned`)
      await expect(site.network.peer(PEER).block('main', number)).rejects.toMatchObject({ code: 'LEDGER_BLOCK_PRUNED' })
      await site.restore(PEER)
      await site.expectEqualPeers()
      expect(await site.scrub(PEER)).not.toContain('contradicts')
      const next = await site.network.peer(PEER).block('main', number + 1)
      expect([...next!.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)]).toEqual([0])
    },
  )

  // The hash of an overwritten value was only in its block, so the peer can neither miss the value nor verify a copy.
  it.each([false, true])('supplies an overwritten private value unless it has lost that (lost: %s)', async (isLost) => {
    const site = await Site.create()
    const loseValues = (peer: string, ...others: string[]) =>
      site.whileStopped(() => Promise.all(['private', ...others].map((store) => rm(site.path(peer, store), { recursive: true }))))
    await site.share('key', 'old')
    await site.share('key', 'new')
    await site.put('a', '1')
    await site.prune(PEER)
    if (isLost) await loseValues(PEER)
    await site.scrub(PEER)
    await loseValues('peer0.org1', 'state')
    await vi.waitFor(async () => expect(await site.ask('Org1', 'reveal', 'key')).toBe('new'), WAIT)
    const missing = await site.network.peer('peer0.org1').missingPrivateData('main')
    expect(missing.find(({ collection }) => collection === 'shared')?.transactions ?? 0).toBe(isLost ? 1 : 0)
  })

  it('does not put back a value that a hostile endorser has written and purged at once', async () => {
    const site = await Site.create()
    const encode = HashedRWSet.encode.bind(HashedRWSet)
    const hostile = vi
      .spyOn(HashedRWSet, 'encode')
      .mockImplementation((set) =>
        encode({ ...set, hashedWrites: set.hashedWrites!.map((write) => ({ ...write, isPurge: true })) }),
      )
    await site.share('key', SECRET).finally(() => hostile.mockRestore())
    await site.put('a', '1')
    await site.prune(PEER)
    expect([await site.scrub(PEER), await site.scrub(PEER), await hasSecret(site)]).toEqual(['', '', false])
  })

  it.each<[string, (site: Site) => Promise<unknown>]>([
    [
      'the record of the start of its chain',
      (site) => overwrite(site.path(PEER, 'blocks', 'chain-start'), 100, Uint8Array.of(1)),
    ],
    ['all its block files', (site) => rm(site.path(PEER, 'blocks'), { recursive: true })],
    ['the file with its first blocks', async (site) => rm((await site.blockFiles(PEER))[0]!)],
  ])('starts although it has lost %s', async (_, damage) => {
    const site = await Site.create(PLAIN)
    await site.put('a', ...'abcdefghij')
    await site.prune(PEER)
    await site.put('a', ...'klmnopqrst')
    await site.whileStopped(() => damage(site))
    expect(await site.scrub(PEER)).toContain('was damaged, and is pruned')
    await site.whileStopped(async () => {})
    await site.expectEqualPeers()
    expect(await site.scrub(PEER)).toBe('')
  })

  it.each([
    ['txids.data', (bytes: Buffer) => bytes.length - 1],
    ['_snapshot_additional_metadata.json', (bytes: Buffer) => bytes.toString().search(/\d(?=[\da-f]*"\s*}\s*$)/)],
  ])('blames its base snapshot and not its ledger for a flipped bit in %s', async (name, placeIn) => {
    const site = await Site.create(PLAIN)
    const number = await site.put('a', '1', 'the base value')
    await site.prune(PEER)
    // Without this block, the next commit hash follows from that of the snapshot.
    await site.flipInBlock(PEER, 'the base value')
    await site.scrub(PEER)
    const path = site.path(PEER, 'base', `${number}`, name)
    const bytes = await readFile(path)
    await site.whileStopped(() => overwrite(path, placeIn(bytes), Uint8Array.of(bytes[placeIn(bytes)]! ^ 1)))
    await site.expectEqualPeers()
    expect(await site.scrub(PEER)).toMatch(/^the base snapshot is damaged[^\n]*$/)
  })

  it('asks for its base snapshot, and not for another node, if the repair of a block needs that', async () => {
    const site = await Site.create(PLAIN)
    const number = await site.put('a', 'a value in the snapshot')
    await site.prune(PEER)
    await site.put('a', 'the last value')
    const path = site.path(PEER, 'base', `${number}`, 'public_state.data')
    const intact = await readFile(path)
    await site.node(PEER).stop()
    await flipText([path], 'a value in the snapshot')
    await site.flipInBlock(PEER, 'the last value')
    await site.node(PEER).start()
    expect(site.node(PEER).status().starting).toMatch(/public_state\.data.*; replace the base snapshot/)
    await writeFile(path, intact)
    expect(await site.scrub(PEER)).toContain('damaged, and repaired')
  })

  it('names both files of its base snapshot if one has a wrong hash of the other', async () => {
    const site = await Site.create()
    const number = await site.put('a', '1')
    await site.prune(PEER)
    await flipText([site.path(PEER, 'base', `${number}`, '_snapshot_additional_metadata.json')], 'snapshot_hash')
    expect(await site.scrub(PEER)).toMatch(/_signable_metadata\.json .*_additional_metadata\.json/)
  })

  it('writes the record of the start of its chain again', async () => {
    const site = await Site.create()
    await site.put('a', '1')
    await site.prune(PEER)
    await overwrite(site.path(PEER, 'blocks', 'chain-start'), 100, Uint8Array.of(1))
    await site.scrub(PEER)
    await site.whileStopped(async () => {})
    await site.expectEqualPeers()
  })
})
