import { temporaryPath } from '@heddle/api/internal/files/path'
import type { Disk, Logger } from '@heddle/api/utilities'
import { isPacked, pack, type ReadableFile, unpacked } from './packed-file.ts'
import { segmentPath } from './segment.ts'

const COPY_BYTES = 1 << 20

export interface PackerDeps {
  readonly disk: Disk
  readonly folder: string
  readonly logger: Logger
  /** Returns the indexes of the first file that is kept, and of the one that is being appended to. */
  readonly range: () => readonly [first: number, current: number]
  /** Called when a file has been replaced. */
  readonly replaced: (index: number) => void
}

/** Compresses the sealed block files in the background, oldest first. */
export class Packer {
  private readonly deps: PackerDeps
  private readonly stopping = new AbortController()
  /** The first file that may not be packed yet. */
  private next: number | undefined
  private running = Promise.resolve()

  constructor(deps: PackerDeps) {
    this.deps = deps
  }

  /** Packs what is sealed. After a failure, such as a full disk, the next call tries again. */
  wake(): void {
    this.running = this.running
      .then(() => this.run())
      .catch((err: unknown) => {
        if (!this.stopping.signal.aborted) this.deps.logger.warn({ err }, 'failed to compress a block file; trying again later')
      })
  }

  stop(): Promise<void> {
    this.stopping.abort()
    return this.running
  }

  private async run(): Promise<void> {
    const { disk, folder, range, replaced } = this.deps
    const { signal } = this.stopping
    if (this.next === undefined) {
      let next = range()[1]
      while (next > range()[0] && !(await withFile(disk, segmentPath(folder, next - 1), isPacked))) next--
      this.next = next
    }
    for (; !signal.aborted && Math.max(this.next, range()[0]) < range()[1]; this.next++) {
      this.next = Math.max(this.next, range()[0])
      await rewriteFile(disk, folder, this.next, async (file) => ((await isPacked(file)) ? undefined : pack(file)), signal)
      replaced(this.next)
    }
  }
}

/** Makes a block file one that can be truncated and appended to. */
export function unpackFile(disk: Disk, folder: string, index: number): Promise<void> {
  async function* chunks(file: ReadableFile): AsyncGenerator<Uint8Array> {
    for (let at = 0; at < file.size; at += COPY_BYTES) yield await file.read(at, Math.min(COPY_BYTES, file.size - at))
  }
  return rewriteFile(disk, folder, index, async (file) => ((await isPacked(file)) ? chunks(await unpacked(file)) : undefined))
}

/** Atomically replaces a block file, unless `convert` returns undefined. */
async function rewriteFile(
  disk: Disk,
  folder: string,
  index: number,
  convert: (file: ReadableFile) => Promise<AsyncIterable<Uint8Array> | undefined>,
  signal?: AbortSignal,
): Promise<void> {
  const path = segmentPath(folder, index)
  // One name for all files, so that a crash leaves nothing behind for long.
  const temporary = temporaryPath(`${folder}/blocks`)
  const write = async (file: ReadableFile): Promise<boolean> => {
    const chunks = await convert(file)
    if (chunks === undefined) return false
    await disk.remove(temporary)
    const output = await disk.open(temporary, { create: true })
    try {
      for await (const chunk of chunks) {
        signal?.throwIfAborted()
        await output.append([chunk])
      }
      await output.datasync()
    } finally {
      await output.close()
    }
    return true
  }
  try {
    if (!(await withFile(disk, path, write))) return
    await disk.rename(temporary, path)
    await disk.syncFolder(folder)
  } catch (error) {
    await disk.remove(temporary).catch(() => {})
    throw error
  }
}

async function withFile<T>(disk: Disk, path: string, use: (file: ReadableFile) => Promise<T>): Promise<T> {
  const file = await disk.open(path)
  try {
    return await use(file)
  } finally {
    await file.close()
  }
}
