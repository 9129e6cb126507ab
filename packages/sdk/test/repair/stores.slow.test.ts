import { randomBytes } from 'node:crypto'
import fs from 'node:fs'
import { cp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { HashedRWSet } from '@heddle/api/model'
import { correctLedger, rebuildState, verifyFolder } from '@heddle/sdk/admin'
import { ClassicLevel } from 'classic-level'
import { describe, expect, it, vi } from 'vitest'
import { flipText, loseEntries, overwrite, Site, WAIT } from './damage.fixture.ts'

const PEER = 'peer0.org2'
const secret = (): string => randomBytes(24).toString('base64')
const filesIn = async (folder: string): Promise<string[]> =>
  (await readdir(folder, { recursive: true, withFileTypes: true })).flatMap((each) =>
    each.isFile() ? join(each.parentPath, each.name) : [],
  )

describe('a derived store', () => {
  it('is found to be sound under load, after pruning too', async () => {
    const site = await Site.create()
    let isLoaded = true
    const found: string[] = []
    const stages = () => site.network.peers.map((peer) => peer.status().channels[0]?.scrub?.progress?.stage)
    const currentStage = (): string => `${found.length} ${stages()}`
    const load = (async () => {
      for (let i = 0, stage = '', since = 0; isLoaded; i++) {
        // Each stage gets a limited load. Otherwise a slow pass would lengthen the chain, and so the next pass.
        if (i - since >= 15) await vi.waitUntil(() => !isLoaded || currentStage() !== stage, { ...WAIT, interval: 1 })
        if (currentStage() !== stage) [stage, since] = [currentStage(), i]
        await site.hide(`key ${i % 5}`, secret())
        await site.contract().submit(i % 3 === 0 ? 'purge' : 'add', `key ${i % 4}`)
      }
    })()
    await site.network.peer(PEER).reach('main', 20)
    found.push(await site.scrub(PEER))
    const snapshots = site.network.peer(PEER).snapshots('main')
    await snapshots.prune((await snapshots.create()).block)
    for (const node of [PEER, 'peer0.org1', PEER]) found.push(await site.scrub(node))
    isLoaded = false
    await load
    expect(found).toEqual(['', '', '', ''])
  })

  it.each([
    ['state', /state is damaged: the key "lost"/],
    ['history', /history is damaged/],
  ])('is rebuilt if the %s has lost an entry under valid checksums', async (store, finding) => {
    const site = await Site.create()
    await site.put('lost', '1', '2')
    await site.put('other', '3')
    await site.whileStopped(() => loseEntries(site.path(PEER, store), (key) => key.includes('lost')))
    expect(await site.ask('Org2', store === 'state' ? 'get' : 'history', 'lost')).toBe('')
    expect(await site.scrub(PEER)).toMatch(finding)
    expect([await site.ask('Org2', 'get', 'lost'), await site.ask('Org2', 'history', 'lost')]).toEqual(['2', '2,1'])
    await site.expectEqualPeers()
  })

  it.each(['t', 'h', 'n'])(
    'is rebuilt if the block index has lost an entry of kind %s, on a peer and an orderer',
    async (kind) => {
      const site = await Site.create()
      await site.put('a', '1', '2', '3')
      const nodes = [PEER, site.network.orderers[0]!.name]
      const block = (await site.network.peer(PEER).block('main', site.network.peer(PEER).height('main') - 2))!
      const key = { t: block.envelope(0).txId, h: Buffer.from(block.hash()).toString('base64'), n: block.number }[kind]
      await site.whileStopped(() =>
        Promise.all(nodes.map((node) => loseEntries(site.path(node, 'blocks-index'), (each) => each === kind + key))),
      )
      for (const node of nodes) expect(await site.scrub(node)).not.toBe('')
      for (const node of nodes) expect(await site.scrub(node)).toBe('')
    },
  )

  it.each(['state', 'history', 'blocks-index'])('is rebuilt at the start if a table of %s fails its checksums', async (store) => {
    const site = await Site.create()
    await site.put('a', '1', '2')
    await site.whileStopped(async () => {
      for (const path of await filesIn(site.path(PEER, store)))
        if (path.endsWith('.ldb')) await overwrite(path, 40, new Uint8Array(64))
    })
    await site.scrub(PEER)
    expect(await site.ask('Org2', 'history', 'a')).toBe('2,1')
    await site.expectEqualPeers()
  })
})

it.each<[string, (db: ClassicLevel) => Promise<unknown>, string]>([
  ['the config', async (db) => db.del((await db.keys().all()).find((key) => key.includes('CHANNEL_CONFIG'))!), 'state'],
  ['a bit of its save point', async (db) => db.put('p', `${Number(await db.get('p')) + 64}`), 'history'],
])('rebuilds at the start a store that has lost %s', async (_, damage, store) => {
  const site = await Site.create()
  await site.put('a', '1')
  await site.whileStopped(async () => {
    await using db = new ClassicLevel(site.path(PEER, store))
    await damage(db)
  })
  expect(await site.scrub(PEER)).not.toBe('')
  await site.expectEqualPeers()
})

it('finds a lost row of an index for rich queries', async () => {
  const site = await Site.create()
  for (const key of ['car1', 'car2']) await site.put(key, '{"owner":"ann"}')
  await site.whileStopped(() => loseEntries(site.path(PEER, 'state'), (key) => key.startsWith('i') && key.includes('car1')))
  expect(await site.ask('Org2', 'owned', 'ann')).toBe('car2')
  expect(await verifyFolder(site.path(PEER))).toMatchObject({ verified: false })
  expect(await site.scrub(PEER)).toContain('lacks a row')
  await vi.waitFor(async () => expect(await site.ask('Org2', 'owned', 'ann')).toBe('car1,car2'), WAIT)
})

it('gives up its second state when the disk is nearly full, and says so', async () => {
  const site = await Site.create()
  await site.put('a', '1')
  const [real, scratch] = [fs.statfsSync, site.path(PEER, 'scrub')]
  using _ = vi.spyOn(fs, 'statfsSync').mockImplementation(((path: string) => {
    const blocks = fs.existsSync(scratch) ? 100_000 : 1_000_000
    return { ...real(path), bsize: 4096, blocks: 100_000_000, bfree: blocks, bavail: blocks }
  }) as typeof real)
  expect(await site.scrub(PEER)).toContain('no room')
  expect(fs.existsSync(scratch)).toBe(false)
  await expect(site.prune(PEER)).rejects.toMatchObject({ code: 'SNAPSHOT_BUSY', message: expect.stringContaining('no room') })
})

it.each([
  ['purged', 'shared', 'written'],
  ['expired', 'brief', 'erase'],
])('erases a value that was %s after the state had lost the entry for that', async (how, collection, entry) => {
  const [site, peer, value] = [await Site.create(), 'peer0.org1', secret()]
  const isStored = async () =>
    (await Promise.all((await filesIn(site.path(peer, 'private'))).map((path) => readFile(path)))).some((bytes) =>
      bytes.includes(value),
    )
  await site.hide('key', value, collection)
  await site.whileStopped(() =>
    loseEntries(site.path(peer, 'state'), (key) => key.includes(`${entry}\0`) && key.includes(collection)),
  )
  await (how === 'purged' ? site.submitAtOrg1('purge', 'key') : site.put('a', '1', '2', '3', '4'))
  await site.whileStopped(async () => {})
  expect(await isStored()).toBe(true)
  await site.scrub(peer)
  await site.network.stop()
  expect(await isStored()).toBe(false)
})

it('puts a value that has outlived its write set back into a damaged file', async () => {
  const [site, peer] = [await Site.create(), 'peer0.org1']
  await site.hide('key', 'the renewed secret', 'brief')
  await site.put('a', '1', '2')
  await site.submitAtOrg1('renew', 'key', 'brief')
  await site.put('a', '3')
  await site.whileStopped(async () => flipText(await filesIn(site.path(peer, 'private')), 'the renewed secret'))
  await site.scrub(peer)
  await site.whileStopped(() => rm(site.path(peer, 'state'), { recursive: true }))
  expect(await site.ask('Org1', 'reveal', 'key', 'brief')).toBe('the renewed secret')
})

it.each<[string, (site: Site) => Promise<unknown>]>([
  ['rebuilt', (site) => rebuildState(site.network.config, PEER)],
  ['removed', (site) => rm(site.path(PEER, 'state'), { recursive: true })],
])('finds a changed verdict after an operator has %s the damaged state', async (_, replace) => {
  const site = await Site.create()
  await site.whileStopped(() => loseEntries(site.path(PEER, 'state'), (key) => key.includes('namespaces/metadata/records')))
  await site.submitAtOrg1('put', 'a', '1')
  await site.whileStopped(() => replace(site))
  await site.expectChangedVerdict(PEER)
})

it('finds nothing wrong with a private write whose hash a hostile endorser has made up', async () => {
  const site = await Site.create()
  const encode = HashedRWSet.encode.bind(HashedRWSet)
  const hostile = vi.spyOn(HashedRWSet, 'encode').mockImplementation((set) =>
    encode({
      ...set,
      hashedWrites: set.hashedWrites!.map((write) => ({ ...write, isDelete: false, valueHash: Uint8Array.of(1) })),
    }),
  )
  await site.hide('key', '').finally(() => hostile.mockRestore())
  await site.put('a', 'later')
  expect(await site.scrub(PEER)).toBe('')
})

it('halts a peer whose damaged state has changed a verdict, until one command corrects it', async () => {
  const site = await Site.create()
  await site.hide('kept', 'a secret')
  await site.put('counter', '1')
  await site.whileStopped(() => loseEntries(site.path(PEER, 'state'), (key) => key.includes('counter')))
  const transaction = await site
    .contract()
    .newProposal('add', { arguments: ['counter'], endorsingOrganizations: ['Org1MSP'] })
    .endorse()
  await (await transaction.submit()).getStatus()
  // This overwrites the damage.
  await site.put('counter', '2')
  const peer = site.network.peer(PEER)
  expect(peer.commitHash('main')).not.toBe(site.network.peer('peer0.org1').commitHash('main'))
  const message = expect.stringMatching(`transaction ${transaction.getTransactionId()} .* is VALID, and not MVCC_READ_CONFLICT`)
  await site.expectChangedVerdict(PEER, message)
  await peer.stop()
  await overwrite(site.path(PEER, 'scrub.json'), 5, Uint8Array.of(0))
  await peer.start()
  await site.expectChangedVerdict(PEER, message)
  const { findings } = await peer.host.status('main')
  expect(findings.flatMap(({ steps }) => steps)).toContainEqual(
    expect.objectContaining({ run: expect.arrayContaining(['correct']) }),
  )
  await site.restore(PEER)
  await site.expectChangedVerdict(PEER, message)
  await peer.stop()
  await correctLedger(site.network.config, PEER, 'main')
  await peer.start()
  await site.expectEqualPeers()
  expect([await site.ask('Org2', 'get', 'counter'), await site.ask('Org2', 'reveal', 'kept')]).toEqual(['2', 'a secret'])
  await expect(correctLedger(site.network.config, PEER, 'main')).rejects.toMatchObject({ code: 'DISK_LOCKED' })
})

describe('private data', () => {
  const privateFiles = async (site: Site, node: string) =>
    (await filesIn(site.path(node, 'private'))).filter((path) => path.endsWith('.private'))

  it('of a pruned block is put back, so that a rebuild of the state still has it', async () => {
    const site = await Site.create()
    const value = secret()
    await site.hide('key', value, 'own')
    await site.put('a', 'later')
    const snapshots = site.network.peer('peer0.org1').snapshots('main')
    await snapshots.prune((await snapshots.create()).block)
    expect(await site.scrub('peer0.org1')).toBe('')
    await flipText(await privateFiles(site, 'peer0.org1'), value)
    expect(await site.scrub('peer0.org1')).toMatch(/pruned blocks was lost in collection own/)
    await site.whileStopped(() => rm(site.path('peer0.org1', 'state'), { recursive: true }))
    expect([await site.ask('Org1', 'reveal', 'key', 'own'), await site.scrub('peer0.org1')]).toEqual([value, ''])
  })

  describe.each([
    ['another block of its file', 5],
    ['a block of another file', 0],
  ])('whose frame names %s', (_, byte) => {
    const renumber = async (path: string, value: string): Promise<void> => {
      const bytes = await readFile(path)
      const at = bytes.lastIndexOf('HDLF', bytes.indexOf(value)) + 8 + byte
      await overwrite(path, at, Uint8Array.of(bytes[at]! ^ 64))
    }

    it.each([
      { isPruned: false, losesState: false },
      { isPruned: false, losesState: true },
      { isPruned: true, losesState: false },
      { isPruned: true, losesState: true },
    ])('is kept, and a purge leaves no copy of it: %o', async ({ isPruned, losesState }) => {
      const [site, peer, value] = [await Site.create(), 'peer0.org1', secret()]
      await site.hide('key', value)
      await site.put('a', '1', '2')
      if (isPruned) await site.prune(peer)
      const [path] = await privateFiles(site, peer)
      await site.whileStopped(async () => {
        await renumber(path!, value)
        if (losesState) await rm(site.path(peer, 'state'), { recursive: true })
      })
      // The other member could supply the value.
      await site.node(PEER).stop()
      expect(await site.scrub(peer)).toMatch(/^the private data of blocks 0 to 127 was damaged[^\n]*$/)
      expect(await site.ask('Org1', 'reveal', 'key')).toBe(value)
      await site.node(PEER).start()
      await site.submitAtOrg1('purge', 'key')
      await site.network.stop()
      expect((await readFile(path!)).includes(value)).toBe(false)
    })
  })

  it('comes from another member, even if the state has lost it too', async () => {
    const site = await Site.create()
    const [lost, kept] = [secret(), secret()]
    await site.hide('lost', lost)
    await site.hide('kept', kept)
    await site.whileStopped(async () => {
      await flipText(await privateFiles(site, PEER), lost)
      await rm(site.path(PEER, 'state'), { recursive: true })
    })
    expect(await site.scrub(PEER)).toMatch(/private data/)
    await vi.waitFor(async () => expect(await site.ask('Org2', 'reveal', 'lost')).toBe(lost), WAIT)
    expect(await site.ask('Org2', 'reveal', 'kept')).toBe(kept)
  })

  it.each<[string, (path: string, value: string) => Promise<void>]>([
    ['a value', (path, value) => flipText([path], value)],
    ['the header', (path) => overwrite(path, 2, Uint8Array.of(0))],
    ['the whole file', (path) => rm(path)],
  ])('that no other peer has survives damage to %s, and a purged value stays away', async (_, damage) => {
    const site = await Site.create()
    const [first, second, purged] = [secret(), secret(), secret()]
    await site.hide('first', first, 'own')
    await site.hide('purged', purged)
    await site.hide('second', second, 'own')
    await site.contract().submit('purge', 'purged')
    await site.whileStopped(async () => damage((await privateFiles(site, 'peer0.org1'))[0]!, first))
    expect(await site.scrub('peer0.org1')).toMatch(/private data/)
    await site.whileStopped(() => rm(site.path('peer0.org1', 'state'), { recursive: true }))
    expect([await site.ask('Org1', 'reveal', 'first', 'own'), await site.ask('Org1', 'reveal', 'second', 'own')]).toEqual([
      first,
      second,
    ])
    expect(await site.ask('Org1', 'reveal', 'purged')).toBe('')
    expect(await site.network.peer('peer0.org1').missingPrivateData('main')).toEqual([])
  })
})

describe('what cannot be derived is reported and kept', () => {
  it('the base snapshot', async () => {
    const site = await Site.create()
    await site.put('a', 'a value in the snapshot')
    const snapshots = site.network.peer(PEER).snapshots('main')
    const { path } = await snapshots.create()
    await snapshots.prune()
    const files = await filesIn(site.path(PEER, 'base'))
    await flipText(files, 'a value in the snapshot')
    expect(await site.scrub(PEER)).toMatch(/base snapshot is damaged/)
    expect(await filesIn(site.path(PEER, 'base'))).toEqual(files)
    await site.put('a', 'later')
    await expect(site.prune(PEER)).rejects.toMatchObject({ message: expect.stringContaining('base snapshot is damaged') })
    await cp(path!, dirname(files[0]!), { recursive: true })
    await site.prune(PEER)
    expect((await site.network.peer(PEER).scrub('main')).lastFound).toEqual([])
  })

  it('a key', async () => {
    const site = await Site.create()
    await site.put('a', '1', '2')
    await site.network.stop()
    const path = (await filesIn(site.folder)).find((each) => /peer0\.org2.*keystore/.test(each))!
    const bytes = await readFile(path)
    await overwrite(path, 90, Uint8Array.of(bytes[90] === 65 ? 66 : 65))
    const damaged = await readFile(path)
    await expect(site.start()).rejects.toThrow(/key|corrupt/)
    expect(await readFile(path)).toEqual(damaged)
  })

  it('a key that can be parsed, but whose scalar has changed', async () => {
    const site = await Site.create()
    await site.network.stop()
    const path = (await filesIn(site.folder)).find((each) => /peer0\.org2.*keystore/.test(each))!
    const text = await readFile(path, 'utf8')
    const at = text.indexOf('\n') + 56
    await overwrite(path, at, Buffer.from(text[at] === 'A' ? 'B' : 'A'))
    await expect(site.start()).rejects.toThrow(/the key in .*peer0\.org2.msp is damaged/)
  })

  it('the record of trusted MSPs', async () => {
    const site = await Site.create()
    const path = (await filesIn(join(site.folder, 'nodes', PEER))).find((each) => each.includes('trusted'))!
    const damaged = (await readFile(path, 'utf8')).replace(/(?<=MSP",".{100})./, (digit) => (digit === 'A' ? 'B' : 'A'))
    await writeFile(path, damaged)
    expect(await site.scrub(PEER)).toMatch(/trusted.* is damaged/)
    await expect(site.whileStopped(async () => {})).rejects.toMatchObject({ code: 'NETWORK_DATA_CORRUPT' })
    expect(await readFile(path, 'utf8')).toBe(damaged)
  })
})

describe('verification of a folder', () => {
  it.each([
    ['blocks-index', 'index', (key: string) => key.startsWith('t')],
    ['history', 'history', (key: string) => key.includes('lost')],
  ])('finds lost entries in %s', async (store, what, isLost) => {
    const site = await Site.create()
    await site.put('lost', '1')
    await site.network.stop()
    await loseEntries(site.path(PEER, store), isLost)
    expect(await verifyFolder(site.path(PEER))).toMatchObject({ verified: false, firstDifference: { what } })
  })

  it('finds damaged and lost private data', async () => {
    const site = await Site.create()
    const value = secret()
    await site.hide('a', value)
    await site.network.stop()
    const folder = site.path('peer0.org1')
    expect(await verifyFolder(folder)).toMatchObject({ verified: true })
    await flipText(await filesIn(join(folder, 'private')), value)
    expect(await verifyFolder(folder)).toMatchObject({ verified: false, firstDifference: { what: 'private-data' } })
    await rm(join(folder, 'private'), { recursive: true })
    expect(await verifyFolder(folder)).toMatchObject({ verified: false, firstDifference: { what: 'private-data' } })
  })
})
