import assert from 'node:assert/strict'
import type { KeyedValue, StateDB } from '@heddle/api/state-db'
import { HeddleError } from '@heddle/sdk'
import { dutyOf } from '../backend.ts'
import { RandomData } from '../random-data.ts'
import { NotApplicable, needs, type Rules } from '../test-api.ts'
import { drain, type StateDbSubject, viewOf } from './subject.ts'

const SECRET = 'stored-secret'
const nested = (depth: number): string => `${'['.repeat(depth)}${']'.repeat(depth)}`
const list = (count: number, item: (i: number) => string): string => Array.from({ length: count }, (_, i) => item(i)).join()
const where = (selector: string, rest = ''): string => `{"selector":${selector}${rest}}`
const SORTED = where('{}', ',"sort":["a"]')

/** Values that a server may refuse or choke on, as JSON text. */
const OPERANDS = [
  ...[
    '"\\u0000"',
    '"\\ud800"',
    '"\\uffff\\uffff\\uffff"',
    '"\'; --"',
    `"${'x'.repeat(100_000)}"`,
    `"a${'\u0f71'.repeat(50_000)}"`,
  ],
  ...['1e999', '-1e999', '5e-324', '1e308', '12345678901234567890123', '{}', '[{"\\u0000":1}]', nested(400), nested(50_000)],
]
const FIELDS = [
  '\\u0000',
  '\\ud800',
  'a.$b',
  'a.-1',
  'a.99999999999999999999',
  '\\\\',
  'a\\\\.',
  '{\\"}',
  '_id',
  `${'a.'.repeat(400)}a`,
]

/** Queries in CouchDB's language. To a store with another language, they are just malformed. */
const QUERIES = [
  ...['', '\u0000', '\ud800', '{', 'null', '{}', where('[]'), where('{"a":{"$regex":"tea (green"}}'), where('{"a":{"$no":1}}')],
  ...OPERANDS.flatMap((each) =>
    [`{"a":${each}}`, `{"b":{"$gt":${each}}}`, `{"a":{"$lt":${each}}}`, `{"a":{"$size":${each}}}`].map((s) => where(s)),
  ),
  ...FIELDS.flatMap((each) => [where(`{"${each}":1}`), where('{}', `,"sort":["${each}"],"fields":["${each}"]`)]),
  ...['1e300', '-1', '0.5'].map((skip) => where('{}', `,"skip":${skip}`)),
  where('{"a":{"$gt":9,"$lt":1}}'),
  where('{}', ',"sort":[{"unindexed":"desc"}],"use_index":["no","such"]'),
  where(`{${list(30_000, (i) => `"f${i}":1`)}}`),
  where(`{${list(3_000, (i) => `"f${i}":1`)}}`),
  where(`{"a":{"$regex":"${'a{1000}'.repeat(1000)}"}}`),
  where(`{"${'a.'.repeat(4000)}a":{"$or":[${list(4000, () => '{"b":1}')}]}}`),
]

const encoded = (text: string): string => Buffer.from(text).toString('base64url')
const BOOKMARKS = [
  ...['stale', '\u0000', '\ud800', 'x'.repeat(1 << 20)],
  ...OPERANDS.flatMap((each) => [`[${each}]`, `["k",${each}]`, `[${each},1]`].map(encoded)),
]

/** Stores the operands as documents, with an index on `a` if the store has indexes. */
async function fill(db: StateDB): Promise<void> {
  await db.setIndexes?.('cc', [{ name: 'byA', fields: ['a'] }])
  const version = { blockNumber: 1, txNumber: 0 }
  const values = [`{"a":"${SECRET}"`, `{"a":"${SECRET}","b":1}`, ...OPERANDS.map((each) => `{"a":${each}}`)]
  await db.commit(
    values.map((value, i) => ({ namespace: 'cc', key: `k${i}`, value: Buffer.from(value), metadata: undefined, version })),
    version,
  )
}

async function answersOrRefuses(db: StateDB, query: string, page?: { size: number; bookmark: string }): Promise<void> {
  try {
    await drain(db.query!('cc', query, page))
  } catch (error) {
    const input = JSON.stringify([query.slice(0, 80), page?.size, page?.bookmark.slice(0, 40)])
    assert.ok(error instanceof HeddleError && error.duty === 'fix-input', `${input} must fail with the duty fix-input: ${error}`)
    assert.ok(!JSON.stringify([error, String(error.cause)]).includes(SECRET), `the error for ${input} quotes a stored value`)
  }
}

/** Clients choose queries, bookmarks and page sizes. Any other error makes the peer retry, and report its store as failing. */
export const badQueryRules: Rules<StateDbSubject> = {
  'answers a hostile query, or refuses it with the duty fix-input': needs('richQuery', async ({ db }) => {
    await fill(db)
    for (const query of QUERIES) await answersOrRefuses(db, query)
    assert.ok(await db.get('cc', 'k1'), 'the store must still be usable')
  }),

  'answers a hostile bookmark or page size, or refuses it with the duty fix-input': needs('richQuery', async ({ db }) => {
    await fill(db)
    for (const query of [where('{"b":1}'), where('{"a":1}'), SORTED]) {
      for (const bookmark of BOOKMARKS) await answersOrRefuses(db, query, { size: 2, bookmark })
      await answersOrRefuses(db, query, { size: 2 ** 31 - 1, bookmark: '' })
    }
    assert.ok(await db.get('cc', 'k1'), 'the store must still be usable')
  }),

  'the bookmarks of a query lead through each result once, and then to an empty page': needs('richQuery', async ({ db }) => {
    const version = { blockNumber: 1, txNumber: 0 }
    const keys = [...'abcde']
    const value = Buffer.from('{"a":1}')
    await db.commit(
      keys.map((key) => ({ namespace: 'cc', key, value, metadata: undefined, version })),
      version,
    )
    const pages: string[][] = []
    const bookmarks = ['']
    while (pages.length < 4) {
      const snapshot = await viewOf(db)
      const results = snapshot.query!('cc', where('{"a":1}'), { size: 2, bookmark: bookmarks.at(-1)! })
      const page: KeyedValue[] = []
      try {
        // The caller, not the iterator, ends a page.
        for (let i = 0; i < 2; i++) page.push(...(await results.next(1)))
      } catch (error) {
        throw pages.length === 0 && dutyOf(error) === 'fix-input'
          ? new NotApplicable("the query language is not CouchDB's")
          : error
      }
      if (results.bookmark === undefined) throw new NotApplicable('the results have no bookmark')
      bookmarks.push(await results.bookmark())
      const { examined = page.length } = (await results.statistics?.()) ?? {}
      assert.ok(examined >= page.length, 'statistics must count every result as examined')
      await results.close()
      await snapshot.release()
      pages.push(page.map(({ key }) => key))
    }
    assert.deepEqual([pages.map(({ length }) => length), pages.flat().sort()], [[2, 2, 1, 0], keys])
    assert.equal(bookmarks[4], bookmarks[3], 'an empty page must keep the bookmark')
  }),

  'a query finds the values of its own namespace only, whatever indexes another has': needs('richQuery', async ({ db }) => {
    const version = { blockNumber: 1, txNumber: 0 }
    const namespaces = ['cc', 'cc2']
    const value = Buffer.from('{"a":1}')
    await db.commit(
      namespaces.map((namespace) => ({ namespace, key: `of ${namespace}`, value, metadata: undefined, version })),
      version,
    )
    await db.setIndexes?.('cc', [{ name: 'index', fields: ['a'] }])
    await db.setIndexes?.('cc2', [])
    const snapshot = await viewOf(db)
    for (const reader of [db, snapshot])
      for (const namespace of namespaces) {
        const found = await drain(reader.query!(namespace, where('{"a":1}'))).catch((error: unknown) => {
          throw dutyOf(error) === 'fix-input' ? new NotApplicable("the query language is not CouchDB's") : error
        })
        assert.deepEqual(
          found.map(({ key }) => key),
          [`of ${namespace}`],
          `a query of ${namespace} has other results`,
        )
      }
    await snapshot.release()
  }),

  'a query finds the current values, whether an index is added, repeated, redefined or dropped': needs(
    'richQuery',
    async ({ db }) => {
      const random = new RandomData('indexes')
      const model = new Map<string, number>()
      for (const [i, fields] of [[], ['a'], ['a'], ['b'], ['a'], [], ['a']].entries()) {
        await db.setIndexes?.(
          'cc',
          fields.map((field) => ({ name: 'index', designDocument: 'design', fields: [field] })),
        )
        const version = { blockNumber: i + 1, txNumber: 0 }
        const writes = [...'abcdefghijklmnop']
          .filter(() => random.below(2) === 0)
          .map((key) => {
            const a = random.below(3)
            model.set(key, a)
            return {
              namespace: 'cc',
              key,
              value: a === 0 ? undefined : Buffer.from(`{"a":${a},"b":1}`),
              metadata: undefined,
              version,
            }
          })
        await db.commit(writes, version)
        const found = await drain(db.query!('cc', where('{"a":1}'))).catch((error) => {
          throw i === 0 && dutyOf(error) === 'fix-input' ? new NotApplicable("the query language is not CouchDB's") : error
        })
        assert.deepEqual(found.map(({ key }) => key).sort(), [...model.keys()].filter((key) => model.get(key) === 1).sort())
      }
    },
  ),

  'commits and builds indexes whatever the values and the field names': async ({ db }) => {
    await fill(db)
    const indexes = FIELDS.filter((each) => each !== '\\\\').map((each, i) => ({
      name: `i${i}`,
      fields: [JSON.parse(`"${each}"`), 'a'],
    }))
    await db.setIndexes?.('cc', indexes)
    const version = { blockNumber: 2, txNumber: 0 }
    const value = Buffer.from(`{"a":1,${FIELDS.map((each) => `"${each}":"\\u0000"`)}}`)
    await db.commit([{ namespace: 'cc', key: 'k0', value, metadata: undefined, version }], version)
    assert.deepEqual(Buffer.from((await db.get('cc', 'k0'))!.value), value)
  },
}
