import { BlockStoreError } from '@heddle/api/block-store'
import { diskError } from '@heddle/api/internal/ports/disk-errors'
import { type Disk, DiskError } from '@heddle/api/utilities'
import type { LevelFailure } from '../level/level-failure.ts'
import type { BlockIndex } from './block-index.ts'
import type { LevelBlockIndex } from './level-index.ts'
import { MemoryBlockIndex } from './memory-index.ts'

/** Opens the index of the block files in a folder. One that is unusable is reported, and replaced by an empty one. */
export async function openIndex(disk: Disk, folder: string, report: (repair: string) => void = () => {}): Promise<BlockIndex> {
  const path = disk.realPath(`${folder}-index`)
  if (path === undefined) return new MemoryBlockIndex()
  // LevelDB's native code is loaded on demand.
  const { LevelBlockIndex: Level } = await import('./level-index.ts')
  let index: LevelBlockIndex | undefined
  try {
    index = await Level.open(path)
  } catch (error) {
    const { kind, message } = error as LevelFailure
    const options = { cause: error }
    if (kind === 'locked') throw new DiskError('DISK_LOCKED', `${path} is in use by another process`, { folder: path }, options)
    if (kind === 'foreign') throw new BlockStoreError('LEDGER_INDEX_FOREIGN', message, { folder: path }, options)
    const { code } = diskError(error, 'open', path)
    throw new DiskError(code, `the block index ${path} cannot be opened: ${message}`, { folder: path }, options)
  }
  if (index !== undefined) return index
  report('the block index was unusable, and is rebuilt from the blocks')
  await disk.remove(`${folder}-index`)
  const fresh = await Level.open(path)
  if (fresh === undefined)
    throw new BlockStoreError('LEDGER_WRITE_FAILED', `cannot create the block index ${path}`, { folder: path })
  return fresh
}

/** Returns the height and the last file of a closed store according to its index, or zeros if that does not bear them out. */
export async function indexedEnd(disk: Disk, folder: string): Promise<{ height: number; segment: number }> {
  const index = await openIndex(disk, folder)
  try {
    return { height: index.height, segment: index.block(index.height - 1)!.segment }
  } catch {
    return { height: 0, segment: 0 }
  } finally {
    await index.close().catch(() => {})
  }
}
