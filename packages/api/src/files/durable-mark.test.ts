import { memoryDisk } from '@heddle/storage/internal/disk/memory-disk'
import { describe, expect, it } from 'vitest'
import type { Disk } from '../ports/disk.ts'
import { durableMarkPath, removeMarkedFile, withDurableMark } from './durable-mark.ts'
import { readFile } from './read-file.ts'

const PATH = 'log/file'
const open = async (disk: Disk, id = 7) => withDurableMark(disk, PATH, await disk.open(PATH, { create: true }), id)

async function written(writes: number): Promise<Disk> {
  const disk = memoryDisk()
  const file = await open(disk)
  for (let i = 0; i < writes; i++) {
    await file.append([Buffer.from('ab')])
    await file.datasync()
  }
  await file.close()
  return disk
}

describe('a durable mark', () => {
  it('covers what was appended before the last sync began, and nothing later', async () => {
    const disk = memoryDisk()
    const file = await open(disk)
    await file.append([Buffer.from('abc')])
    const synced = file.datasync()
    await file.append([Buffer.from('de')])
    await synced
    expect((await open(disk)).durableSize).toBe(3)
  })

  it('does not cover the end of a reopened file before its owner has checked it', async () => {
    const disk = await written(1)
    await (await disk.open(PATH)).append([Buffer.from('torn')])
    const file = await open(disk)
    await file.datasync()
    expect((await open(disk)).durableSize).toBe(2)
    await file.truncate(4)
    await file.datasync()
    expect((await open(disk)).durableSize).toBe(4)
  })

  it('stays small', async () => {
    const disk = await written(1000)
    expect((await open(disk)).durableSize).toBe(2000)
    expect((await readFile(disk, durableMarkPath(PATH))).length).toBeLessThanOrEqual(4096)
  })

  it('falls back to the previous record if the last is torn, and can be continued', async () => {
    const disk = await written(2)
    const mark = await disk.open(durableMarkPath(PATH))
    await mark.truncate(mark.size - 1)
    const file = await open(disk)
    expect(file.durableSize).toBe(2)
    await file.append([Buffer.from('c')])
    await file.datasync()
    expect((await open(disk)).durableSize).toBe(5)
  })

  it('is ignored if it belongs to an earlier file', async () => {
    expect((await open(await written(1), 8)).durableSize).toBe(0)
  })

  it('is removed with its file', async () => {
    const disk = await written(1)
    await removeMarkedFile(disk, PATH)
    expect(await disk.list('log')).toEqual([])
  })
})
