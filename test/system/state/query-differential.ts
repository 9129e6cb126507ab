import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import type { StateDB } from '@heddle/api/state-db'
import type { Json } from '@heddle/storage'
import { applyNamedIndex } from '../../../packages/storage/src/state-db/rich-query/named-index.ts'
import { DECLARED_INDEXES, RANDOM_INDEXES, type RandomQuery, randomDocuments, randomQueries } from './random-queries.ts'

/*
 * Runs random queries on CouchDB itself, with the documents stored as Fabric stores them, and on Heddle's stores. Queries
 * that CouchDB rejects are left out. The order is compared if the query has a sort or names an index.
 */

const NAMESPACE = 'cc'
const VERSION = { blockNumber: 1, txNumber: 0 }

/** The keys on each page of a query, up to and including the first page that repeats its bookmark. */
type Pages = readonly (readonly string[])[]
type ReadPage = (bookmark: string) => Promise<{ readonly keys: readonly string[]; readonly bookmark: string } | undefined>

export interface Reference {
  readonly seed: number
  readonly documents: ReadonlyMap<string, Json>
  readonly answers: readonly (RandomQuery & { readonly pages: Pages })[]
}

export async function askCouchDb(serverUrl: string, seed: number, count: number): Promise<Reference> {
  const { origin, username, password } = new URL(serverUrl)
  const database = `${origin}/differential_${randomUUID()}`
  const authorization = `Basic ${btoa(decodeURIComponent(`${username}:${password}`))}`
  async function request(method: string, path: string, body?: object): Promise<unknown> {
    const headers = { authorization, 'content-type': 'application/json' }
    const response = await fetch(database + path, { method, headers, body: body === undefined ? null : JSON.stringify(body) })
    const answer: unknown = await response.json()
    // CouchDB's planner also crashes on some valid selectors.
    const isRejected = response.status === 400 || (answer as { reason?: string }).reason === 'function_clause'
    if (path === '/_find' && isRejected) return undefined
    assert.ok(response.ok, `${method} ${path} ${JSON.stringify(body)}: ${JSON.stringify(answer)}`)
    return answer
  }

  const documents = randomDocuments(seed)
  await request('PUT', '')
  try {
    await request('POST', '/_bulk_docs', { docs: [...documents].map(([_id, content]) => ({ ...(content as object), _id })) })
    for (const { name, designDocument: ddoc = name, fields, partialFilter } of DECLARED_INDEXES)
      await request('POST', '/_index', { ddoc, name, index: { fields, partial_filter_selector: partialFilter } })
    const answers = []
    for (const { query, size } of randomQueries(seed, count)) {
      // Heddle breaks ties by key unless the query names an index, so CouchDB must not choose a wider one.
      const exact = Array.isArray(query.sort) && { use_index: `by-${query.sort.flatMap(Object.keys).join('-')}` }
      const pages = await pagesOf(async (bookmark) => {
        const found = await request('POST', '/_find', { ...exact, ...query, limit: size, ...(bookmark && { bookmark }) })
        const page = found as { docs: { _id: string }[]; bookmark: string } | undefined
        return page && { keys: page.docs.map(({ _id }) => _id), bookmark: page.bookmark }
      })
      if (pages !== undefined) answers.push({ query, size, pages })
    }
    assert.ok(answers.length > count / 2, `CouchDB accepted only ${answers.length} of ${count} queries`)
    return { seed, documents, answers }
  } finally {
    await request('DELETE', '')
  }
}

/** Requires CouchDB's answers of an empty store, and returns the number of queries that used an index. */
export async function compareAnswers(db: StateDB, { seed, documents, answers }: Reference): Promise<number> {
  const writes = [...documents].map(([key, content]) => ({
    namespace: NAMESPACE,
    key,
    value: Buffer.from(JSON.stringify(content)),
    metadata: undefined,
    version: VERSION,
  }))
  // The build finds every other document, some with an earlier value, and commits maintain the rest.
  const earlier = writes
    .filter((_, i) => i % 2 === 0)
    .map((write, i) => (i % 4 === 0 ? { ...write, value: writes[i]!.value } : write))
  await db.commit(earlier, VERSION)
  await db.setIndexes!(NAMESPACE, RANDOM_INDEXES)
  await db.commit(
    writes.filter((write) => !earlier.includes(write)),
    { ...VERSION, blockNumber: 2 },
  )
  let indexed = 0
  for (const { query, size, pages: expected } of answers) {
    const pages = await pagesOf(async (bookmark) => {
      const results = db.query!(NAMESPACE, applyNamedIndex(JSON.stringify(query), DECLARED_INDEXES), { size, bookmark })
      try {
        const keys = (await results.next(size)).map(({ key }) => key)
        if (bookmark === '' && (await results.statistics!()).index !== undefined) indexed++
        return { keys, bookmark: await results.bookmark!() }
      } finally {
        await results.close()
      }
    })
    const comparable = (all: Pages) =>
      (query.sort ?? query.use_index) === undefined ? { keys: all.flat().sort(), sizes: all.map(({ length }) => length) } : all
    assert.equal(
      JSON.stringify(comparable(pages!)),
      JSON.stringify(comparable(expected)),
      `seed ${seed}: ${JSON.stringify(query)} gives ${JSON.stringify(pages)}, but on CouchDB ${JSON.stringify(expected)}`,
    )
  }
  return indexed
}

/** Returns undefined if the query is rejected. */
async function pagesOf(read: ReadPage): Promise<Pages | undefined> {
  const pages: (readonly string[])[] = []
  for (let bookmark = ''; pages.length < 100; ) {
    const page = await read(bookmark)
    if (page === undefined) return undefined
    pages.push(page.keys)
    if (page.bookmark === bookmark) return pages
    bookmark = page.bookmark
  }
  assert.fail('paging does not end')
}
