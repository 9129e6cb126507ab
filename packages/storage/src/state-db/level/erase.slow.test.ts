import { randomBytes } from 'node:crypto'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { LevelStateDB } from './level-state-db.ts'

const NAMESPACE = 'cc$$pprices'
let folder: string
let db: LevelStateDB
let block = 0

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'heddle-erase-'))
  db = new LevelStateDB(folder)
  await db.open()
})
afterEach(async () => {
  await db.close()
  rmSync(folder, { recursive: true })
})

/** Random enough that compression leaves it as it is. */
const secret = () => randomBytes(18).toString('base64url').replaceAll('-', '_')
const isStored = (text: string) => readdirSync(folder).some((name) => readFileSync(join(folder, name)).includes(text))

function write(key: string, price: string | undefined): Promise<void> {
  const version = { blockNumber: ++block, txNumber: 0 }
  const value = price === undefined ? undefined : Buffer.from(JSON.stringify({ price }))
  return db.commit([{ namespace: NAMESPACE, key, value, metadata: undefined, version }], version)
}

it('erases values that were deleted or overwritten before they reached a table', async () => {
  const [deleted, overwritten, current] = [secret(), secret(), secret()]
  await write('a', deleted)
  await write('b', overwritten)
  await write('a', undefined)
  await write('b', current)
  expect([deleted, overwritten].map(isStored)).toEqual([true, true])
  await db.erase([NAMESPACE])
  expect([deleted, overwritten, current].map(isStored)).toEqual([false, false, true])
  expect((await db.range(NAMESPACE, '', '').next(9)).map(({ key }) => key)).toEqual(['b'])
})

it('waits for the readers that can still see a value', async () => {
  const deleted = secret()
  await write('a', deleted)
  const snapshot = db.snapshot()
  await write('a', undefined)
  const erasing = db.erase([NAMESPACE])
  await write('b', secret())
  expect(String(Buffer.from((await snapshot.get(NAMESPACE, 'a'))!.value))).toContain(deleted)
  await snapshot.release()
  await erasing
  expect(isStored(deleted)).toBe(false)
})

it('erases the values of indexed fields', async () => {
  await db.setIndexes(NAMESPACE, [{ name: 'byPrice', fields: ['price'] }])
  const prices = Array.from({ length: 5 }, secret)
  for (const [i, price] of prices.entries()) await write(`k${i}`, price)
  await db.erase([NAMESPACE])
  for (const i of prices.keys()) await write(`k${i}`, undefined)
  await db.erase([NAMESPACE])
  await db.close()
  await db.open()
  expect(prices.filter(isStored)).toEqual([])
})

const tables = () => readdirSync(folder).filter((name) => name.endsWith('.ldb'))
const only = (key: string, price: string) => new Map([[NAMESPACE, [{ key, value: Buffer.from(JSON.stringify({ price })) }]]])

it('rewrites few tables for one value and its witness, wherever they are', async () => {
  const keyOf = (i: number) => `k${String(i).padStart(5, '0')}`
  for (let i = 0; i < 100; i++) {
    const version = { blockNumber: ++block, txNumber: 0 }
    const keys = Array.from({ length: 100 }, (_, k) => keyOf(100 * i + k))
    await db.commit(
      keys.map((key) => ({ namespace: NAMESPACE, key, value: randomBytes(16_000), metadata: undefined, version })),
      version,
    )
  }
  // The first key is a prefix of all others.
  const name = secret()
  const prices = new Map(['k', 'z', keyOf(5000) + name].map((key) => [key, secret()]))
  for (const [key, price] of prices) await write(key, price)
  await db.erase([NAMESPACE])
  for (const [key, price] of prices) {
    const before = tables()
    await write(key, undefined)
    await db.erase([NAMESPACE], only(key, price))
    expect(isStored(price)).toBe(false)
    expect(before.filter((name) => !tables().includes(name)).length).toBeLessThan(before.length / 3)
  }
  // The witness has the key.
  expect(tables().filter((table) => readFileSync(join(folder, table)).includes(name.slice(4)))).toEqual([])
})

it('erases the rows of listed values, and those of an index that was dropped', async () => {
  // An index entry has a text in another encoding, so the key stands for the row.
  const keys = [secret(), secret()] as const
  await db.setIndexes(NAMESPACE, [{ name: 'byPrice', fields: ['price'] }])
  for (const key of keys) await write(key, '1')
  await db.erase([NAMESPACE])
  const isInTable = (text: string) => tables().some((name) => readFileSync(join(folder, name)).includes(text.slice(4)))
  await write(keys[0], undefined)
  await db.erase([NAMESPACE], only(keys[0], '1'))
  expect(keys.map(isInTable)).toEqual([false, true])
  await db.setIndexes(NAMESPACE, [])
  await write(keys[1], undefined)
  await db.erase([NAMESPACE], only(keys[1], '1'))
  expect(keys.map(isInTable)).toEqual([false, false])
})

it('reports a damaged table that an erasure has rewritten, also after a restart', async () => {
  const key = secret()
  await write(key, 'kept')
  await db.erase([NAMESPACE])
  const table = join(folder, tables().find((name) => readFileSync(join(folder, name)).includes(key))!)
  const bytes = readFileSync(table)
  bytes[bytes.indexOf(key) + 10]! ^= 1
  writeFileSync(table, bytes, { flag: 'r+' })
  const corrupt = { code: 'STATE_DB_CORRUPT' }
  await expect(db.erase([NAMESPACE])).rejects.toMatchObject(corrupt)
  await expect(async () => db.get(NAMESPACE, 'other')).rejects.toMatchObject(corrupt)
  await db.close()
  await expect(db.open()).rejects.toMatchObject(corrupt)
})

it('rewrites no table when it closes', async () => {
  for (let i = 0; i < 3; i++) {
    const before = tables()
    await write('a', secret())
    await db.close()
    expect(tables()).toEqual(expect.arrayContaining(before))
    await db.open()
  }
})
