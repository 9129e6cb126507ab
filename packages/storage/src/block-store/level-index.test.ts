import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { seededRandom, silentLogger } from '@heddle/api/utilities'
import { ClassicLevel } from 'classic-level'
import { expect, it, vi } from 'vitest'
import { fileDisk } from '../disk/file-disk.ts'
import { LevelStore } from '../level/level-store.ts'
import { LevelStateDB } from '../state-db/level/level-state-db.ts'
import { BlockFileStore } from './block-file-store.ts'
import { LevelBlockIndex } from './level-index.ts'

it('closes on a full disk and rebuilds the filter that it could not store', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-index-'))
  const { write: original } = LevelStore.prototype
  const write = vi.spyOn(LevelStore.prototype, 'write')
  try {
    const index = (await LevelBlockIndex.open(folder))!
    const transactions = [{ txId: 'a', txNumber: 0, code: 0 }]
    await index.add({ number: 0, hash: Buffer.alloc(32), segment: 0, offset: 32, length: 9, transactions })
    // There is space for the block but not for the filter.
    write.mockRejectedValue(new Error('no space left on device')).mockImplementationOnce(original)
    await index.close()
    write.mockRestore()
    const again = (await LevelBlockIndex.open(folder))!
    expect(again.height).toBe(1)
    expect([...again.known(['a', 'b'])]).toEqual(['a'])
    await again.close()
  } finally {
    write.mockRestore()
    await rm(folder, { recursive: true })
  }
})

it('rejects a foreign database in the index folder and leaves it unmodified', async () => {
  const root = await mkdtemp(join(tmpdir(), 'heddle-index-'))
  const path = join(root, 'blocks-index')
  const open = () =>
    BlockFileStore.open({ disk: fileDisk(root), folder: 'blocks', random: seededRandom('index'), logger: silentLogger })
  try {
    // The index uses this key too, and would read it as 40 blocks that are missing.
    const theirs = new ClassicLevel(path)
    await theirs.put('c', '40')
    await theirs.close()
    await expect(open()).rejects.toMatchObject({
      code: 'LEDGER_INDEX_FOREIGN',
      message: expect.stringContaining('a database that Heddle did not create'),
    })
    await theirs.open()
    expect(await theirs.keys().all()).toEqual(['c'])
    await theirs.close()
    await rm(path, { recursive: true })
    const state = new LevelStateDB(path)
    await state.open()
    await state.close()
    await expect(open()).rejects.toMatchObject({ message: expect.stringContaining('holds a world state, not a block index') })
    await rm(path, { recursive: true })
    await (await open()).close()
  } finally {
    await rm(root, { recursive: true })
  }
})
