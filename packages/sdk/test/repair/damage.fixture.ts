import { open, readdir, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { NetworkOptions } from '@heddle/sdk'
import { backUpNode, restoreNode } from '@heddle/sdk/admin'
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

/** Removes entries as a compaction does that meets a flipped bit: every checksum is valid afterward. */
export async function loseEntries(folder: string, isLost: (key: string) => boolean): Promise<void> {
  await using db = new ClassicLevel(folder)
  const lost = (await db.keys().all()).filter(isLost)
  expect(lost).not.toEqual([])
  for (const key of lost) await db.del(key)
}
