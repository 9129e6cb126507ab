import { temporaryPath } from '@heddle/api/internal/files/path'
import type { Disk, Logger, Mutex } from '@heddle/api/utilities'
import { isPacked, pack, type ReadableFile, unpacked } from './packed-file.ts'
import { segmentPath } from './segment.ts'

const COPY_BYTES = 1 << 20

export interface PackerDeps {
  readonly disk: Disk
  readonly folder: string
  readonly logger: Logger
  /** Returns the indexes of the first file that is kept, and of the one that is being appended to. */
  readonly range: () => readonly [first: number, current: number]
  /** Held while a file is rewritten. */
  readonly mutex: Mutex
  /** Called when a file has been replaced. */
  readonly replaced: (index: number) => void
}

/** Compresses the sealed block files in the background, oldest first. */
export class Packer {
  private readonly deps: PackerDeps
  private readonly stopping = new AbortController()
  /** The first file that may not be packed yet. */
  private next: number | undefined

  constructor(deps: PackerDeps) {
    this.deps = deps
  }

  /** Packs what is sealed. After a failure, such as a full disk, the next call tries again. */
  wake(): void {
    this.deps.mutex
      .run(() => this.run())
      .catch((err: unknown) => {
        if (!this.stopping.signal.aborted) this.deps.logger.warn({ err }, 'failed to compress a block file; trying again later')
      })
  }

  stop(): void {
    this.stopping.abort()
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
      const index = this.next
      await withFile(disk, segmentPath(folder, index), async (file) => {
        if (!(await isPacked(file))) await replaceFile(disk, folder, index, file, true, undefined, signal)
      })
      replaced(this.next)
    }
  }
}

/** Makes a block file one that can be truncated and appended to. */
export function unpackFile(disk: Disk, folder: string, index: number): Promise<void> {
  return withFile(disk, segmentPath(folder, index), async (file) => {
    if (await isPacked(file)) await replaceFile(disk, folder, index, await unpacked(file), false)
  })
}

/**
 * Atomically replaces a block file.
 *
 * @param commit gets the function that puts the complete file in place
 */
export async function replaceFile(
  disk: Disk,
  folder: string,
  index: number,
  content: ReadableFile,
  compress: boolean,
  commit = (rename: () => Promise<void>) => rename(),
  signal?: AbortSignal,
): Promise<void> {
  async function* plain(): AsyncGenerator<readonly Uint8Array[]> {
    for (let at = 0; at < content.size; at += COPY_BYTES) yield [await content.read(at, Math.min(COPY_BYTES, content.size - at))]
  }
  // One name for all files, so that a crash leaves nothing behind for long.
  const temporary = temporaryPath(`${folder}/blocks`)
  try {
    await disk.remove(temporary)
    const output = await disk.open(temporary, { create: true })
    try {
      for await (const chunks of compress ? pack(content) : plain()) {
        signal?.throwIfAborted()
        await output.append(chunks)
      }
      await output.datasync()
    } finally {
      await output.close()
    }
    await commit(async () => {
      await disk.rename(temporary, segmentPath(folder, index))
      await disk.syncFolder(folder)
    })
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
