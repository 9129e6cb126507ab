import { mkdtemp, readdir, readFile, rm, stat, utimes, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { LevelStore } from '../../level/level-store.ts'
import { LevelStateDB } from './level-state-db.ts'

let folder: string
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-checksums-'))
})
afterEach(() => rm(folder, { recursive: true }))

const CORRUPT = { code: 'STATE_DB_CORRUPT' }
const version = { blockNumber: 3, txNumber: 1 }

async function entriesOf(db: LevelStateDB) {
  const entries = []
  for await (const entry of db.entries()) entries.push(entry)
  return entries
}

/** Replaces bytes in the table that has them, and keeps its modification time, as a failing disk would. */
async function rot(from: string, to: string): Promise<void> {
  const tables = (await readdir(folder)).filter((name) => name.endsWith('.ldb')).map((name) => join(folder, name))
  let changed = 0
  for (const table of tables) {
    const [bytes, { mtime }] = [await readFile(table), await stat(table)]
    if (!bytes.includes(from)) continue
    changed += bytes.write(to, bytes.indexOf(from))
    await writeFile(table, bytes)
    await utimes(table, mtime, mtime)
  }
  expect(changed).toBeGreaterThan(0)
}

describe('a LevelDB state with a changed byte', () => {
  beforeEach(async () => {
    const db = new LevelStateDB(folder)
    await db.open()
    await db.commit(
      [{ namespace: 'cc', key: 'account', value: Buffer.from('{"n":1357}'), metadata: undefined, version }],
      version,
    )
    await db.close()
  })

  it('fails every kind of read of the value', async () => {
    await rot('1357', '9357')
    const db = new LevelStateDB(folder, { checkTables: false })
    await db.open()
    const snapshot = db.snapshot()
    const reads = [
      () => db.get('cc', 'account'),
      () => snapshot.get('cc', 'account'),
      () => db.getMany('cc', Array(100).fill('account')),
      () => db.range('cc', '', '').next(1),
      () => db.query('cc', '{"selector":{}}').next(1),
      () => entriesOf(db),
      () => db.setIndexes('cc', [{ name: 'n', fields: ['n'] }]),
    ]
    for (const read of reads) await expect(async () => read()).rejects.toMatchObject(CORRUPT)
    await db.close()
  })

  it('does not open if a key changed, although its tables were checked a moment ago', async () => {
    const table = join(folder, (await readdir(folder)).find((name) => name.endsWith('.ldb'))!)
    await utimes(table, 1_700_000_000, 1_700_000_000)
    const db = new LevelStateDB(folder)
    await db.open()
    await db.close()
    await rot('account', 'accounu')
    await expect(db.open()).rejects.toMatchObject(CORRUPT)
  })
})

describe('a LevelDB state without checksums', () => {
  async function writeOldFormat(count: number): Promise<void> {
    const store = await LevelStore.open(folder, {
      contents: 'a world state',
      format: '1',
      cacheBytes: 0,
      writeBufferBytes: 1 << 20,
    })
    const batch = store.batch().put('p', Uint8Array.of(3, 1))
    // Block 3, transaction 1, one byte of metadata.
    for (let i = 0; i < count; i++) batch.put(`scc\0\0k${i}`, `\x03\x01\x02mvalue${i}`)
    await store.write(batch)
    await store.close()
  }

  it('gets them when it is opened, also after an interruption', async () => {
    await writeOldFormat(5000)
    const write = LevelStore.prototype.write
    let batches = 0
    const failing = vi.spyOn(LevelStore.prototype, 'write').mockImplementation(function (this: LevelStore, batch) {
      return ++batches === 3 ? Promise.reject(new Error('no space')) : write.call(this, batch)
    })
    const db = new LevelStateDB(folder)
    await expect(db.open().finally(() => failing.mockRestore())).rejects.toThrow('no space')
    await db.open()
    expect(db.savePoint()).toEqual(version)
    const entries = await entriesOf(db)
    await db.close()
    expect(entries).toHaveLength(5000)
    expect(entries.filter(({ key, value }) => Buffer.from(value).toString() !== `value${key.slice(1)}`)).toEqual([])
    expect(entries[0]).toMatchObject({ version, metadata: Uint8Array.of(0x6d) })
  })

  it('does not get them for values that are corrupt already', async () => {
    await writeOldFormat(1)
    await rot('value0', 'value9')
    await expect(new LevelStateDB(folder, { checkTables: false }).open()).rejects.toMatchObject(CORRUPT)
  })
})
