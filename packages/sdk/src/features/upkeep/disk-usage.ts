import fs from 'node:fs'
import { lstat, opendir } from 'node:fs/promises'
import { join } from 'node:path'
import process from 'node:process'

/** The space on a file system, in bytes. */
export interface DiskSpace {
  /** What this process can still write. A quota may allow less. */
  readonly freeBytes: number
  readonly totalBytes: number
}

/** Returns the space on the file system of a path; undefined if the path does not exist, or the file system does not say. */
export function spaceAt(path: string): DiskSpace | undefined {
  try {
    const { bsize, blocks, bfree, bavail } = fs.statfsSync(path)
    // File systems reserve some blocks for root.
    return blocks === 0
      ? undefined
      : { freeBytes: bsize * (process.getuid?.() === 0 ? bfree : bavail), totalBytes: bsize * blocks }
  } catch {
    return undefined
  }
}

/** Returns the size of the files below a folder. It makes one system call at a time in the thread pool, so that it delays no commit. */
export async function folderBytes(folder: string): Promise<number> {
  let total = 0
  // The node removes files meanwhile, as when LevelDB compacts them.
  for await (const entry of await opendir(folder).catch(() => [])) {
    const path = join(folder, entry.name)
    total += entry.isDirectory() ? await folderBytes(path) : ((await lstat(path).catch(() => undefined))?.size ?? 0)
  }
  return total
}
