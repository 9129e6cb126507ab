// @module-tag extended

import { randomUUID } from 'node:crypto'
import { readFile, rm, stat, symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { Block } from '@heddle/api/ledger'
import { backUpNode } from '@heddle/sdk/admin'
import { BlockFileStore } from '@heddle/storage/internal/block-store/block-file-store'
import { ClassicLevel } from 'classic-level'
import { describe, expect, it, vi } from 'vitest'
import { BadSectors, expectSound, flipText, PLAIN, Site, WAIT } from './damage.fixture.ts'

const PEER = 'peer0.org2'
const MARK = 'a value in an old block'
const many = (count: number): string[] => Array.from({ length: count }, (_, i) => `${i}`)
const ordererOf = ({ network }: Site): string => network.orderers[0]!.name

describe('damage of any kind and extent', () => {
  it('is repaired by two nodes that cannot open, and need each other', async () => {
    const site = await Site.create(PLAIN)
    await site.put('a', ...many(20), 'the last value')
    const nodes = [PEER, ordererOf(site)]
    await site.network.stop()
    // The third node has no copy of anything.
    await rm(site.path('peer0.org1', 'blocks'), { recursive: true })
    await rm((await site.blockFiles(PEER))[1]!)
    await site.flipInBlock(nodes[1]!, 'the last value')
    await site.start()
    for (const node of [...nodes, 'peer0.org1']) expect(await site.scrub(node)).toMatch(/damaged, and repaired/)
    await vi.waitFor(() => site.put('a', 'later'), WAIT)
    await expectSound(site, ...nodes)
  })

  it.each(['running', 'stopped'])(
    'is fetched in pieces and from several nodes if all files of a %s peer are lost',
    async (state) => {
      const site = await Site.create(PLAIN)
      await site.put('a', MARK, ...many(20), 'another mark', ...many(10))
      // Every block then fills a piece.
      using _size = vi.spyOn(Block.prototype, 'dataBytes', 'get').mockReturnValue(1 << 30)
      using replace = vi.spyOn(BlockFileStore.prototype, 'replace')
      const damage = async () => {
        for (const path of (await site.blockFiles(PEER)).slice(0, state === 'running' ? -1 : undefined)) await rm(path)
        await site.flipInBlock(ordererOf(site), MARK)
        await site.flipInBlock('peer0.org1', 'another mark')
      }
      await site.whileStopped(state === 'running' ? async () => {} : damage)
      if (state === 'running') await damage()
      expect(await site.scrub(PEER)).toMatch(/blocks \d+ to \d+ were damaged, and repaired/)
      _size.mockRestore()
      expect(Math.max(...replace.mock.calls.map(([blocks]) => blocks.length))).toBe(1)
      for (const path of await site.blockFiles(PEER)) expect((await stat(path)).size).toBeLessThan(400 << 10)
      await site.whileStopped(() => rm(site.path(PEER, 'blocks-index'), { recursive: true }))
      await expectSound(site, PEER)
    },
  )

  it.each([MARK, 'the last value'])('includes unreadable sectors, such as that with %s', async (mark) => {
    const site = await Site.create(PLAIN)
    await site.share('key', 'a private value')
    await site.put('a', MARK, ...many(3), 'the last value')
    using sectors = new BadSectors()
    await site.whileStopped(async () => {
      await sectors.add(await site.blockFiles(PEER), mark)
      await sectors.add([site.path(PEER, 'private', '000000000000.private')], 'a private value')
    })
    const found = await site.scrub(PEER)
    expect([found, found]).toEqual([expect.stringContaining('damaged, and repaired'), expect.stringContaining('private data')])
    expect(await site.ask('Org2', 'reveal', 'key')).toBe('a private value')
    await expectSound(site, PEER)
  })

  it('includes a bad sector among the pruned blocks of the first file, which would fail every backup', async () => {
    const site = await Site.create({ blockStore: { use: 'files', options: { compress: false } } })
    await site.put('a', MARK, 'the base value')
    await site.prune(PEER)
    await site.put('a', 'kept')
    using sectors = new BadSectors()
    await sectors.add(await site.blockFiles(PEER), MARK)
    expect(await site.scrub(PEER)).toContain('damaged, and repaired')
    for (const path of await site.blockFiles(PEER)) expect((await readFile(path)).includes(MARK)).toBe(false)
    await expectSound(site, PEER)
  })

  it('is not taken for the end of the chain if a lost last file has only blocks that the index lacks', async () => {
    const site = await Site.create(PLAIN)
    await site.put('a', ...many(20))
    const orderer = ordererOf(site)
    await site.whileStopped(async () => {
      await rm((await site.blockFiles(orderer)).at(-1)!)
      await rm(site.path(orderer, 'blocks-index'), { recursive: true })
    })
    expect(await site.scrub(orderer)).toContain('the end of the chain was damaged')
    await vi.waitFor(() => site.put('a', 'later'), WAIT)
    await expectSound(site, orderer)
  })
})

it.each<[string, string, (site: Site) => Promise<unknown>, unknown]>([
  ['history', 'a lost key', (site: Site) => site.ask('Org2', 'history', 'a lost key'), '1'],
  ['blocks-index', 'n3', async (site: Site) => (await site.network.peer(PEER).block('main', 3))?.number, 3],
])('a read that finds the %s damaged starts its rebuild, with no scrub', async (store, part, read, answer) => {
  const site = await Site.create({ limits: { scrubPercent: 0 } })
  await site.put('a lost key', '1')
  await site.put('a', ...many(5))
  await site.whileStopped(async () => {
    await using db = new ClassicLevel(site.path(PEER, store))
    await db.del((await db.keys().all()).find((key) => key.includes(part))!)
  })
  expect(await vi.waitFor(() => read(site), WAIT)).toBe(answer)
  await expect.poll(() => String(site.node(PEER).status().channels[0]?.scrub?.found), WAIT).toMatch(/damaged|corrupt/)
})

describe('a backup', () => {
  const backUp = (site: Site) => backUpNode(site.network.config, PEER, join(site.folder, `${randomUUID()}.tar`))

  it.each<[string, (site: Site) => Promise<unknown>]>([
    ['a file of private data', (site) => rm(site.path(PEER, 'private', '000000000000.private'))],
    ['the folder of private data', (site) => rm(site.path(PEER, 'private'), { recursive: true })],
    ['the last block file', async (site) => rm((await site.blockFiles(PEER)).at(-1)!)],
  ])('fails if %s is lost, until the peer has repaired that', async (_, damage) => {
    const site = await Site.create(PLAIN)
    await site.share('key', 'a private value')
    // This peer is no member, and so has no such value.
    await site.hide('other', 'a value of Org1', 'own')
    await site.put('a', ...many(12))
    await site.whileStopped(async () => {
      await damage(site)
      await expect(backUp(site)).rejects.toThrow('missing')
    })
    await vi.waitFor(() => backUp(site), WAIT)
    await site.network.peer('peer0.org1').stop()
    await site.restore(PEER)
    expect(await site.ask('Org2', 'reveal', 'key')).toBe('a private value')
  })

  it.runIf(process.platform === 'linux')('does without an unreadable mark, as the node does', async () => {
    const site = await Site.create()
    await site.share('key', 'a private value')
    await site.network.stop()
    const mark = site.path(PEER, 'private', '.000000000000.private.durable')
    await rm(mark)
    // Reading the start of this file fails with EIO.
    await symlink('/proc/self/mem', mark)
    await expect(backUp(site)).resolves.toBeDefined()
  })

  it('fails if the settings of its chaincodes are damaged or unreadable, and names their file', async () => {
    const site = await Site.create()
    const path = join(site.folder, 'nodes', PEER, 'chaincode-settings.json')
    {
      using sectors = new BadSectors()
      await sectors.add([path], 'format')
      await expect(backUp(site)).rejects.toMatchObject({ code: 'DISK_FAILED', message: expect.stringContaining(path) })
    }
    await flipText([path], 'format')
    await expect(backUp(site)).rejects.toThrow('chaincode-settings.json is damaged')
  })

  it('fails if the base snapshot is damaged', async () => {
    const site = await Site.create()
    const number = await site.put('a', 'a value in the snapshot')
    await site.prune(PEER)
    await flipText([site.path(PEER, 'base', `${number}`, 'public_state.data')], 'a value in the snapshot')
    await expect(backUp(site)).rejects.toMatchObject({ code: 'BACKUP_SOURCE_DAMAGED' })
  })
})
