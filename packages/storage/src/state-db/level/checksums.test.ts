import { mkdtemp, readdir, readFile, rm, stat, utimes, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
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

  it('does not report a value as absent if its key changed, and does not open again', async () => {
    const table = join(folder, (await readdir(folder)).find((name) => name.endsWith('.ldb'))!)
    await utimes(table, 1_700_000_000, 1_700_000_000)
    const db = new LevelStateDB(folder)
    await db.open()
    await db.close()
    await rot('account', 'accounu')
    await db.open()
    expect(() => db.get('cc', 'account')).toThrow(expect.objectContaining(CORRUPT))
    await db.close()
    await expect(db.open()).rejects.toMatchObject(CORRUPT)
  })
})

it('refuses a LevelDB state of another format, and leaves it unchanged', async () => {
  const options = { contents: 'a world state', format: '1', cacheBytes: 0, writeBufferBytes: 1 << 20 }
  await (await LevelStore.open(folder, options)).close()
  const refusal = { code: 'STATE_DB_FORMAT_UNKNOWN', message: expect.stringContaining('has format 1') }
  await expect(new LevelStateDB(folder).open()).rejects.toMatchObject(refusal)
  await (await LevelStore.open(folder, options)).close()
})
