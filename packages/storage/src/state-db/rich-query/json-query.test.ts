import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { StateDB } from '@heddle/api'
import type { StateQueryIterator } from '@heddle/api/state-db'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { LevelStateDB } from '../level/level-state-db.ts'
import { MemoryStateDB } from '../memory/memory-state-db.ts'

const marbles = {
  m1: { color: 'blue', size: 3, owner: { name: 'Tom' } },
  m2: { color: 'red', size: 5, owner: { name: 'Jerry' } },
  m3: { color: 'blue', size: 1 },
  m4: { color: 'blue', size: 3, owner: { name: 'Ann' } },
}

async function keys(query: StateQueryIterator): Promise<string[]> {
  const found = await query.next(1000)
  await query.close()
  return found.map(({ key }) => key)
}

describe.each(['memory', 'level'])('rich queries on %s state', (kind) => {
  let folder: string
  let db: StateDB

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'heddle-query-'))
    db = kind === 'memory' ? new MemoryStateDB() : new LevelStateDB(folder)
    await db.open()
    await put(1, { ...Object.fromEntries(Object.entries(marbles).map(([key, value]) => [key, JSON.stringify(value)])) })
  })

  afterEach(async () => {
    await db.close()
    await rm(folder, { recursive: true, force: true })
  })

  async function put(blockNumber: number, values: Record<string, string>, namespace = 'cc'): Promise<void> {
    const version = { blockNumber, txNumber: 0 }
    const writes = Object.entries(values).map(([key, value]) => ({
      namespace,
      key,
      value: Buffer.from(value),
      metadata: undefined,
      version,
    }))
    await db.commit(writes, version)
  }

  const query = (text: unknown, bookmark = '', size = 1000): StateQueryIterator =>
    db.query!('cc', JSON.stringify(text), { size, bookmark })

  it('treat extremely nested values as non-documents without failing', async () => {
    const nested = (depth: number): string => `{"size":${'['.repeat(depth - 1)}${']'.repeat(depth - 1)}}`
    await put(2, { d1: nested(500), d2: nested(500), x1: nested(501), x2: nested(20_000), x3: nested(20_000) })
    const query = JSON.stringify({ selector: { size: { $gt: 4 } }, sort: ['size'], fields: ['size'] })
    expect(await keys(await db.query!('cc', query))).toEqual(['m2', 'd1', 'd2'])
  })

  it('return documents in key order, with value and version', async () => {
    const found = query({ selector: { color: 'blue', 'owner.name': { $gte: 'B' } } })
    const [entry, ...others] = await found.next(10)
    expect(others).toEqual([])
    expect(JSON.parse(Buffer.from(entry!.value).toString())).toEqual(marbles.m1)
    expect({ ...entry!.version }).toEqual({ blockNumber: 1, txNumber: 0 })
    await found.close()
    expect(await keys(query({ selector: {} }))).toEqual(['m1', 'm2', 'm3', 'm4'])
    expect(await keys(query({ selector: { _id: { $gt: 'm2' } }, skip: 1 }))).toEqual(['m4'])
  })

  it('see one snapshot of one namespace', async () => {
    const snapshot = await db.snapshot()
    await put(2, { m9: '{"color":"blue"}' })
    await put(3, { m8: '{"color":"blue"}' }, 'other')
    const text = '{"selector":{"color":"blue"}}'
    expect(await keys(snapshot.query!('cc', text))).toEqual(['m1', 'm3', 'm4'])
    await snapshot.release()
    expect(await keys(db.query!('cc', text))).toEqual(['m1', 'm3', 'm4', 'm9'])
  })

  it('sort the documents that have the field, in both directions', async () => {
    await put(2, { m5: '{"color":"green"}' })
    expect(await keys(query({ selector: {}, sort: ['size'] }))).toEqual(['m3', 'm1', 'm4', 'm2'])
    expect(await keys(query({ selector: {}, sort: [{ size: 'desc' }, { 'owner.name': 'desc' }] }))).toEqual(['m2', 'm1', 'm4'])
  })

  it.each([[undefined], [['size']], [[{ color: 'desc' }, { size: 'desc' }]]])(
    'return the same results with pagination, sorted by %j',
    async (sort) => {
      const all = { selector: { size: { $gt: 0 } }, ...(sort && { sort }) }
      const whole = await keys(query(all))
      for (const size of [1, 2, 3, 4, 5]) {
        const paged: string[] = []
        let bookmark = ''
        let pages = 0
        for (let previous: string | undefined; bookmark !== previous; pages++) {
          const page = query(all, bookmark, size)
          paged.push(...(await page.next(size)).map(({ key }) => key))
          previous = bookmark
          bookmark = await page.bookmark!()
          await page.close()
        }
        expect(paged).toEqual(whole)
        // The last page is empty and repeats the bookmark.
        expect(pages).toBe(Math.ceil(whole.length / size) + 1)
      }
    },
  )

  it('return only the requested fields', async () => {
    const found = query({ selector: { size: 3 }, fields: ['owner.name', '_id', 'weight'] })
    expect((await found.next(5)).map(({ value }) => Buffer.from(value).toString())).toEqual([
      '{"owner":{"name":"Tom"}}',
      '{"owner":{"name":"Ann"}}',
    ])
    await found.close()
  })

  it('treat a value that is not a JSON object as a document without fields', async () => {
    await put(2, { b1: 'blue', b2: '[1]', b3: '{"color"', b4: '\u0000{}', b5: '', b6: ' \n{"color":"blue"}' })
    expect(await keys(query({ selector: { color: { $exists: false } } }))).toEqual(['b1', 'b2', 'b3', 'b4', 'b5'])
    expect(await keys(query({ selector: { color: 'blue' } }))).toEqual(['b6', 'm1', 'm3', 'm4'])
  })

  it('scan more than one batch of values', async () => {
    await put(2, Object.fromEntries(Array.from({ length: 1500 }, (_, i) => [`n${1000 + i}`, `{"n":${i}}`])))
    expect(await keys(query({ selector: { n: { $mod: [500, 499] } } }))).toEqual(['n1499', 'n1999', 'n2499'])
  })

  // A pairwise comparison would take many minutes and exceed the test timeout.
  it('match a long $in list against long arrays without comparing all pairs', async () => {
    const odd = Array.from({ length: 80_000 }, (_, i) => 2 * i + 1)
    await put(2, { odd: JSON.stringify({ color: odd }) })
    expect(await keys(query({ selector: { color: { $in: odd.map((each) => each + 1) } } }))).toEqual([])
    expect(await keys(query({ selector: { color: { $in: odd } } }))).toEqual(['odd'])
  })

  it('yield to the event loop, however expensive each value is', async () => {
    const selector = { $or: Array.from({ length: 2_000 }, (_, i) => ({ [`field${i}`]: { $eq: i } })) }
    await put(2, Object.fromEntries(Array.from({ length: 250 }, (_, i) => [`n${i}`, '{}'])))
    let turns = 0
    let searching = true
    const turn = (): void => {
      turns++
      if (searching) setImmediate(turn)
    }
    setImmediate(turn)
    await keys(query({ selector }))
    searching = false
    expect(turns).toBeGreaterThan(1)
  })

  it('stop when they are closed during a scan', async () => {
    await put(2, Object.fromEntries(Array.from({ length: 1500 }, (_, i) => [`n${i}`, '{}'])))
    const snapshot = await db.snapshot()
    const searching = snapshot.query!('cc', '{"selector":{"color":"green"}}')
    const found = searching.next(1)
    await searching.close()
    await snapshot.release()
    expect(await found).toEqual([])
    expect(await searching.next(1)).toEqual([])
  })

  it.each([
    ['{', /not JSON/],
    ['[]', /must be an object/],
    ['{"sort":[]}', /no selector/],
    ['{"selector":{},"order":1}', /unknown query option "order"/],
    ['{"selector":{},"skip":-1}', /skip/],
    ['{"selector":{},"sort":"size"}', /sort must be an array/],
    ['{"selector":{},"sort":[{"a":"up"}]}', /sort takes names/],
    ['{"selector":{},"sort":[{"a":"asc"},{"b":"desc"}]}', /same direction/],
    ['{"selector":{},"fields":"a"}', /fields must be/],
  ])('reject %s', async (text, message) => {
    const refused = db.query!('cc', text)
    await expect(refused.next(1)).rejects.toMatchObject({ code: 'QUERY_MALFORMED', message: expect.stringMatching(message) })
    await refused.close()
  })

  it('reject a bookmark from another query', async () => {
    for (const bookmark of ['m1', '!', Buffer.from('["m1",2]').toString('base64url')])
      await expect(query({ selector: {} }, bookmark).next(1)).rejects.toMatchObject({ code: 'QUERY_BAD_BOOKMARK' })
  })
})
