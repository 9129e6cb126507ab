import fs from 'node:fs'
import { open, readdir, readFile, rm } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import type { NetworkOptions } from '@heddle/sdk'
import { backUpNode, restoreNode, verifyFolder } from '@heddle/sdk/admin'
import { FILLER_KEY, witnessKey } from '@heddle/storage/internal/level/witness'
import { ClassicLevel } from 'classic-level'
import { expect, onTestFinished, vi } from 'vitest'
import { temporaryFolder } from '../support/network/snapshot.fixture.ts'
import { Records } from './records.fixture.ts'

export const WAIT = { timeout: 90_000, interval: 100 }
export const PLAIN = { blockStore: { use: 'files', options: { segmentBytes: 32 << 10, compress: false } } }

/** A network whose files a test damages. */
export class Site extends Records {
  /** When the pass ended that `scrub` has last reported, by node. */
  private readonly reported = new Map<string, number | undefined>()

  static async create(options: Partial<NetworkOptions> = {}): Promise<Site> {
    const site = new Site(await temporaryFolder(), options)
    onTestFinished(() => site.network?.stop())
    await site.start()
    return site
  }

  /** Stops the network, changes its files, and starts it again. */
  async whileStopped(damage: () => Promise<unknown>): Promise<void> {
    await this.network.channel('main').synchronize()
    await this.network.stop()
    await damage()
    await this.start()
  }

  /** Commits a block for each value, and returns the number of the last. */
  async put(key: string, ...values: string[]): Promise<number> {
    for (const value of values) await this.contract().submit('put', key, value)
    await this.network.channel('main').synchronize()
    return this.network.peer('peer0.org1').height('main') - 1
  }

  /** Scrubs a node until a pass ends, through any restarts, and returns what it has found since the pass before. */
  async scrub(name: string): Promise<string> {
    return vi.waitFor(async () => {
      // After a restart, the node may have completed a pass by itself.
      const before = this.node(name).status().channels[0]?.scrub
      const earlier = before?.lastPassAt === this.reported.get(name) ? [] : (before?.lastFound ?? [])
      const { lastFound, lastPassAt } = await this.node(name).scrub('main')
      this.reported.set(name, lastPassAt)
      return [...earlier, ...lastFound].join('\n')
    }, WAIT)
  }

  /** Commits a transaction that only Org1 endorses, whatever result either peer gives it. */
  async submitAtOrg1(name: string, ...args: string[]): Promise<void> {
    const proposal = this.contract().newProposal(name, { arguments: args, endorsingOrganizations: ['Org1MSP'] })
    await (await (await proposal.endorse()).submit()).getStatus()
    await this.network.channel('main').synchronize()
  }

  async prune(peer: string): Promise<void> {
    const snapshots = this.network.peer(peer).snapshots('main')
    await snapshots.prune((await snapshots.create()).block)
  }

  /** Replaces a peer's folder with a backup of it. */
  async restore(peer: string): Promise<void> {
    const backup = join(this.folder, 'backup.tar')
    await backUpNode(this.network.config, peer, backup)
    await this.node(peer).stop()
    await rm(join(this.folder, 'nodes', peer), { recursive: true })
    await restoreNode(this.network.config, backup)
    await this.node(peer).start()
  }

  async expectChangedVerdict(peer: string, message: unknown = expect.any(String)): Promise<void> {
    const scrub = () => this.node(peer).scrub('main')
    await vi.waitFor(() => expect(scrub()).rejects.toMatchObject({ code: 'SCRUB_VERDICT_CHANGED', message }), WAIT)
  }

  async expectEqualPeers(): Promise<void> {
    await this.put('after', 'repair')
    const [a, b] = await Promise.all(
      this.network.peers.map(async (peer) => [peer.height('main'), peer.commitHash('main'), await peer.contentHash('main')]),
    )
    expect(a).toEqual(b)
  }

  async blockFiles(node: string): Promise<string[]> {
    const names = (await readdir(this.path(node, 'blocks'))).filter((name) => /^blocks-\d+$/.test(name))
    return names.sort().map((name) => this.path(node, 'blocks', name))
  }

  /** Flips a bit in an uncompressed block, at the first occurrence of a text. */
  async flipInBlock(node: string, mark: string): Promise<void> {
    await flipText(await this.blockFiles(node), mark)
  }
}

export async function flipText(paths: readonly string[], mark: string): Promise<void> {
  for (const path of paths) {
    const at = (await readFile(path)).indexOf(mark)
    if (at >= 0) return overwrite(path, at, Uint8Array.of(mark.charCodeAt(0) ^ 1))
  }
  throw new Error(`no file has ${mark}`)
}

export async function overwrite(path: string, at: number, bytes: Uint8Array): Promise<void> {
  await using file = await open(path, 'r+')
  await file.write(bytes, 0, bytes.length, at)
}

/** Removes entries together with their witnesses, so that only a comparison with the blocks can notice it. */
export async function loseEntries(folder: string, isLost: (key: string) => boolean): Promise<void> {
  await using db = new ClassicLevel<Buffer, Buffer>(folder, { keyEncoding: 'buffer' })
  const lost = (await db.keys({ lt: FILLER_KEY }).all()).filter((key) => isLost(key.toString()))
  expect(lost).not.toEqual([])
  for (const key of [...lost, ...lost.map(witnessKey)]) await db.del(key)
}

/** Makes reads of some bytes fail with EIO, until their files are replaced. */
export class BadSectors implements Disposable {
  private readonly sectors: { readonly fd: number; readonly ino: number; readonly at: number }[] = []
  private readonly read = fs.read

  constructor() {
    const { sectors, read } = this
    function failing(...call: [number, Buffer, number, number, number, (error: Error) => void]): void {
      const [fd, , , length, position, done] = call
      if (sectors.some(({ ino, at }) => position <= at && at < position + length && fs.fstatSync(fd).ino === ino))
        process.nextTick(done, Object.assign(new Error('EIO: i/o error, read'), { code: 'EIO', syscall: 'read' }))
      else Reflect.apply(read, fs, call)
    }
    fs.read = Object.defineProperties(failing, Object.getOwnPropertyDescriptors(read)) as never
    syncBuiltinESMExports()
  }

  /** Adds the first occurrence of a text. Its file stays open, so that no new one gets the inode. */
  async add(paths: readonly string[], mark: string): Promise<void> {
    for (const path of paths) {
      const at = (await readFile(path)).indexOf(mark)
      if (at >= 0) return void this.sectors.push({ fd: fs.openSync(path, 'r'), ino: fs.statSync(path).ino, at })
    }
    throw new Error(`no file has ${mark}`)
  }

  [Symbol.dispose](): void {
    fs.read = this.read
    syncBuiltinESMExports()
    for (const { fd } of this.sectors) fs.closeSync(fd)
  }
}

/** Checks that the peers agree, that a scrub of some nodes finds nothing, and that the ledger of the second peer verifies. */
export async function expectSound(site: Site, ...nodes: string[]): Promise<void> {
  await site.expectEqualPeers()
  for (const node of nodes) expect(await site.scrub(node)).toBe('')
  await site.network.stop()
  expect(await verifyFolder(site.path('peer0.org2'))).toMatchObject({ verified: true })
}
