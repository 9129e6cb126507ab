// @module-tag extended

import { createHash } from 'node:crypto'
import { createWriteStream, existsSync } from 'node:fs'
import { cp, mkdir, readdir, readFile, rename, rm, stat, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { verifyFolder } from '@heddle/sdk/admin'
import { extract, type Headers, pack } from 'tar-stream'
import { describe, expect, it } from 'vitest'
import { backup } from '../src/actions/backup.ts'
import { eventually, Site } from './backup.fixture.ts'

const PEER = 'peer0.org1'
const [FIRST, SECOND] = ['orderer0.orderer', 'orderer1.orderer']
const refusal = (code: string, message: RegExp) => ({ error: { code, message: expect.stringMatching(message) } })

type Entry = readonly [Headers, Buffer]

/** Writes a copy of an archive with other entries, and returns its path. */
async function edited(file: string, edit: (entries: Entry[]) => Entry[]): Promise<string> {
  const reader = extract()
  reader.end(await readFile(file))
  const entries: Entry[] = []
  for await (const entry of reader) entries.push([entry.header, await buffer(entry)])
  const writer = pack()
  for (const [header, content] of edit(entries)) writer.entry({ ...header, size: content.length }, content)
  writer.finalize()
  await pipeline(writer, createWriteStream(`${file}.edited`))
  return `${file}.edited`
}

describe('a peer', () => {
  it('is backed up under load, and continues from each backup with its private data', async () => {
    const site = await Site.start('organizations: [Org1]\nblockStore: { use: files, options: { segmentBytes: 20000 } }')
    await site.write('early')
    let isLoaded = true
    let count = 0
    const load = Array.from({ length: 4 }, async () => {
      while (isLoaded) await site.write(`k${count++}`)
    })
    const files: string[] = []
    for (let i = 1; i <= 3; i++) {
      await eventually(() => expect(count).toBeGreaterThan(10 * i))
      files.push(site.path(`${i}.tar`))
      await rename(await site.backup(PEER), files.at(-1)!)
    }
    isLoaded = false
    await Promise.all(load)
    const height = site.network.peer(PEER).height('main')
    expect((await stat(files[0]!)).mode & 0o077).toBe(0)

    for (const file of files) {
      await site.network.stop()
      await rm(site.path('data/nodes', PEER), { recursive: true })
      const { channels } = (await site.heddle('restore', file)) as { channels: { height: number }[] }
      expect(await verifyFolder(site.path('data/nodes', PEER))).toMatchObject({ verified: true, blocks: channels[0]!.height })
      await site.restart()
      expect(site.network.peer(PEER).height('main')).toBeGreaterThanOrEqual(height!)
      expect(await site.read('early')).toBe('early, private early')
    }
  })

  it('is restored with the snapshot that replaces its pruned blocks, its packages and its checkpoints', async () => {
    const site = await Site.start()
    await site.write('pruned')
    const snapshots = site.network.peer(PEER).snapshots('main')
    await snapshots.create()
    await snapshots.prune()
    await site.write('kept')
    await site.network.stop()
    const inNode = (path: string): string => site.path('data/nodes', PEER, path)
    const content = 'unchanged'
    const hash = createHash('sha256').update(content).digest('hex')
    const others = [`chaincodes/${hash}.tar.gz`, 'services/mirror@main.json', 'state-owner']
    for (const folder of ['chaincodes', 'services', 'plugin-files']) await mkdir(inNode(folder), { recursive: true })
    for (const path of others) await writeFile(inNode(path), content)
    expect(await site.heddle('backup', '--node', PEER, '-o', site.path(`${PEER}.tar`))).toMatchObject({
      notIncluded: ['plugin-files'],
    })
    await site.restore(PEER)
    for (const path of others) expect(await readFile(inNode(path), 'utf8')).toBe(content)
    await site.restart()
    expect([await site.read('pruned'), await site.read('kept')]).toEqual(['pruned, private pruned', 'kept, private kept'])
  })

  it('runs, is backed up and is restored with foreign entries in every folder', async () => {
    const site = await Site.start()
    await site.write('early')
    await site.network.stop()
    const litter = async (folder: string): Promise<void> => {
      for (const entry of await readdir(folder, { withFileTypes: true })) {
        if (entry.isDirectory()) await litter(join(folder, entry.name))
        for (const name of [`._${entry.name}`, `${entry.name}~`]) await writeFile(join(folder, name), 'foreign')
      }
      await mkdir(join(folder, 'lost+found'))
      for (const name of ['.DS_Store', '.gitignore', 'Thumbs.db', 'lost+found/#12'])
        await writeFile(join(folder, name), 'foreign')
    }
    const node = site.path('data/nodes', PEER)
    await writeFile(join(node, 'ledgers', 'notes.txt'), 'a file is not a ledger')
    await litter(site.path('data/nodes'))
    await site.restart()
    await site.write('late')
    const file = site.path('littered.tar')
    expect(await site.heddle('backup', '--node', PEER, '-o', file)).toMatchObject({ notIncluded: [] })
    expect((await readFile(file)).includes('foreign')).toBe(false)

    await site.network.stop()
    await rm(node, { recursive: true })
    await mkdir(node)
    await litter(node)
    await site.heddle('restore', file)
    expect(await verifyFolder(node)).toMatchObject({ verified: true })
    await site.restart()
    expect(await site.read('late')).toBe('late, private late')
  })

  it('gives up its keys only on request, and keeps those that it has', async () => {
    const site = await Site.start()
    await site.network.stop()
    const key = site.path('data/nodes', PEER, 'msp/keystore/priv_sk')
    await mkdir(site.path('data/nodes', PEER, 'msp/keystore'), { recursive: true })
    await writeFile(key, 'OLD KEY')
    expect(await readFile(await site.backup(PEER), 'latin1')).not.toContain('OLD KEY')
    await rm(site.path(`${PEER}.tar`))
    const file = await site.backup(PEER, '--with-keys')
    await site.lose(PEER)
    expect(await site.heddle('restore', file)).toMatchObject({ hasKeys: true, restoredKeys: true })
    expect((await stat(key)).mode & 0o077).toBe(0)
    await writeFile(key, 'NEW KEY')
    await rm(site.path('data/nodes', PEER, 'ledgers'), { recursive: true })
    expect(await site.heddle('restore', file)).toMatchObject({ restoredKeys: false })
    expect(await readFile(key, 'utf8')).toBe('NEW KEY')
  })

  it('restores its keys into a folder without files, such as a new volume, and adds none to one with files', async () => {
    const site = await Site.start()
    await site.network.stop()
    const inNode = (path: string): string => site.path('data/nodes', PEER, path)
    const makeFolders = async (...paths: string[]) => {
      for (const path of paths) await mkdir(inNode(path), { recursive: true })
    }
    await makeFolders('msp/keystore', 'tls')
    for (const path of ['msp/keystore/priv_sk', 'tls/server.key']) await writeFile(inNode(path), path)
    const file = await site.backup(PEER, '--with-keys')
    await site.lose(PEER)
    await makeFolders('msp/lost+found', 'msp/keystore', 'tls')
    await writeFile(inNode('tls/new.key'), 'NEW KEY')
    const { ino } = await stat(inNode('msp'))
    expect(await site.heddle('restore', file)).toMatchObject({ restoredKeys: true })
    expect(await readFile(inNode('msp/keystore/priv_sk'), 'utf8')).toBe('msp/keystore/priv_sk')
    expect((await stat(inNode('msp/keystore/priv_sk'))).mode & 0o077).toBe(0)
    // A mount point cannot be replaced.
    expect((await stat(inNode('msp'))).ino).toBe(ino)
    expect(await readdir(inNode('tls'))).toEqual(['new.key'])
  })

  it('is restored with a file that only release 0.3 still read', async () => {
    const site = await Site.start()
    await site.network.stop()
    await mkdir(site.path('data/nodes', PEER, 'private'))
    const legacy = site.path('data/nodes', PEER, 'private/values')
    await writeFile(legacy, 'heddle-private-values 1\n')
    await site.backup(PEER)
    await site.restore(PEER)
    expect(await readFile(legacy, 'utf8')).toBe('heddle-private-values 1\n')
  })
})

describe('bad input', () => {
  it('refuses to back up a damaged ledger, an unknown node, or over a file', async () => {
    const site = await Site.start()
    await site.write('MARKER', 'later')
    const file = await site.backup(PEER)
    expect(await site.heddle('backup', '--node', PEER, '-o', file)).toMatchObject(refusal('BACKUP_NOT_POSSIBLE', /exists/))
    const other = ['-o', site.path('other.tar')]
    expect(await site.heddle('backup', '--node', 'peer0.org', ...other)).toMatchObject(
      refusal('BACKUP_NOT_POSSIBLE', /peer0.org1/),
    )
    await site.network.stop()
    for (const name of ['private/000000000000.private', 'blocks/blocks-000000']) {
      const path = site.path('data/nodes', PEER, 'ledgers/main', name)
      const bytes = await readFile(path)
      bytes[bytes.indexOf('MARKER')]! ^= 1
      await writeFile(path, bytes)
      expect(await site.heddle('backup', '--node', PEER, ...other)).toMatchObject(
        refusal('BACKUP_SOURCE_DAMAGED', new RegExp(name)),
      )
    }
    expect((await readdir(site.path())).filter((name) => name.startsWith('other'))).toEqual([])
  })

  it('does not write through a link at a predictable name, or replace a backup that appeared meanwhile', async () => {
    const site = await Site.start()
    const [file, planted] = [site.path(`${PEER}.tar`), site.path('planted')]
    await writeFile(planted, '')
    await symlink(planted, `${file}.${process.pid}.partial`)
    await site.backup(PEER)
    expect((await stat(planted)).size).toBe(0)

    await rm(file)
    const options = { config: site.path('network.yaml'), node: PEER, output: file }
    const results = await Promise.allSettled([1, 2].map(() => backup(options, { print() {}, json() {}, log() {} })))
    expect(results.filter(({ status }) => status === 'rejected')).toMatchObject([{ reason: { code: 'BACKUP_NOT_POSSIBLE' } }])
    expect(await site.heddle('restore', file, '--check')).toMatchObject({ event: 'checked' })
  })

  it('refuses a damaged, truncated or hostile archive, and leaves nothing of it', async () => {
    const site = await Site.start()
    await site.write('MARKER')
    const file = await site.backup(PEER)
    await site.network.stop()
    await site.lose(PEER)
    const refuses = async (path: string, reason: RegExp): Promise<void> => {
      for (const options of [[], ['--check']])
        expect(await site.heddle('restore', path, ...options)).toMatchObject(refusal('BACKUP_DAMAGED', reason))
      const left = await readdir(site.path('data/nodes', PEER)).catch(() => [])
      expect(left.filter((name) => !name.startsWith('LOCK'))).toEqual([])
    }
    const bytes = await readFile(file)
    const withBytes = (content: Uint8Array | string) => writeFile(site.path('bad'), content).then(() => site.path('bad'))
    for (const length of [0, 100, 600, 1536, bytes.length >> 1, bytes.lastIndexOf('SHA256SUMS'), bytes.length - 1600])
      await refuses(await withBytes(bytes.subarray(0, length)), /truncated|not a Heddle backup/)
    await refuses(await withBytes('text '.repeat(1000)), /not an uncompressed Heddle backup/)
    await refuses(
      await withBytes(Buffer.from(bytes.toString('latin1').replace('MARKER', 'MARKEX'), 'latin1')),
      /blocks-000000 does not match/,
    )
    await refuses(
      await edited(file, (entries) => entries.filter(([{ name }]) => !name.endsWith('.private'))),
      /does not have the files/,
    )
    await refuses(await edited(file, (entries) => [...entries, entries[1]!]), /do not list/)
    const manifest = (from: string, to: string) =>
      edited(file, ([first, ...rest]) => [[first![0], Buffer.from(first![1].toString().replace(from, to))], ...rest])
    await refuses(await manifest('"version": 1', '"version": 2'), /format version 2/)
    await refuses(await manifest('"main"', '"../../escaped"'), /damaged manifest/)
    const hostile: Headers[] = [
      { name: 'node/../../../escaped' },
      { name: 'node/msp/../../../../escaped' },
      { name: site.path('escaped') },
      { name: 'node/raft/log-000001' },
      { name: 'node/msp/link', type: 'symlink', linkname: site.path() },
    ]
    for (const header of hostile)
      await refuses(await edited(file, (entries) => entries.toSpliced(1, 0, [header, Buffer.alloc(0)])), /no backup contains/)
    expect(existsSync(site.path('escaped'))).toBe(false)
  })

  it('refuses the backup of another node or network, and a folder that is in use or has data', async () => {
    const [site, other] = [await Site.start(), await Site.start()]
    const file = await site.backup(PEER)
    expect(await site.heddle('restore', file, '--node', FIRST)).toMatchObject(refusal('BACKUP_FOREIGN', /of peer0.org1, not of/))
    expect(await other.heddle('restore', file)).toMatchObject(refusal('BACKUP_FOREIGN', /another network/))
    expect(await site.heddle('restore', file)).toMatchObject(refusal('RESTORE_TARGET_IN_USE', /is running/))
    await site.write('later')
    await site.network.stop()
    const refused = await site.heddle('restore', file)
    expect(refused).toMatchObject(refusal('RESTORE_TARGET_IN_USE', /has data \(.*ledgers/))
    expect(JSON.stringify(refused)).not.toMatch(/delete|remove|--force/)
    await site.restart()
    expect(await site.read('later')).toBe('later, private later')
  })

  it('does not start a node whose restore was interrupted before its commit, and finishes one after it', async () => {
    const site = await Site.start()
    await site.write('k')
    const file = await site.backup(PEER)
    await site.network.stop()
    await site.lose(PEER)
    const inNode = (path: string): string => site.path('data/nodes', PEER, path)
    await cp(site.path(`lost ${PEER}/ledgers/main/blocks`), inNode('restore.partial/ledgers/main/blocks'), { recursive: true })
    await expect(site.restart()).rejects.toMatchObject({ code: 'NODE_RESTORE_INCOMPLETE' })
    expect(await site.heddle('restore', file)).toMatchObject({ event: 'restored' })
    await mkdir(inNode('restore.ready'))
    await rename(inNode('ledgers'), inNode('restore.ready/ledgers'))
    await site.restart()
    expect(await site.read('k')).toBe('k, private k')
  })
})

describe('heddle channel recover', () => {
  it('continues a Raft channel from the chain of a peer, and keeps the lost orderers out', async () => {
    const site = await Site.start('organizations: [Org1]\norderers: 3\nordering: raft')
    const { network } = site
    const lost = [SECOND, 'orderer2.orderer']
    const recover = (...options: string[]) => site.heddle('channel', 'recover', '--lost', lost.join(), ...options)
    expect(await recover('--yes')).toMatchObject({ error: { code: 'DISK_LOCKED' } })
    await network.orderer(FIRST).stop()
    await site.write('not on the survivor')
    for (const name of lost) await network.orderer(name).kill()
    expect(await recover()).toMatchObject({ error: { code: 'COMMAND_NOT_CONFIRMED' } })
    expect(await recover('--lost', 'orderer3.orderer')).toMatchObject(refusal('RECOVERY_NOT_POSSIBLE', /not a node of main/))
    expect(await recover('--channel', 'other')).toMatchObject(refusal('RECOVERY_NOT_POSSIBLE', /no block of channel other/))
    expect(await recover('--yes')).toMatchObject({
      event: 'recovery-requested',
      orderers: [{ name: FIRST }],
      otherConsenters: [],
    })
    await network.orderer(FIRST).start()
    await site.untilReady(FIRST)
    await site.write('after')
    // With the survivor down, only the peer can tell them.
    await network.orderer(FIRST).stop()
    for (const name of lost) await network.orderer(name).start()
    for (const name of lost) await eventually(() => expect(site.status(name).consensus.silent).toBe('excluded'))
    await network.orderer(FIRST).start()
    await site.untilReady(FIRST)
    await site.write('later')
    expect(await site.read('not on the survivor')).toMatch(/^not on the survivor/)
  })

  it('continues a BFT channel whose orderers were all restored', async () => {
    const site = await Site.start('organizations: [Org1]\norderers: 4\nordering: bft')
    const names = site.network.orderers.map(({ name }) => name)
    for (const name of names) await site.backup(name)
    await site.write('after the backups')
    await site.network.stop()
    for (const name of names) await site.restore(name)
    expect(await site.heddle('channel', 'recover', '--yes')).toMatchObject({ event: 'recovery-requested' })
    await site.restart()
    await site.untilReady(...names)
    await site.write('after')
    expect(await site.read('after the backups')).toMatch(/^after the backups/)
  })
})

describe('a restored orderer', () => {
  it.each(['solo', 'raft'])('with %s alone waits for every peer, and continues the longest chain', async (ordering) => {
    const site = await Site.start(
      `organizations: [{ name: Org1, peers: 2 }]\nrequireTwoPrivateCopies: false\nordering: ${ordering}`,
    )
    const { network } = site
    await site.backup(FIRST)
    await network.peer('peer1.org1').stop()
    await site.write('only on peer0')
    await network.peer(PEER).stop()
    await network.orderer(FIRST).stop()
    await site.restore(FIRST)
    await network.orderer(FIRST).start()
    await network.peer('peer1.org1').start()
    await eventually(() => expect(site.status(FIRST).notReadyReason).toMatch(/waits for peer0.org1, which does not answer;/))
    await expect(site.write('fork')).rejects.toThrow(/recovering/)
    await network.peer(PEER).start()
    await site.untilReady(FIRST)
    await site.write('after')
    await site.restart()
    expect(await site.read('only on peer0')).toMatch(/^only on peer0/)
    expect(await site.read('after')).toMatch(/^after/)
  })

  it.each([
    ['raft', 3],
    ['kafka', 2],
  ])('with %s rejoins by itself, so that another may fail', async (ordering, orderers) => {
    const site = await Site.start(`organizations: [Org1]\norderers: ${orderers}\nordering: ${ordering}`)
    await site.backup(FIRST)
    await site.write('after the backup')
    await site.network.orderer(FIRST).stop()
    await site.restore(FIRST)
    await site.network.orderer(FIRST).start()
    await site.untilReady(FIRST)
    await site.network.orderer(SECOND).stop()
    await site.write('needs the restored orderer')
    expect(await site.read('after the backup')).toMatch(/^after the backup/)
  })

  it('with BFT does not vote at any height at which it may have voted before, even after a restart', async () => {
    const site = await Site.start('organizations: [Org1]\norderers: 4\nordering: { use: bft, options: { roundTimeout: 1000 } }')
    const restored = site.network.orderer(SECOND)
    await site.backup(SECOND)
    await site.write('after the backup')
    const height = site.network.peer(PEER).height('main')!
    await eventually(() => expect(site.network.orderers.map((each) => each.height('main'))).toEqual(Array(4).fill(height)))
    await restored.stop()
    await site.restore(SECOND)
    await restored.start()
    await eventually(() => expect(site.status(SECOND).notReadyReason).toContain(`votes again from block ${height + 4}`))
    await restored.stop()
    await restored.start()
    for (const key of ['a', 'b', 'c', 'd']) {
      expect(site.status(SECOND).consensus.role).toBe('none')
      await site.write(key)
    }
    await site.untilReady(SECOND)
    await site.network.orderer('orderer3.orderer').stop()
    await site.write('needs the restored orderer')
  })
})
