import type { StateDB } from '@heddle/api'
import type { StateIterator, StateReader, StateWrite } from '@heddle/api/state-db'
import { wrapPort } from '@heddle/api/utilities'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { MemoryStateDB } from '../memory/memory-state-db.ts'
import { openJsonQuery } from '../rich-query/open-json-query.ts'
import { MAX_UNDO_BYTES } from './undo-log.ts'
import { withSnapshots } from './with-snapshots.ts'

const EXPIRED = { code: 'STATE_SNAPSHOT_EXPIRED', duty: 'retry' }

/** Returns a store without isolation: each call of an iterator reads the current state, two entries at a time. */
function unisolated(changes: (memory: StateDB) => Partial<StateDB> = () => ({})): StateDB {
  const memory = new MemoryStateDB()
  const range = (namespace: string, start: string, end: string): StateIterator => {
    let from = start
    return {
      async next(count) {
        const iterator = memory.range(namespace, from, end)
        const page = await iterator.next(Math.min(count, 2))
        await iterator.close()
        if (page.length > 0) from = `${page.at(-1)!.key}\0`
        return page
      },
      close() {},
    }
  }
  return wrapPort<StateDB>(memory, {
    capabilities: { snapshot: false, richQuery: true, durable: false },
    range,
    query: (namespace, query, page) => openJsonQuery({ range: (start) => range(namespace, start, '') }, query, page),
    async *entries() {
      for (const namespace of ['cc', 'other']) {
        const pages = range(namespace, '', '')
        for (let page = await pages.next(1); page.length > 0; page = await pages.next(1)) yield { namespace, ...page[0]! }
      }
    },
    ...changes(memory),
  })
}

type Values = Record<string, number | Uint8Array | undefined>

/** Commits the next block. A number becomes the field `n` of a JSON value. */
async function put(db: StateDB, values: Values, namespace = 'cc'): Promise<void> {
  const version = { blockNumber: ((await db.savePoint())?.blockNumber ?? 0) + 1, txNumber: 0 }
  const writes = Object.entries(values).map(
    ([key, n]): StateWrite => ({
      namespace,
      key,
      value: typeof n === 'number' ? Buffer.from(JSON.stringify({ n })) : n,
      metadata: undefined,
      version,
    }),
  )
  await db.commit(writes, version)
}

const show = (found: Awaited<ReturnType<StateReader['get']>>, key = '') =>
  found && `${key}${Buffer.from(found.value)}@${found.version.blockNumber}`

/** Reads an iterator one entry at a time, and runs `between` after each. */
async function drain(iterator: StateIterator, between = async (): Promise<void> => {}): Promise<unknown[]> {
  const seen: unknown[] = []
  for (let page = await iterator.next(1); page.length > 0; page = await iterator.next(1)) {
    seen.push(...page.map((entry) => show(entry, entry.key)))
    await between()
  }
  await iterator.close()
  return seen
}

describe('snapshots of a store that has none', () => {
  it('read like native ones, whenever blocks are committed', async () => {
    const KEYS = [...'abcdefgh']
    const block = fc.record({
      values: fc.dictionary(fc.constantFrom(...KEYS), fc.option(fc.nat(4), { nil: undefined })),
      namespace: fc.constantFrom('cc', 'cc', 'other'),
    })
    const QUERIES = [
      { selector: { n: { $gt: 0 } } },
      { selector: {}, sort: [{ n: 'desc' }], skip: 1 },
      { selector: { n: { $lt: 4 } }, sort: ['n'], fields: ['n'] },
    ].map((each) => JSON.stringify(each))
    const readAll = async (reader: StateReader, between?: () => Promise<void>) => [
      await drain(reader.query!('cc', QUERIES[0]!), between),
      await drain(reader.range('cc', 'b', 'g'), between),
      await drain(reader.query!('cc', QUERIES[1]!, { size: 2, bookmark: '' }), between),
      (await reader.getMany('cc', KEYS)).map((each) => show(each)),
      await drain(reader.query!('cc', QUERIES[2]!), between),
      show(await reader.get('cc', 'c')),
    ]
    const blocks = fc.array(block, { minLength: 1, maxLength: 5 })
    await fc.assert(
      fc.asyncProperty(blocks, fc.infiniteStream(block), async (first, later) => {
        const [db, native] = [withSnapshots(unisolated()), new MemoryStateDB()]
        const commit = async ({ values, namespace } = later.next().value as (typeof first)[number]) => {
          for (const each of [db, native]) await put(each, values, namespace)
        }
        const pairs = []
        for (const each of first) {
          await commit(each)
          pairs.push([await db.snapshot(), native.snapshot()] as const)
        }
        for (const [snapshot, expected] of pairs) {
          expect(snapshot.height).toEqual(expected.height)
          expect(await readAll(snapshot, commit)).toEqual(await readAll(expected))
          await snapshot.release()
        }
        const [before, seen]: [unknown[], unknown[]] = [[], []]
        for await (const entry of native.entries()) before.push(show(entry, entry.key))
        for await (const entry of db.entries()) {
          seen.push(show(entry, entry.key))
          await commit()
        }
        expect(seen).toEqual(before)
      }),
      { numRuns: 40 },
    )
  })

  it('do not make a commit wait for a read in flight, which still gets the earlier value', async () => {
    const answer = Promise.withResolvers<void>()
    const db = withSnapshots(unisolated((memory) => ({ get: (...args) => answer.promise.then(() => memory.get(...args)) })))
    await put(db, { a: 1 })
    const reading = (await db.snapshot()).get('cc', 'a')
    await put(db, { a: 2 })
    answer.resolve()
    expect(show(await reading)).toBe('{"n":1}@1')
  })

  it('see nothing of a commit that is half applied, and start after it', async () => {
    const [halfway, finish] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const db = withSnapshots(
      unisolated((memory) => ({
        async commit(writes, savePoint) {
          await memory.commit(writes.slice(0, 1), savePoint)
          halfway.resolve()
          await finish.promise
          await memory.commit(writes.slice(1), { ...savePoint, txNumber: 1 })
        },
      })),
    )
    const earlier = await db.snapshot()
    const committing = put(db, { a: 1, b: 1 })
    await halfway.promise
    const later = Promise.resolve(db.snapshot()).then((snapshot) => drain(snapshot.range('cc', '', '')))
    expect(await drain(earlier.range('cc', '', ''))).toEqual([])
    finish.resolve()
    await committing
    expect(await later).toHaveLength(2)
  })

  it('cost a commit no reads once they are released, and one read for a key that changes repeatedly', async () => {
    const reads: string[] = []
    const getMany = (memory: StateDB): Partial<StateDB> => ({
      getMany(namespace, keys) {
        reads.push(...keys)
        return memory.getMany(namespace, keys)
      },
    })
    const db = withSnapshots(unisolated(getMany))
    const snapshot = await db.snapshot()
    for (const n of [1, 2, 3]) await put(db, { hot: n })
    await snapshot.release()
    await drain(db.range('cc', '', ''))
    await put(db, { other: 1 })
    expect(reads).toEqual(['hot'])
  })

  it('expire, oldest first, when the overwritten values are too large', async () => {
    const db = withSnapshots(unisolated())
    const large = new Uint8Array(MAX_UNDO_BYTES * 0.6)
    await put(db, { a: large, b: large })
    const older = await db.snapshot()
    await put(db, { a: 1 })
    const newer = await db.snapshot()
    await put(db, { b: 1 })
    await expect(async () => older.get('cc', 'a')).rejects.toMatchObject(EXPIRED)
    await expect(older.range('cc', '', '').next(1)).rejects.toMatchObject(EXPIRED)
    await expect(older.query!('cc', '{"selector":{}}').next(1)).rejects.toMatchObject(EXPIRED)
    expect((await newer.get('cc', 'b'))?.value.length).toBe(large.length)
  })

  it('expire instead of failing the commit if the overwritten values cannot be read', async () => {
    const db = withSnapshots(unisolated(() => ({ getMany: () => Promise.reject(new Error('lost')) })))
    const snapshot = await db.snapshot()
    await put(db, { a: 1 })
    await expect(async () => snapshot.get('cc', 'a')).rejects.toMatchObject(EXPIRED)
  })

  it("fail a query in the store's own language only if its namespace has changed", async () => {
    const db = withSnapshots(unisolated((memory) => ({ query: (namespace) => memory.range(namespace, '', '') })))
    await put(db, { a: 1 })
    const snapshot = await db.snapshot()
    await put(db, { a: 2 }, 'other')
    expect(await drain(snapshot.query!('cc', 'all'))).toEqual(['a{"n":1}@1'])
    await put(db, { b: 2 })
    await expect(drain(snapshot.query!('cc', 'all'))).rejects.toMatchObject(EXPIRED)
  })
})
