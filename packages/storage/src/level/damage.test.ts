import { cp, mkdtemp, readdir, readFile, rm, stat, truncate, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ClassicLevel } from 'classic-level'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { levelFailure } from './level-failure.ts'
import { LevelStore } from './level-store.ts'
import { witnessKey } from './witness.ts'

const CORRUPT = { kind: 'corrupt' }
let root: string
let folder: string
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'heddle-damage-'))
  folder = join(root, 'store')
})
afterEach(() => rm(root, { recursive: true }))

const open = (path = folder) =>
  LevelStore.open(path, { contents: 'a test', format: '1', cacheBytes: 0, writeBufferBytes: 8 << 20 })
const fileOf = async (pattern: RegExp, path = folder) => join(path, (await readdir(path)).findLast((name) => pattern.test(name))!)

/** Writes a table for each value of the key `a`. */
async function stored(...values: string[]): Promise<LevelStore> {
  const store = await open()
  for (const value of values) {
    await store.write(store.batch().put('a', value))
    await store.flush()
  }
  return store
}

async function raw(use: (db: ClassicLevel) => Promise<unknown>): Promise<void> {
  await using db = new ClassicLevel(folder)
  await use(db)
}

describe('damage that has valid checksums', () => {
  const reads: ((store: LevelStore) => unknown)[] = [
    (store) => store.get('a'),
    (store) => store.getMany(['a'], {}),
    (store) => store.scan({ gte: 'a', lt: 'b' }).keys(),
    (store) => store.scan({ gte: Buffer.from('a'), lt: Buffer.from('b'), reverse: true }).keys(1),
  ]

  it.each<[string, (db: ClassicLevel) => Promise<unknown>]>([
    ['a lost entry', (db) => db.del('a')],
    ['an older value', (db) => db.put('a', 'old')],
    ['a deleted entry that is back', (db) => db.del(witnessKey('a'), { keyEncoding: 'buffer' })],
  ])('fails every kind of read: %s', async (_, damage) => {
    await (await stored('old', 'new')).close()
    await raw(damage)
    for (const read of reads) {
      const store = await open()
      await expect(async () => read(store)).rejects.toMatchObject(CORRUPT)
      await store.close()
      await expect(open()).rejects.toMatchObject(CORRUPT)
      await rm(join(folder, 'DAMAGED'))
    }
  })
})

it('does not take a write between two reads for damage', async () => {
  const store = await stored('0')
  for (let i = 1; i < 300; i++) {
    const written = store.write(store.batch().put('a', `${i}`))
    await undefined
    for (let reads = 0; reads < 30; reads++) expect([`${i - 1}`, `${i}`]).toContain(store.getText('a'))
    await written
  }
  await store.close()
})

it('fails when the index of a table hides entries together with their witnesses', async () => {
  const store = await stored('old', 'new')
  const table = await fileOf(/\.ldb$/)
  const bytes = await readFile(table)
  // The index ends with its number of blocks, before its own trailer and the table's footer.
  await writeFile(table, bytes.fill(0, bytes.length - 57, bytes.length - 53), { flag: 'r+' })
  await vi.waitFor(() => expect(() => store.get('a')).toThrow(expect.objectContaining(CORRUPT)))
  await store.close()
})

describe('a store does not open', () => {
  const halve = async (path: string) => truncate(path, (await stat(path)).size >> 1)

  it.each(
    [/\.ldb$/, /^MANIFEST/, /^CURRENT$/].flatMap((file) => [[file, 'deleted', rm] as const, [file, 'truncated', halve] as const]),
  )('if %s is %s', async (file, _, damage) => {
    await (await stored('old', 'new')).close()
    await damage(await fileOf(file))
    for (let time = 0; time < 2; time++) await expect(open()).rejects.toMatchObject(CORRUPT)
  })

  it('if its log has a hole, however many batches follow', async () => {
    const store = await stored('old')
    for (let i = 0; i < 5000; i++) await store.write(store.batch().put(`k${i}`, '1'))
    const killed = join(root, 'killed')
    await cp(folder, killed, { recursive: true })
    await store.close()
    const log = await fileOf(/\.log$/, killed)
    await writeFile(log, (await readFile(log)).fill(7, 6000, 6004))
    await expect(open(killed)).rejects.toMatchObject(CORRUPT)
  })
})

it('reports a table that was deleted while the store is open', async () => {
  const store = await stored('old')
  await rm(await fileOf(/\.ldb$/))
  await expect(
    store
      .verify((error) => error)
      [Symbol.asyncIterator]()
      .next(),
  ).rejects.toMatchObject(CORRUPT)
  await store.close()
})

it.each([
  ['corrupt', { code: 'EIO', message: 'EIO: i/o error, read' }],
  ['corrupt', { code: 'LEVEL_IO_ERROR', message: 'IO error: state/MANIFEST-000002: Input/output error' }],
  ['corrupt', { code: 'LEVEL_IO_ERROR', message: 'IO error: state/000005.ldb: Invalid argument' }],
  ['failed', { code: 'LEVEL_IO_ERROR', message: 'IO error: corruption/000005.log: No space left on device' }],
  ['failed', { code: 'LEVEL_IO_ERROR', message: 'IO error: state/000005.ldb: Too many open files' }],
  ['failed', { code: 'LEVEL_IO_ERROR', message: 'IO error: state/000005.ldb: Cannot allocate memory' }],
  ['failed', { code: 'EACCES', message: "EACCES: permission denied, open 'state/000005.ldb'" }],
])('classifies as %s: %o', (kind, error) => {
  expect(levelFailure(error).kind).toBe(kind)
})

describe('a store without witnesses', () => {
  const keys = Array.from({ length: 9000 }, (_, i) => `k${1000 + i}`)

  beforeEach(async () => {
    const own = { '\0f': '1', '\0c': '1', '\0m1': '1' }
    // Release 0.4 wrote empty values.
    const entries = [...Object.entries(own), ...keys.map((key, i) => [key, i % 2 === 0 ? key : ''] as const)]
    await raw(async (db) => {
      await db.batch(entries.map(([key, value]) => ({ type: 'put', key, value })))
      await db.compactRange('\0', '\0')
    })
  })

  it('gets them, also after an interruption, and has a format that older releases refuse from then on', async () => {
    const { write } = LevelStore.prototype
    const spy = vi.spyOn(LevelStore.prototype, 'write').mockRejectedValue(new Error('killed'))
    spy.mockImplementationOnce(write).mockImplementationOnce(write)
    await expect(open().finally(() => spy.mockRestore())).rejects.toThrow('killed')
    await raw(async (db) => expect(await db.get('\0f')).not.toBe('1'))
    const store = await open()
    expect(await store.scan({ gte: 'k', lt: 'l' }).keys()).toEqual(keys.toSorted())
    await store.close()
  })

  it('does not get them if it is damaged', async () => {
    const table = await fileOf(/\.ldb$/)
    await writeFile(table, (await readFile(table)).fill(7, 9000, 9004))
    const options = { contents: 'a test', format: '1', cacheBytes: 0, writeBufferBytes: 0, checkTables: false }
    await expect(LevelStore.open(folder, options)).rejects.toMatchObject(CORRUPT)
  })
})
