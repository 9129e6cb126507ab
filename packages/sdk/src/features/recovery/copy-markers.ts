import { createHash } from 'node:crypto'
import { readdir, stat } from 'node:fs/promises'
import { ledgerFolder } from '@heddle/api/internal/files/data-folder'
import { type Environment, realClock, sleep } from '@heddle/api/utilities'

/** How long after a block the markers are replaced at the latest. A copy that is newer than them, at a crash, can pass for the original. */
const RENEW_INTERVAL_MS = 5000
/** Where the engines of the consensus kit keep the state of a protocol. Their plugins do not declare it. */
const CONSENSUS_FOLDER = 'consensus'

/**
 * Tells a copy of an orderer's files for one channel from the original.
 *
 * The folders with the blocks and the votes each have a marker: an empty file that is named after its own inode number and birth time. A
 * program that copies the file can choose neither, while a rename, `chown`, `chmod` and a remount keep both. The device number is left out,
 * because it changes without a copy. Markers are replaced as the chain grows, so that an old copy that is written over the original
 * brings back a name that fits no file.
 */
export class CopyMarkers {
  private readonly prefix: string

  /** @param pluginFolders returns the entries of the node's folder in which plugins keep their votes */
  constructor(
    private readonly channel: string,
    private readonly pluginFolders: () => readonly string[],
    private readonly environment: Pick<Environment, 'disk' | 'clock' | 'logger'>,
  ) {
    // A channel's name may be as long as that of a file, and plugins share their folders among channels.
    this.prefix = `.origin-${createHash('sha256').update(channel).digest('hex').slice(0, 8)}-`
  }

  /** Says whether the `blocks` may be a copy, with or without the rest, or only the `votes`. A folder without a marker counts as original. */
  async findCopy(): Promise<'blocks' | 'votes' | undefined> {
    const [blocks, ...votes] = await Promise.all((await this.folders()).map((folder) => this.isCopy(folder)))
    return blocks ? 'blocks' : votes.includes(true) ? 'votes' : undefined
  }

  /** Replaces the markers. What `findCopy` has found must be recorded first. It never rejects, since an old marker can only cause doubt. */
  async renew(): Promise<void> {
    const { channel, environment } = this
    try {
      for (const folder of await this.folders()) await this.mark(folder)
    } catch (err) {
      environment.logger.debug({ err, channel }, 'failed to mark the files of the channel as original')
    }
  }

  /** Renews the markers now and whenever the height has changed. The returned function ends that, and renews them once more. */
  keepFresh(height: () => number): () => Promise<void> {
    if (this.environment.disk.realPath('') === undefined) return async () => {}
    const stopping = new AbortController()
    const running = (async () => {
      for (let marked = -1; !stopping.signal.aborted; ) {
        const current = height()
        if (current !== marked) await this.renew()
        marked = current
        await sleep(realClock(this.environment.clock), RENEW_INTERVAL_MS, stopping.signal)
      }
      await this.renew()
    })()
    return () => {
      stopping.abort()
      return running
    }
  }

  /** Returns the folders to mark, that of the blocks first. Some may not exist. */
  private async folders(): Promise<string[]> {
    const { channel, environment } = this
    if (environment.disk.realPath('') === undefined) return []
    const blocks = `${ledgerFolder(channel)}/blocks`
    const votes = [...new Set([CONSENSUS_FOLDER, ...this.pluginFolders()])].flatMap((folder) => [folder, `${folder}/${channel}`])
    // A block store plugin keeps the blocks elsewhere.
    return [(await environment.disk.exists(blocks)) ? blocks : '.', ...votes]
  }

  /** Returns the names of a folder's markers, or undefined if there is no such folder. */
  private async markersIn(folder: string): Promise<string[] | undefined> {
    try {
      return (await readdir(this.realPath(folder))).filter((name) => name.startsWith(this.prefix))
    } catch (error) {
      if (['ENOENT', 'ENOTDIR'].includes((error as NodeJS.ErrnoException).code!)) return undefined
      throw error
    }
  }

  private async isCopy(folder: string): Promise<boolean> {
    try {
      for (const name of (await this.markersIn(folder)) ?? []) {
        const [inode, birth] = name.slice(this.prefix.length).split('-')
        if (birth === undefined) continue
        const [file, ...folders] = await Promise.all([`${folder}/${name}`, folder, '.'].map((path) => this.stat(path)))
        // Without birth times, Node.js reports 0 or the time of the last change. The node's own folder has changed when it was locked.
        const hasBirth = [file!, ...folders].some(({ dev, birthtimeNs, ctimeNs }) => dev === file!.dev && birthtimeNs !== ctimeNs)
        if (`${file!.ino}` !== inode || (hasBirth && file!.birthtimeNs > 0n && birth !== '0' && `${file!.birthtimeNs}` !== birth))
          return true
      }
      return false
    } catch (err) {
      this.environment.logger.warn({ err, folder }, 'cannot tell whether a folder is a copy')
      return true
    }
  }

  /** Nothing is synced: a power failure leaves the old marker, the new one or both, and each fits its file. */
  private async mark(folder: string): Promise<void> {
    const { disk } = this.environment
    const old = await this.markersIn(folder)
    if (old === undefined) return
    const pathOf = (name: string): string => (folder === '.' ? name : `${folder}/${name}`)
    const temporary = pathOf(`${this.prefix}new`)
    await disk.remove(temporary)
    await (await disk.open(temporary, { create: true })).close()
    const { ino, birthtimeNs } = await this.stat(temporary)
    const name = `${this.prefix}${ino}-${birthtimeNs}`
    await disk.rename(temporary, pathOf(name))
    for (const each of old) if (each !== name) await disk.remove(pathOf(each))
  }

  private stat(path: string) {
    return stat(this.realPath(path), { bigint: true })
  }

  private realPath(path: string): string {
    return `${this.environment.disk.realPath('')}/${path}`
  }
}
