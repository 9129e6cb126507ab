// @module-tag extended

import { readFile, rm, stat, truncate } from 'node:fs/promises'
import { Block, TxValidationCode } from '@heddle/api/ledger'
import { BlockMetadataIndex } from '@heddle/api/model'
import { SEGMENT_HEADER_BYTES } from '@heddle/api/utilities'
import { BlockReader } from '@heddle/storage/internal/block-store/block-reader'
import { describe, expect, it, vi } from 'vitest'
import { BlockRepair } from '../../src/features/upkeep/scrub/block-repair.ts'
import { expectSound, flipText, loseEntries, overwrite, PLAIN, Site, WAIT } from './damage.fixture.ts'

const PEER = 'peer0.org2'
const MARK = 'a value in an old block'
const many = (count: number): string[] => Array.from({ length: count }, (_, i) => `${i}`)
const ordererOf = ({ network }: Site): string => network.orderers[0]!.name

describe('a running node', () => {
  it('repairs a block that a read has found, with no scrub', async () => {
    const site = await Site.create({ ...PLAIN, limits: { scrubPercent: 0 } })
    const number = await site.put('a', MARK)
    await site.put('b', ...many(12))
    await site.whileStopped(() => site.flipInBlock(PEER, MARK))
    const read = () => site.network.peer(PEER).block('main', number)
    await expect(read()).rejects.toMatchObject({ code: 'LEDGER_BLOCK_CORRUPT' })
    expect((await vi.waitFor(read, WAIT))!.encode()).toEqual(
      (await site.network.peer('peer0.org1').block('main', number))!.encode(),
    )
  })

  it('finds damage by itself, and shows it in its status, with details only for its organization', async () => {
    const site = await Site.create({ ...PLAIN, limits: { scrubInterval: 1000, scrubPercent: 50 } })
    const number = await site.put('a', MARK)
    await site.flipInBlock(PEER, MARK)
    const seenBy = async (peer: string) =>
      (await site.network.peer(peer).host.status('main')).nodes.find(({ name }) => name === PEER)
    await vi.waitFor(
      async () => expect((await seenBy(PEER))?.scrubFindings).toBe(`block ${number} was damaged, and repaired`),
      WAIT,
    )
    await vi.waitFor(async () => expect((await seenBy('peer0.org1'))?.scrubbedAt).toBeGreaterThan(0), WAIT)
    expect([undefined, 'damage']).toContain((await seenBy('peer0.org1'))?.scrubFindings)
  })

  it.each<[string, (path: string, size: number) => Promise<void>]>([
    ['a zeroed sector', (path, size) => overwrite(path, size >> 1, new Uint8Array(512))],
    ['a zeroed header', (path) => overwrite(path, 0, new Uint8Array(512))],
    ['a lost end', (path, size) => truncate(path, size - 100)],
    ['a lost file', (path) => rm(path)],
  ])('repairs %s of a compressed file, on a peer and on a solo orderer', async (_, damage) => {
    const site = await Site.create()
    await site.put('a', ...many(40))
    const nodes = [PEER, ordererOf(site)]
    await site.whileStopped(async () => {})
    for (const node of nodes) {
      const path = (await site.blockFiles(node))[2]!
      await damage(path, (await stat(path)).size)
    }
    for (const node of nodes) expect(await site.scrub(node)).toMatch(/damaged, and repaired/)
    await site.whileStopped(async () => {})
    await expectSound(site, ...nodes)
  })

  it('repairs a file that an earlier repair has left without blocks', async () => {
    const site = await Site.create()
    await site.put('a', ...many(40))
    await site.whileStopped(async () => {
      await rm(site.path(PEER, 'blocks-index'), { recursive: true })
      for (const path of (await site.blockFiles(PEER)).slice(1, 3)) await overwrite(path, 0, new Uint8Array(512))
      // The blocks of both files then fit into one.
      site.options = { blockStore: { use: 'files', options: { segmentBytes: 1 << 20 } } }
    })
    await site.scrub(PEER)
    const path = (await site.blockFiles(PEER))[2]!
    expect((await stat(path)).size).toBeLessThan(100)
    await overwrite(path, 0, new Uint8Array(8))
    expect(await site.scrub(PEER)).toMatch(/damaged, and repaired/)
    await expectSound(site, PEER)
  })

  it('commits again when it has repaired a block that a commit needed', async () => {
    const site = await Site.create({ ...PLAIN, limits: { scrubPercent: 0 } })
    await site.share(MARK, 'the first secret')
    await site.share('other', 'the second secret')
    await site.put('a', ...many(12))
    await site.whileStopped(async () => {})
    // The next private write salvages that file, and compares its damaged part with the block.
    await flipText([site.path(PEER, 'private', '000000000000.private')], 'the first secret')
    await site.flipInBlock(PEER, MARK)
    await site.hide('new', 'the third secret')
    await vi.waitFor(async () => expect(await site.ask('Org2', 'reveal', 'new')).toBe('the third secret'), WAIT)
    expect(await site.scrub(PEER)).toMatch(/damaged, and repaired/)
    await expectSound(site, PEER)
  })

  it('gets a block from another peer while the orderer is down', async () => {
    const site = await Site.create(PLAIN)
    await site.put('a', MARK, 'later')
    await site.whileStopped(() => site.flipInBlock(PEER, MARK))
    await site.network.orderers[0]!.stop()
    expect(await site.scrub(PEER)).toMatch(/damaged, and repaired/)
  })

  it('skips the nodes that supply a wrong block, and takes no validation codes from the one that it uses', async () => {
    const site = await Site.create(PLAIN)
    const number = await site.put('a', MARK)
    await site.put('a', 'later')
    const [good, later] = (await Promise.all([0, 1].map((i) => site.network.peer(PEER).block('main', number + i)))) as [
      Block,
      Block,
    ]
    const offers = [
      [],
      [later],
      [Block.of(good.header, later.data, good.metadata)],
      [Block.of({ ...good.header, dataHash: later.header.dataHash }, later.data, good.metadata)],
      [good.withMetadata({ [BlockMetadataIndex.SIGNATURES]: later.metadataAt(BlockMetadataIndex.SIGNATURES) })],
      [good.withMetadata({ [BlockMetadataIndex.TRANSACTIONS_FILTER]: Uint8Array.of(TxValidationCode.MVCC_READ_CONFLICT) })],
    ]
    const asked = new Set<string>()
    const transport = {
      async *stream({ to }: { to: string }) {
        asked.add(to)
        yield* offers[Number(to)]!.map((block) => block.encode())
      },
    }
    const { repair } = BlockRepair.prototype
    using _ = vi.spyOn(BlockRepair.prototype, 'repair').mockImplementation(function (this: BlockRepair, ...args) {
      Object.assign(Reflect.get(this, 'deps'), { transport, sources: () => Object.keys(offers) })
      return repair.apply(this, args)
    })
    await site.flipInBlock(PEER, MARK)
    expect(await site.scrub(PEER)).toMatch(/damaged, and repaired/)
    expect(asked.size).toBe(offers.length)
    await site.whileStopped(async () => {})
    expect((await site.network.peer(PEER).block('main', number))!.encode()).toEqual(good.encode())
  })

  it('keeps serving and names the block if no node has a good copy', async () => {
    const site = await Site.create(PLAIN)
    const number = await site.put('a', MARK)
    await site.put('b', 'later')
    await site.whileStopped(() => Promise.all([PEER, 'peer0.org1', ordererOf(site)].map((node) => site.flipInBlock(node, MARK))))
    const peer = site.network.peer(PEER)
    await expect(peer.scrub('main')).rejects.toMatchObject({ code: 'SCRUB_BLOCK_NOT_REPAIRED' })
    const finding = (await peer.host.status('main')).findings.find(({ nodes }) => nodes.includes(PEER))
    expect(finding).toMatchObject({
      kind: 'block_damaged',
      reason: expect.stringContaining(`block ${number} is damaged, and no node`),
    })
    await site.put('b', 'still working')
    expect(await site.ask('Org2', 'get', 'b')).toBe('still working')
  })

  it('validates a block again whose index entries are lost too', async () => {
    const site = await Site.create(PLAIN)
    const proposals = await Promise.all(
      [1, 2].map(() =>
        site
          .contract()
          .newProposal('add', { arguments: ['counter'] })
          .endorse(),
      ),
    )
    await site.put('a', 'before')
    const ids = proposals.map((each) => each.getTransactionId())
    for (const each of proposals) await (await each.submit()).getStatus()
    await site.put('a', 'after')
    await site.whileStopped(async () => {
      await site.flipInBlock(PEER, ids[1]!)
      await loseEntries(site.path(PEER, 'blocks-index'), (key) => key === `t${ids[1]}`)
    })
    expect(await site.scrub(PEER)).toMatch(/damaged, and repaired/)
    await site.scrub(PEER)
    await expectSound(site, PEER)
  })
})

describe('a node that cannot open its chain', () => {
  const removeIndex = (site: Site, node: string) => rm(site.path(node, 'blocks-index'), { recursive: true })
  const DAMAGE: [string, (site: Site, node: string) => Promise<unknown>][] = [
    ['its genesis block', (site, node) => site.flipInBlock(node, 'BatchTimeout')],
    ['its last block', (site, node) => site.flipInBlock(node, 'the last value')],
    [
      'the header of its last file',
      async (site, node) => overwrite((await site.blockFiles(node)).at(-1)!, 0, new Uint8Array(64)),
    ],
    ['a lost last file', async (site, node) => rm((await site.blockFiles(node)).at(-1)!)],
    ['a lost file', async (site, node) => rm((await site.blockFiles(node))[1]!)],
    ['an old block, with no index', (site, node) => site.flipInBlock(node, MARK).then(() => removeIndex(site, node))],
    [
      'its last block, with no index',
      (site, node) => site.flipInBlock(node, 'the last value').then(() => removeIndex(site, node)),
    ],
  ]

  it.each(DAMAGE)('repairs %s, on a peer and on a solo orderer of the same process', async (_, damage) => {
    const site = await Site.create(PLAIN)
    await site.put('a', MARK, ...many(20), 'the last value')
    const nodes = [PEER, ordererOf(site)]
    await site.whileStopped(() => Promise.all(nodes.map((node) => damage(site, node))))
    for (const node of nodes) expect(await site.scrub(node)).toMatch(/damaged, and (repaired|is fetched)/)
    await expectSound(site, ...nodes)
  })

  it('repairs a block that the rebuild of its state needs', async () => {
    const site = await Site.create(PLAIN)
    await site.put('a', MARK, 'later')
    await site.whileStopped(() => site.flipInBlock(PEER, MARK).then(() => rm(site.path(PEER, 'state'), { recursive: true })))
    expect(await site.scrub(PEER)).toMatch(/damaged, and repaired/)
    await expectSound(site, PEER)
  })

  it.each(['the first value', 'the last value'])('repairs the block with %s after pruning', async (mark) => {
    const site = await Site.create(PLAIN)
    await site.put('a', ...many(20))
    await site.prune(PEER)
    await site.put('a', 'the first value', 'the last value')
    await site.whileStopped(() => site.flipInBlock(PEER, mark))
    expect(await site.scrub(PEER)).toMatch(/damaged, and repaired/)
    await expectSound(site, PEER)
  })

  it('verifies after a repair has moved its first block to the start of a file', async () => {
    const site = await Site.create({ blockStore: { use: 'files', options: { compress: false } } })
    await site.put('a', 'the base value')
    await site.prune(PEER)
    await site.put('a', 'the first value', 'later')
    for (const mark of ['the base value', 'the first value']) await site.flipInBlock(PEER, mark)
    expect(await site.scrub(PEER)).toMatch(/is pruned.*and repaired/s)
    await expectSound(site, PEER)
  })

  it('verifies although the pruned part of its first file is damaged', async () => {
    const site = await Site.create({ blockStore: { use: 'files', options: { compress: false } } })
    await site.put('a', 'pruned')
    await site.prune(PEER)
    await site.put('a', 'kept')
    await site.whileStopped(() => overwrite(site.path(PEER, 'blocks', 'blocks-000000'), SEGMENT_HEADER_BYTES, Buffer.alloc(512)))
    await expectSound(site, PEER)
  })

  it('compares its chain with the others before it orders, if it is an orderer that got its last block from a peer', async () => {
    const site = await Site.create(PLAIN)
    await site.put('a', 'the last value')
    const [orderer, silent] = [site.network.orderers[0]!, site.network.peer(PEER)]
    await Promise.all([orderer.stop(), silent.stop()])
    await site.flipInBlock(orderer.name, 'the last value')
    await orderer.start()
    await vi.waitFor(() => expect(JSON.stringify(orderer.status())).toContain(PEER), WAIT)
    await silent.start()
    await vi.waitFor(() => site.put('a', 'later'), WAIT)
  })

  it.each(['raft', 'bft'])('repairs the last block of a %s consenter, which goes on voting', async (use) => {
    const site = await Site.create({ ...PLAIN, ordering: use, orderers: use === 'bft' ? 4 : 3 })
    await site.put('a', 'earlier', 'the last value')
    const [first, second] = site.network.orderers.map(({ name }) => name) as [string, string]
    await vi.waitFor(() => expect(site.network.orderer(first).height('main')).toBe(site.network.peer(PEER).height('main')), WAIT)
    await site.whileStopped(() => site.flipInBlock(first, 'the last value'))
    expect(await site.scrub(first)).toMatch(/damaged, and repaired/)
    await site.network.orderer(second).stop()
    await vi.waitFor(() => site.contract().submit('put', 'a', 'with its vote'), WAIT)
  })

  it('changes no block if no node has a good copy, and says which it needs', async () => {
    const site = await Site.create(PLAIN)
    const number = await site.put('a', 'the last value')
    const peer = site.network.peer(PEER)
    await Promise.all([peer, site.network.peer('peer0.org1'), site.network.orderers[0]!].map((node) => node.stop()))
    await site.flipInBlock(PEER, 'the last value')
    const path = (await site.blockFiles(PEER)).at(-1)!
    const damaged = await readFile(path)
    await peer.start()
    expect(JSON.stringify(peer.status())).toContain(`block ${number} is damaged, and no node has supplied a good copy`)
    expect(await readFile(path)).toEqual(damaged)
    await site.network.orderers[0]!.start()
    expect(await site.scrub(PEER)).toMatch(/damaged, and repaired/)
  })
})

it('scrubs without filling the cache of blocks', async () => {
  const site = await Site.create(PLAIN)
  await site.put('a', ...many(20))
  await site.expectEqualPeers()
  using reads = vi.spyOn(BlockReader.prototype, 'get')
  for (const node of [PEER, ordererOf(site)]) expect(await site.scrub(node)).toBe('')
  expect(reads.mock.calls.length).toBeGreaterThan(40)
  expect(reads.mock.calls.filter(([, use]) => use !== 'once')).toEqual([])
})

it('completes a repair that has ended between two files', async () => {
  const site = await Site.create(PLAIN)
  await site.put('a', ...many(40))
  await site.network.peer(PEER).stop()
  await rm(site.path(PEER, 'blocks-index'), { recursive: true })
  const [, first, second] = await site.blockFiles(PEER)
  await overwrite(first!, (await stat(first!)).size - 512, new Uint8Array(512))
  await overwrite(second!, 100, new Uint8Array(512))
  const { moving } = BlockReader.prototype
  const dying = vi.spyOn(BlockReader.prototype, 'moving').mockRejectedValue(new Error('killed')).mockImplementationOnce(moving)
  await site.network.peer(PEER).start()
  await site.network.peer(PEER).stop()
  expect(dying.mock.calls.length).toBeGreaterThan(1)
  dying.mockRestore()
  await site.network.peer(PEER).start()
  await site.scrub(PEER)
  await expectSound(site, PEER)
})
