// Whether queries run in the server and use its indexes. The differential test covers their results.
import assert from 'node:assert/strict'
import type { StateDB } from '@heddle/api/state-db'
import pg from 'pg'
import { drain } from '../../../packages/testkit/src/state-db-conformance/subject.ts'
import type { StoreTest } from './store-suite.ts'
import { CouchStore, type PostgresStore, peerContext, put, withStore } from './stores.ts'

const RECORDS = 1000
const INDEXES = [
  { name: 'byOwner', fields: ['owner'] },
  { name: 'byKindAndSize', fields: ['kind', 'size'] },
]
const keyOf = (i: number): string => `k${String(i).padStart(4, '0')}`
const records = Array.from(
  { length: RECORDS },
  (_, i) => [keyOf(i), { owner: `o${i % 250}`, kind: 'car', size: i, plain: i }] as const,
)
const OWNED = [7, 257, 507, 757].map(keyOf)
const NEWEST = { selector: { kind: 'car' }, sort: [{ kind: 'desc' }, { size: 'desc' }] }

async function run(db: StateDB, namespace: string, query: object, size = 2 * RECORDS, bookmark = '') {
  const results = db.query!(namespace, JSON.stringify(query), { size, bookmark })
  const keys = (await results.next(size)).map(({ key }) => key)
  const outcome = { keys, bookmark: await results.bookmark!(), ...(await results.statistics!()) }
  await results.close()
  return outcome
}

export function queryTests(test: StoreTest): void {
  test('the last document of a page is found again if it has moved behind the bookmark', (store) =>
    withStore(store.open(), async (db) => {
      await db.setIndexes!('cc', [{ name: 'bySize', fields: ['size'] }])
      await put(db, [
        ['a', { size: 1 }],
        ['b', { size: 2 }],
        ['c', { size: 4 }],
      ])
      const query = { selector: { size: { $gt: 0 } }, sort: ['size'] }
      const { bookmark } = await run(db, 'cc', query, 1)
      assert.deepEqual((await run(db, 'cc', query, 5, bookmark)).keys, ['b', 'c'])
      await put(db, [['a', { size: 3 }]])
      assert.deepEqual((await run(db, 'cc', query, 5, bookmark)).keys, ['b', 'a', 'c'])
    }))

  test("queries on a collection use the server's indexes, which follow commits and survive a restart", async (store) => {
    const namespace = 'cc$$pprices'
    const [options, context] = [store.options(), peerContext()]
    const name = `${options.prefix}_peer0_org1_main`
    await withStore(store.open(options, context), async (db) => {
      await put(db, records.slice(0, -100), namespace)
      await put(db, [['other', records[7]![1]]])
      await Promise.all([
        db.setIndexes!(namespace, INDEXES),
        put(db, [...records.slice(-100), ['gone', { owner: 'o7' }]], namespace),
      ])
    })
    await withStore(store.open(options, context), async (db) => {
      await put(db, [['gone', undefined]], namespace)
      await db.setIndexes!(namespace, INDEXES)
      const queries = async (): Promise<void> => {
        const owned = await run(db, namespace, { selector: { owner: 'o7' } })
        assert.deepEqual([owned.keys, owned.index, owned.examined], [OWNED, 'byOwner', 4])
        const first = await run(db, namespace, NEWEST, 3)
        const second = await run(db, namespace, NEWEST, 3, first.bookmark)
        assert.deepEqual([...first.keys, ...second.keys], [999, 998, 997, 996, 995, 994].map(keyOf))
        assert.deepEqual([second.index, second.examined], ['byKindAndSize', 3])
      }
      if (store instanceof CouchStore) {
        await queries()
      } else {
        const plans = await plansOf(store, queries)
        assert.match(plans, /Index Scan Backward using index_entries_in_order/)
        assert.doesNotMatch(plans, /Seq Scan on (?!ledger)| {2}Sort {2}|rows=\d{3}|Removed by Filter: \d{2}/)
      }
      await db.setIndexes!(namespace, [])
      const owned = await run(db, namespace, { selector: { owner: 'o7' } })
      assert.deepEqual([owned.keys, owned.index], [OWNED, undefined])
      const left =
        store instanceof CouchStore
          ? (await store.request<{ rows: [] }>('GET', `${name}/_design_docs`)).rows
          : await store.query(`SELECT 1 FROM ${name}.index_entries WHERE index_id <> 0`)
      assert.equal(left.length, 0)
    })
  })

  test('without an index, the server filters the values', (store, { skip }) =>
    withStore(store.open(), async (db) => {
      skip(
        store instanceof CouchStore,
        'the peer filters, because `_find` neither orders text as the peer does nor returns the save point',
      )
      await put(db, records.slice(0, 400))
      const few = await run(db, 'cc', { selector: { owner: 'o7', plain: { $gt: 100 } } })
      assert.deepEqual([few.keys, few.examined], [[keyOf(257)], 1])
      assert.equal((await drain(db.query!('cc', '{"selector":{"plain":{"$gte":100}}}'))).length, 300)
    }))

  test("text has the peer's order, whichever ICU the server has", (store) =>
    withStore(store.open(), async (db) => {
      // ICU 76 changed the order of these characters.
      const names = ['金山软件', '鑫达物流', '钢铁集团', '银河证券', '紫金矿业', '红星商贸', '绿地控股', 'Émile', 'zoe']
      await put(
        db,
        names.map((name) => [name, { name }]),
      )
      names.sort(new Intl.Collator('en').compare)
      for (const indexes of [[], [{ name: 'byName', fields: ['name'] }]]) {
        await db.setIndexes!('cc', indexes)
        for (const direction of ['asc', 'desc']) {
          const found: string[] = []
          for (let bookmark = '', i = 0; i <= names.length; i++) {
            const page = await run(db, 'cc', { selector: { name: { $gt: null } }, sort: [{ name: direction }] }, 1, bookmark)
            found.push(...page.keys)
            bookmark = page.bookmark
          }
          assert.deepEqual(found, direction === 'asc' ? names : names.toReversed())
        }
        for (const [i, name] of names.entries())
          assert.deepEqual((await run(db, 'cc', { selector: { name: { $gt: name } } })).keys.sort(), names.slice(i + 1).sort())
      }
    }))

  test('queries find values that the server cannot parse or finds too large', (store) =>
    withStore(store.open(), async (db) => {
      const large = { owner: 'a', text: 'x'.repeat(1_100_000) }
      await put(
        db,
        Object.entries({
          large,
          nul: { owner: 'a', text: '\0\ud800' },
          number: '{"owner":"a","n":1e999}',
          other: { owner: 'b' },
        }),
      )
      for (const indexes of [[], INDEXES]) {
        await db.setIndexes!('cc', indexes)
        assert.deepEqual((await run(db, 'cc', { selector: { owner: 'a' } })).keys, ['large', 'nul', 'number'])
      }
      await put(db, [['large', { owner: 'a' }]])
      await db.erase!(['cc'])
      assert.deepEqual((await run(db, 'cc', { selector: { owner: 'a' } })).keys, ['large', 'nul', 'number'])
    }))

  test('keys, namespaces, selectors and index definitions cannot inject SQL or reach another namespace', (store) =>
    withStore(store.open(), async (db) => {
      await put(db, [['secret', { a: 1 }]], 'other')
      for (const evil of ["'); DROP TABLE state; --", "' OR 1=1 --", '"} $1 %s {NULL,', 'x\0y', '/../_all_docs?']) {
        await put(
          db,
          [
            [evil, { [evil]: evil }],
            ['innocent', { [evil]: 'no' }],
          ],
          evil,
        )
        for (const indexes of [[], [{ name: evil, fields: [evil.replaceAll('.', '\\.')] }]]) {
          await db.setIndexes!(evil, indexes)
          const field = evil.replaceAll('.', '\\.')
          assert.deepEqual((await run(db, evil, { selector: { [field]: evil }, sort: [field] })).keys, [evil])
        }
      }
      assert.deepEqual((await run(db, 'other', { selector: { a: 1 } })).keys, ['secret'])
    }))
}

/** Runs a task, and returns PostgreSQL's plans for the queries that it sent, with their actual row counts. */
async function plansOf(store: PostgresStore, task: () => Promise<void>): Promise<string> {
  const statements: { text: string; values: unknown[] }[] = []
  const { query } = pg.Client.prototype
  pg.Client.prototype.query = function (this: pg.Client, statement: (typeof statements)[number]) {
    if (statement.text.startsWith('SELECT')) statements.push(statement)
    return Reflect.apply(query, this, [statement])
  } as never
  await task().finally(() => Object.assign(pg.Client.prototype, { query }))
  // The settings of the store's sessions.
  const client = new pg.Client({
    connectionString: store.server.url,
    options: '-c enable_seqscan=off -c enable_bitmapscan=off -c enable_sort=off',
  })
  await client.connect()
  const lines: string[] = []
  for (const { text, values } of statements)
    lines.push(...(await client.query(`EXPLAIN (ANALYZE, COSTS OFF) ${text}`, values)).rows.map((row) => row['QUERY PLAN']))
  await client.end()
  return lines.join('\n')
}
