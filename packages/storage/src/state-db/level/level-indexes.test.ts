import { cp, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ClassicLevel } from 'classic-level'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { witnessKey } from '../../level/witness.ts'
import { LevelStateDB } from './level-state-db.ts'

const BY_SERIAL = { name: 'bySerial', fields: ['serial'] }
const BY_COLOR = { name: 'byColor', fields: ['color', 'serial'] }
const COLORS = ['blue', 'Blue', 'red']
const COUNT = 3000

describe('indexes of a LevelDB state', () => {
  let folder: string
  let db: LevelStateDB
  const keyOf = (serial: number): string => `k${String(serial).padStart(4, '0')}`

  async function commit(values: readonly (readonly [string, object | undefined])[]): Promise<void> {
    const version = { blockNumber: (db.savePoint()?.blockNumber ?? 0) + 1, txNumber: 0 }
    const writes = values.map(([key, value]) => ({
      namespace: 'cc',
      key,
      value: value && Buffer.from(JSON.stringify(value)),
      metadata: undefined,
      version,
    }))
    await db.commit(writes, version)
  }

  async function page(query: object, size = 10, bookmark = '', reader: Pick<LevelStateDB, 'query'> = db) {
    const results = reader.query('cc', JSON.stringify(query), { size, bookmark })
    const keys = (await results.next(size)).map(({ key }) => key)
    const found = { keys, bookmark: await results.bookmark!(), ...(await results.statistics!()) }
    await results.close()
    return found
  }

  /** Gives the raw database to a function while the state is closed. */
  async function raw<T>(use: (level: ClassicLevel<Buffer, Buffer>) => Promise<T>): Promise<T> {
    await db.close()
    const level = new ClassicLevel<Buffer, Buffer>(join(folder, 'state'), { keyEncoding: 'buffer', valueEncoding: 'buffer' })
    const result = await use(level).finally(() => level.close())
    await db.open()
    return result
  }
  const ROWS = { gte: Buffer.from('i'), lt: Buffer.from('j') }

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'heddle-indexes-'))
    db = new LevelStateDB(join(folder, 'state'))
    await db.open()
    await commit(Array.from({ length: COUNT }, (_, serial) => [keyOf(serial), { serial, color: COLORS[serial % 3] }]))
  })

  afterEach(async () => {
    await db.close()
    await rm(folder, { recursive: true })
  })

  it.each([true, false])('forget an intricate value, and parse it only without its notes (kept: %s)', async (hasNotes) => {
    const intricate = (serial?: number) => ({ serial, rest: Array(200).fill({}) })
    const rows = () => raw((level) => level.keys(ROWS).all())
    await commit([['built', intricate(-1)]])
    await db.setIndexes('cc', [BY_SERIAL, BY_COLOR])
    for (const serial of [-2, -3])
      await commit([
        ['changed', intricate(serial)],
        ['unlisted', intricate()],
      ])
    expect((await page({ selector: { serial: { $lt: 0 } } })).keys.toSorted()).toEqual(['built', 'changed'])
    const notes = (await rows()).filter((key) => /[0-9a-f]{16}\xff/.test(key.toString('latin1')))
    expect(notes).toHaveLength(6)
    if (!hasNotes) await raw((level) => level.batch([...notes, ...notes.map(witnessKey)].map((key) => ({ type: 'del', key }))))
    using parse = vi.spyOn(JSON, 'parse')
    await commit(['built', 'changed', 'unlisted'].map((key) => [key, undefined]))
    expect(parse.mock.calls.filter(([text]) => text.includes('"rest"'))).toHaveLength(hasNotes ? 0 : 3)
    expect(await rows()).toHaveLength(2 * COUNT)
    await commit([['dropped', intricate(1)]])
    await db.setIndexes('cc', [])
    expect(await rows()).toEqual([])
  })

  it('let every page examine about as many values as it returns', async () => {
    await db.setIndexes('cc', [BY_SERIAL, BY_COLOR])
    for (const [query, index, first, second] of [
      [{ selector: { serial: { $gte: 0 } }, sort: [{ serial: 'desc' }] }, 'bySerial', 2999, 2989],
      [{ selector: { color: 'Blue' }, sort: ['color', 'serial'] }, 'byColor', 1, 31],
      [{ selector: { color: 'red', serial: { $lt: 1500 } }, sort: [{ serial: 'desc' }] }, 'byColor', 1499, 1469],
      [{ selector: { serial: { $gt: 2000, $lt: 2100 } } }, 'bySerial', 2001, 2011],
      [{ selector: { serial: { $gte: 0 } } }, 'bySerial', 0, 10],
    ] as const) {
      const one = await page(query)
      const two = await page(query, 10, one.bookmark)
      expect([one.keys[0], two.keys[0], one.index]).toEqual([keyOf(first), keyOf(second), index])
      expect([one.examined, two.examined]).toEqual([10, 10])
    }
    expect(await page({ selector: { serial: 7 } })).toMatchObject({ keys: ['k0007'], examined: 1 })
    expect(await page({ selector: { serial: { $ne: 7 } }, use_index: 'bySerial' })).toMatchObject({ index: 'bySerial' })
    expect(await page({ selector: { weight: 7 } })).toMatchObject({ index: undefined, examined: COUNT })
  })

  it('are built while commits go on, and reflect them', async () => {
    const before = db.snapshot()
    let isBuilt = false
    const building = db.setIndexes('cc', [BY_SERIAL]).then(() => (isBuilt = true))
    let commits = 0
    // One key is behind the build and one ahead of it.
    for (; !isBuilt; commits++) {
      await commit([
        [keyOf(commits), { serial: -1 }],
        [keyOf(COUNT - 1 - commits), undefined],
      ])
    }
    await building
    expect(commits).toBeGreaterThan(2)
    expect(await page({ selector: { serial: -1 } }, COUNT)).toMatchObject({ index: 'bySerial', examined: commits })
    expect(await page({ selector: { serial: 0 } }, 1, '', before as never)).toMatchObject({ index: undefined, keys: ['k0000'] })
    await before.release()
    expect(await raw((level) => level.keys(ROWS).all())).toHaveLength(COUNT - commits)
  })

  it('are not used half built, and are completed after a crash', async () => {
    const building = db.setIndexes('cc', [BY_SERIAL])
    building.catch(() => {})
    for (let i = 0; i < 4; i++) await commit([['other', { i }]])
    await db.close()
    await expect(building).rejects.toMatchObject({ code: 'STATE_DB_CLOSED' })
    // Without the record of a clean close, this is what a killed process leaves.
    await cp(join(folder, 'state'), join(folder, 'killed'), { recursive: true, filter: (path) => !path.endsWith('SETTLED') })
    await db.open()
    const rows = (await raw((level) => level.keys(ROWS).all())).length
    expect(rows > 0 && rows < COUNT).toBe(true)
    await db.close()
    db = new LevelStateDB(join(folder, 'killed'))
    await db.open()
    await commit([['k0000', { serial: 5000 }]])
    const newest = { selector: {}, sort: [{ serial: 'desc' }] }
    expect(await page(newest, 2)).toMatchObject({ keys: ['k0000', 'k2999'], index: undefined })
    await db.setIndexes('cc', [BY_SERIAL])
    expect(await page(newest, 2)).toMatchObject({ keys: ['k0000', 'k2999'], index: 'bySerial' })
    expect(await page(newest, 2 * COUNT)).toMatchObject({ examined: COUNT })
  })

  it('leave no rows when they are removed', async () => {
    await db.setIndexes('cc', [BY_SERIAL, BY_COLOR])
    await db.setIndexes('cc', [BY_COLOR])
    expect(await page({ selector: { serial: 7 } })).toMatchObject({ keys: ['k0007'], index: undefined })
    expect(await raw((level) => level.keys(ROWS).all())).toHaveLength(COUNT)
  })

  it('report a corrupt row instead of omitting its result', async () => {
    await db.setIndexes('cc', [BY_SERIAL])
    await raw(async (level) => {
      const [[row, value]] = (await level.iterator({ ...ROWS, limit: 1 }).all()) as [[Buffer, Buffer]]
      await level.del(row)
      await level.put(Buffer.concat([row.subarray(0, -1), Buffer.from('x')]), value)
    })
    await expect(page({ selector: { serial: 0 } })).rejects.toMatchObject({ code: 'STATE_DB_CORRUPT' })
  })
})
