import { setImmediate } from 'node:timers/promises'
import { compareUtf8 } from '@heddle/api/ledger'
import type { EarlierValues, KeyedValue, QueryStatistics, StateQueryIterator } from '@heddle/api/state-db'
import { NO_RESULTS, type QueryPosition, readBookmark, writeBookmark } from './bookmark.ts'
import { documentOf } from './document.ts'
import { EarlierMatches } from './earlier-matches.ts'
import { type FieldPath, fieldAt, isPresent } from './field-path.ts'
import { canonicalJson, emptyObject, isObject, type Json } from './json.ts'
import { MAX_PASS_RESULTS } from './limits.ts'
import { type JsonQuery, parseQuery } from './parse-query.ts'
import type { Candidates, QuerySource } from './query-source.ts'
import { Smallest } from './smallest.ts'
import { sortKeyOfAll } from './sort-key.ts'
import { StepMeter } from './step-meter.ts'

/** The scan yields to the event loop after this many values or milliseconds. */
const VALUES_PER_SLICE = 256
const TIME_SLICE_MS = 10
/** The price of one part of a path in `sort` or `fields`, for each document. */
const PATH_STEPS = 20
/** The price of encoding one sort value as an index does. */
const SORT_KEY_STEPS = 2_000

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
  private readonly source: QuerySource
  private readonly text: string
  private readonly pageSize: number
  private readonly initialBookmark: string
  private readonly earlier: EarlierValues | undefined
  private readonly meter = new StepMeter()
  private sliceStart = 0
  private results: AsyncGenerator<Match> | undefined
  private last: Match | undefined
  private index: string | undefined
  private examined = 0
  private closed = false

  constructor(
    source: QuerySource,
    query: string,
    page?: { readonly size: number; readonly bookmark: string },
    earlier?: EarlierValues,
  ) {
    this.earlier = earlier
    this.source = source
    this.text = query
    this.pageSize = page?.size || MAX_PASS_RESULTS
    this.initialBookmark = page?.bookmark || NO_RESULTS
  }

  async next(count: number): Promise<readonly KeyedValue[]> {
    this.results ??= this.run()
    const page: KeyedValue[] = []
    const before = this.last
    try {
      while (page.length < count && !this.closed) {
        const { value, done } = await this.results.next()
        if (done) break
        this.last = value
        page.push(value.entry)
      }
    } catch (error) {
      // The failure has ended the generator. A repeated call must start a new one, or it would report the end of the results.
      this.results = undefined
      this.last = before
      throw error
    }
    return page
  }

  bookmark(): string {
    return this.last === undefined ? this.initialBookmark : writeBookmark(this.last)
  }

  statistics(): QueryStatistics {
    return { index: this.index, examined: this.examined }
  }

  async close(): Promise<void> {
    this.closed = true
    await this.results?.return(undefined)
  }

  private get isSliceOver(): boolean {
    return performance.now() - this.sliceStart > TIME_SLICE_MS
  }

  private async yieldToEventLoop(): Promise<void> {
    await setImmediate()
    this.sliceStart = performance.now()
  }

  private async *run(): AsyncGenerator<Match, undefined> {
    this.sliceStart = performance.now()
    this.meter.begin('compiling the query')
    const query = parseQuery(this.text, this.meter)
    if (this.isSliceOver) await this.yieldToEventLoop()
    let after: QueryPosition | undefined = this.last
    if (this.initialBookmark !== NO_RESULTS) after ??= readBookmark(this.initialBookmark, query.sort.length)
    let skip = after === undefined ? query.skip : 0
    const wanted = Math.min(this.pageSize + skip, MAX_PASS_RESULTS)
    for await (const match of this.withEarlier(query, after, this.passes(query, after, wanted))) {
      if (this.isSliceOver) await this.yieldToEventLoop()
      if (skip > 0) skip--
      else yield query.fields === undefined ? match : { ...match, entry: project(query.fields, match.entry, this.meter) }
    }
  }

  /** Yields the results in the store that follow a position, in order. */
  private async *passes(query: JsonQuery, start: QueryPosition | undefined, wanted: number): AsyncGenerator<Match, undefined> {
    let after = start
    for (const pass = { isComplete: false }; !pass.isComplete && !this.closed; ) {
      for await (const match of this.pass(query, after, wanted, pass)) {
        after = match
        yield match
      }
    }
  }

  /** Adds the results among the overwritten values to those in the store. */
  private async *withEarlier(
    query: JsonQuery,
    start: QueryPosition | undefined,
    stored: AsyncIterable<Match>,
  ): AsyncGenerator<Match, undefined> {
    if (this.earlier === undefined) return void (yield* stored)
    const match = async (entry: KeyedValue): Promise<Match | undefined> => {
      if (this.isSliceOver) await this.yieldToEventLoop()
      return this.closed ? undefined : this.match(query, entry)
    }
    const compare = this.comparison(query)
    const earlier = new EarlierMatches(this.earlier, match, (a, b) => {
      this.meter.begin('sorting one document')
      return compare(a, b)
    })
    let after = start
    for await (const next of stored) {
      yield* await earlier.between(after, next)
      after = next
      yield next
    }
    yield* await earlier.between(after, undefined)
  }

  /**
   * Yields the results after a position, in order. Candidates arrive in runs: the runs are in order, but each must be
   * sorted. The pass ends early, and is not complete, after the first `wanted` results of a longer run.
   */
  private async *pass(
    query: JsonQuery,
    after: QueryPosition | undefined,
    wanted: number,
    pass: { isComplete: boolean },
  ): AsyncGenerator<Match, undefined> {
    const compare = this.comparison(query)
    const candidates = (await this.source.find?.(query, after)) ?? this.everything(query, after)
    this.index = candidates.index
    const run = new Smallest<Match>(wanted, compare, ({ key, entry }) => key.length + entry.value.length)
    let current: string | undefined
    for await (const match of this.matches(query, candidates, wanted)) {
      this.meter.begin('sorting one document')
      if (after !== undefined && compare(after, match) >= 0) continue
      const name = runOf(match, candidates, query, this.meter)
      if (current !== undefined && name !== current) {
        const { items, isComplete } = run.take()
        yield* items
        if (!isComplete) return
      }
      current = name
      if (name === undefined) yield match
      else run.add(match)
    }
    if (this.closed) return
    const { items, isComplete } = run.take()
    yield* items
    pass.isComplete = isComplete
  }

  private comparison({ descending }: JsonQuery): (a: QueryPosition, b: QueryPosition) => number {
    return (a, b) => {
      const order = this.compareOrders(a.order, b.order) || compareUtf8(a.key, b.key)
      return descending ? -order : order
    }
  }

  private compareOrders(a: readonly Json[], b: readonly Json[]): number {
    for (let i = 0; i < a.length; i++) {
      const order = this.meter.compare(a[i]!, b[i]!)
      if (order !== 0) return order
    }
    return 0
  }

  private everything({ sort }: JsonQuery, after: QueryPosition | undefined): Candidates {
    // A key's immediate successor is the key followed by a zero byte.
    const range = this.source.range(after === undefined || sort.length > 0 ? '' : `${after.key}\0`)
    return { order: 'key', next: (count) => range.next(count), close: () => range.close() }
  }

  private async *matches(query: JsonQuery, candidates: Candidates, wanted: number): AsyncGenerator<Match, undefined> {
    try {
      // The first candidates of an index often fill the page.
      for (let count = Math.min(wanted, VALUES_PER_SLICE); !this.closed; count = Math.min(2 * count, VALUES_PER_SLICE)) {
        const entries = await candidates.next(count)
        if (entries.length === 0) return
        this.examined += entries.length
        for (const entry of entries) {
          if (this.isSliceOver) await this.yieldToEventLoop()
          if (this.closed) return
          const match = this.earlier?.has(entry.key) === true ? undefined : this.match(query, entry)
          if (match !== undefined) yield match
        }
        // An in-memory state responds synchronously, so yield to the event loop for timers such as the chaincode
        // timeout.
        await this.yieldToEventLoop()
      }
    } finally {
      await candidates.close()
    }
  }

  private match({ matches, sort }: JsonQuery, entry: KeyedValue): Match | undefined {
    this.meter.begin('testing one document')
    const document = documentOf(entry.key, entry.value) ?? { _id: entry.key }
    if (!matches(document)) return undefined
    const order = sort.map((path) => meteredField(document, path, this.meter))
    // A document that lacks a sort field is not in the index by which CouchDB sorts.
    return order.every(isPresent) ? { entry, order, key: entry.key } : undefined
  }
}

/** Names the run of candidates that a match belongs to, or returns undefined if the match is in its final position. */
function runOf(match: Match, { order, tiesByKey }: Candidates, { sort }: JsonQuery, meter: StepMeter): string | undefined {
  if (sort.length === 0) return order === 'key' ? undefined : ''
  if (order !== 'sort') return ''
  meter.spend(match.order.length * SORT_KEY_STEPS)
  const { bytes, isExact } = sortKeyOfAll(match.order)
  return isExact && tiesByKey ? undefined : bytes.join()
}

/** Returns the entry with only the given fields of its document. */
function project(fields: readonly FieldPath[], entry: KeyedValue, meter: StepMeter): KeyedValue {
  meter.begin('projecting one document')
  const content = documentOf(entry.key, entry.value)
  if (content === undefined) return entry
  const projected = emptyObject()
  for (const path of fields) {
    const value = meteredField(content, path, meter)
    if (!isPresent(value) || path[0] === '_id') continue
    // Different paths, such as `a.0` and `a.00`, can copy the same value.
    meter.spendOn(value)
    put(projected, path, value)
  }
  return { ...entry, value: Buffer.from(canonicalJson(projected)) }
}

function meteredField(document: Json, path: FieldPath, meter: StepMeter): ReturnType<typeof fieldAt> {
  meter.spend(path.length * PATH_STEPS)
  return fieldAt(document, path)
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
