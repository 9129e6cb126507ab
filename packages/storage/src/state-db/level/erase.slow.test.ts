import { randomBytes } from 'node:crypto'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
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
