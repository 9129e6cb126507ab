import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'vitest'
import { seededRandom } from '../../api/src/environment/random.ts'
import { silentLogger } from '../../api/src/environment/silent-logger.ts'
import type { Disk } from '../../api/src/ports/disk.ts'
import { BlockFileStore, type BlockFilesOptions } from '../../storage/src/block-store/block-file-store.ts'
import { fileDisk } from '../../storage/src/disk/file-disk.ts'
import { memoryDisk } from '../../storage/src/disk/memory-disk.ts'
import { type BlockStoreSubject, blockStoreConformance } from '../src/block-store-conformance/suite.ts'

async function subject(disk: Disk, options: BlockFilesOptions, clean: () => Promise<void>): Promise<BlockStoreSubject> {
  const location = { disk, folder: 'ledgers/c/blocks', random: seededRandom('blocks'), logger: silentLogger }
  let store = await BlockFileStore.open(location, options)
  return {
    store,
    reopen: async () => {
      await store.close()
      store = await BlockFileStore.open(location, options)
      return store
    },
    dispose: async () => {
      await store.close()
      await clean()
    },
  }
}

async function onFiles(options: BlockFilesOptions): Promise<BlockStoreSubject> {
  const root = await mkdtemp(join(tmpdir(), 'heddle-blocks-'))
  return subject(fileDisk(root), options, () => rm(root, { recursive: true }))
}

const api = { describe, it }
blockStoreConformance(api, { name: 'block files on a disk', create: () => onFiles({}) })
blockStoreConformance(api, {
  name: 'many small block files, no cache',
  create: () => onFiles({ segmentBytes: 4096, cacheBytes: 0 }),
})
blockStoreConformance(api, { name: 'block files in memory', create: () => subject(memoryDisk(), {}, async () => {}) })
