import { setImmediate } from 'node:timers/promises'
import { compareUtf8 } from '../../../model/utf8.ts'
import type { KeyedValue, QueryStatistics, StateQueryIterator } from '../../../ports/state-db.ts'
import { NO_RESULTS, type QueryPosition, readBookmark, writeBookmark } from './bookmark.ts'
import { compareJson } from './collation.ts'
import { documentOf } from './document.ts'
import { type FieldPath, fieldAt, isPresent } from './field-path.ts'
import { canonicalJson, emptyObject, isObject, type Json } from './json.ts'
import { type JsonQuery, parseQuery } from './parse-query.ts'
import type { Candidates, QuerySource } from './query-source.ts'
import { Smallest } from './smallest.ts'
import { sortKeyOfAll } from './sort-key.ts'

/**
 * The scan yields to the event loop after this many values or milliseconds. A query can make each value arbitrarily
 * expensive.
 */
const VALUES_PER_SLICE = 256
const TIME_SLICE_MS = 10
/** The maximum number of results that are sorted in memory. Further results take another pass over the candidates. */
const RESULTS_PER_PASS = 10_000

/** A result and its position in the sort order. */
interface Match extends QueryPosition {
  readonly entry: KeyedValue
}

/**
 * Runs a rich query over a namespace, as Fabric's peers do with CouchDB. Values that are JSON objects are documents
 * with their key as `_id`; other values are documents without fields.
 *
 * @throws QueryError from `next`
 */
export class JsonQueryIterator implements StateQueryIterator {
  readonly #source: QuerySource
  readonly #text: string
  readonly #pageSize: number
  readonly #bookmark: string
  #results: AsyncGenerator<Match> | undefined
  #last: Match | undefined
  #index: string | undefined
  #examined = 0
  #closed = false

  constructor(source: QuerySource, query: string, page?: { readonly size: number; readonly bookmark: string }) {
    this.#source = source
    this.#text = query
    this.#pageSize = page?.size || RESULTS_PER_PASS
    this.#bookmark = page?.bookmark || NO_RESULTS
  }

  async next(count: number): Promise<readonly KeyedValue[]> {
    this.#results ??= this.#run(parseQuery(this.#text))
    const page: KeyedValue[] = []
    const before = this.#last
    try {
      while (page.length < count && !this.#closed) {
        const { value, done } = await this.#results.next()
        if (done) break
        this.#last = value
        page.push(value.entry)
      }
    } catch (error) {
      // The failure has ended the generator. A repeated call must start a new one, or it would report the end of the results.
      this.#results = undefined
      this.#last = before
      throw error
    }
    return page
  }

  bookmark(): string {
    return this.#last === undefined ? this.#bookmark : writeBookmark(this.#last)
  }

  statistics(): QueryStatistics {
    return { index: this.#index, examined: this.#examined }
  }

  async close(): Promise<void> {
    this.#closed = true
    await this.#results?.return(undefined)
  }

  async *#run(query: JsonQuery): AsyncGenerator<Match, undefined> {
    let after: QueryPosition | undefined = this.#last
    if (this.#bookmark !== NO_RESULTS) after ??= readBookmark(this.#bookmark, query.sort.length)
    let skip = after === undefined ? query.skip : 0
    const wanted = Math.min(this.#pageSize + skip, RESULTS_PER_PASS)
    for (const pass = { isComplete: false }; !pass.isComplete && !this.#closed; ) {
      for await (const match of this.#pass(query, after, wanted, pass)) {
        after = match
        if (skip > 0) skip--
        else yield query.fields === undefined ? match : { ...match, entry: project(query.fields, match.entry) }
      }
    }
  }

  /**
   * Yields the results after a position, in order. Candidates arrive in runs: the runs are in order, but each must be
   * sorted. The pass ends early, and is not complete, after the first `wanted` results of a longer run.
   */
  async *#pass(
    query: JsonQuery,
    after: QueryPosition | undefined,
    wanted: number,
    pass: { isComplete: boolean },
  ): AsyncGenerator<Match, undefined> {
    const compare = (a: QueryPosition, b: QueryPosition): number => {
      const order = compareJson(a.order, b.order) || compareUtf8(a.key, b.key)
      return query.descending ? -order : order
    }
    const candidates = (await this.#source.find?.(query, after)) ?? this.#everything(query, after)
    this.#index = candidates.index
    const run = new Smallest<Match>(wanted, compare)
    let current: string | undefined
    for await (const match of this.#matches(query, candidates, wanted)) {
      if (after !== undefined && compare(after, match) >= 0) continue
      const name = runOf(match, candidates, query)
      if (current !== undefined && name !== current) {
        const { items, isComplete } = run.take()
        yield* items
        if (!isComplete) return
      }
      current = name
      if (name === undefined) yield match
      else run.add(match)
    }
    if (this.#closed) return
    const { items, isComplete } = run.take()
    yield* items
    pass.isComplete = isComplete
  }

  #everything({ sort }: JsonQuery, after: QueryPosition | undefined): Candidates {
    // A key's immediate successor is the key followed by a zero byte.
    const range = this.#source.range(after === undefined || sort.length > 0 ? '' : `${after.key}\0`)
    return { order: 'key', next: (count) => range.next(count), close: () => range.close() }
  }

  async *#matches({ matches, sort }: JsonQuery, candidates: Candidates, wanted: number): AsyncGenerator<Match, undefined> {
    try {
      // The first candidates of an index often fill the page.
      for (let count = Math.min(wanted, VALUES_PER_SLICE); !this.#closed; count = Math.min(2 * count, VALUES_PER_SLICE)) {
        const entries = await candidates.next(count)
        if (entries.length === 0) return
        this.#examined += entries.length
        let sliceStart = performance.now()
        for (const entry of entries) {
          if (performance.now() - sliceStart > TIME_SLICE_MS) {
            await setImmediate()
            sliceStart = performance.now()
            if (this.#closed) return
          }
          const document = documentOf(entry.key, entry.value) ?? { _id: entry.key }
          if (!matches(document)) continue
          const order = sort.map((path) => fieldAt(document, path))
          // A document that lacks a sort field is not in the index by which CouchDB sorts.
          if (order.every(isPresent)) yield { entry, order, key: entry.key }
        }
        // An in-memory state responds synchronously, so yield to the event loop for timers such as the chaincode
        // timeout.
        await setImmediate()
      }
    } finally {
      await candidates.close()
    }
  }
}

/** Names the run of candidates that a match belongs to, or returns undefined if the match is in its final position. */
function runOf(match: Match, { order, tiesByKey }: Candidates, { sort }: JsonQuery): string | undefined {
  if (sort.length === 0) return order === 'key' ? undefined : ''
  if (order !== 'sort') return ''
  const { bytes, isExact } = sortKeyOfAll(match.order)
  return isExact && tiesByKey ? undefined : bytes.join()
}

/** Returns the entry with only the given fields of its document. */
function project(fields: readonly FieldPath[], entry: KeyedValue): KeyedValue {
  const content = documentOf(entry.key, entry.value)
  if (content === undefined) return entry
  const projected = emptyObject()
  for (const path of fields) {
    const value = fieldAt(content, path)
    if (isPresent(value) && path[0] !== '_id') put(projected, path, value)
  }
  return { ...entry, value: Buffer.from(canonicalJson(projected)) }
}

function put(object: { [name: string]: Json }, path: FieldPath, value: Json): void {
  let at = object
  for (const name of path.slice(0, -1)) {
    const next = isObject(at[name]) ? at[name] : emptyObject()
    at[name] = next
    at = next as typeof at
  }
  at[path.at(-1)!] = value
}
