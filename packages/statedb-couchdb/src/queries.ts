import { createHash } from 'node:crypto'
import { type IndexDefinition, QueryError, type StateIterator } from '@heddle/api/state-db'
import { Mutex } from '@heddle/api/utilities'
import {
  type Candidates,
  findInIndexes,
  type IndexScan,
  type Json,
  type JsonQuery,
  OrderedIndex,
  planQuery,
  type QueryPosition,
  readPages,
  type StateEntry,
  statePath,
  statePathEnd,
} from '@heddle/storage'
import { type CouchClient, fitting } from './client.ts'
import { couchJson, namespaceField, VALUE_PREFIX, type ValueDocument } from './documents.ts'

/** The name of the one index in each design document. */
const VIEW = 'index'
/** Follows every value in CouchDB's collation: objects come last, and U+FFFF is the greatest character. */
const HIGHEST: Json = { '\uffff\uffff': {} }

/** What queries need from their database. */
export interface QueryDeps {
  request<T>(method: string, path: string, body?: object | string, expected?: readonly number[], maxBytes?: number): Promise<T>
  /** Decodes the first documents, up to `STATE_PAGE_BYTES`. */
  decode(documents: readonly ValueDocument[]): Promise<StateEntry[]>
  getMany(namespace: string, keys: readonly string[], maxBytes?: number): Promise<(StateEntry | undefined)[]>
  range(namespace: string, start: string): StateIterator
  /** The paths of the values that have no JSON copy, and are therefore in no index. */
  readonly oversized: ReadonlySet<string>
  readonly shares: Pick<CouchClient, 'filters' | 'views'>
}

interface ViewRow {
  readonly id: string
  readonly key: Json
}

const digest = (value: unknown): string => createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 12)
const designPrefix = (namespace: string): string => `${namespace.replace(/[^\w-]/g, '_').slice(0, 64)}-${digest(namespace)}-`
/** The name of an index's design document depends only on what it indexes, so an unchanged index is never built again. */
const designName = (namespace: string, { paths }: OrderedIndex): string => designPrefix(namespace) + digest(paths)
/** The path of a field in a document. */
const fieldOf = (path: readonly string[]): string => ['value', ...path.map((name) => name.replaceAll('.', '\\.'))].join('.')

/** The Mango indexes of a database, and the queries that narrow a search in the server. */
export class CouchQueries {
  private readonly deps: QueryDeps
  private readonly mutex = new Mutex()
  /** The indexes that are built, by namespace. */
  private readonly indexes = new Map<string, readonly OrderedIndex[]>()

  constructor(deps: QueryDeps) {
    this.deps = deps
  }

  setIndexes(namespace: string, definitions: readonly IndexDefinition[]): Promise<void> {
    const { request } = this.deps
    return this.mutex.run(async () => {
      const indexes = definitions.map((definition) => new OrderedIndex(definition))
      const names = indexes.map((index) => designName(namespace, index))
      const built = (this.indexes.get(namespace) ?? []).filter((index) => names.includes(designName(namespace, index)))
      this.indexes.set(namespace, built)
      const obsolete = (await this.designs()).filter((name) => name.startsWith(designPrefix(namespace)) && !names.includes(name))
      for (const name of obsolete) await request('DELETE', `_index/${name}/json/${VIEW}`)
      if (obsolete.length > 0) await request('POST', '_view_cleanup', {})
      for (const [i, each] of indexes.entries()) {
        const index = {
          fields: [...new Set(each.paths.map(fieldOf))],
          partial_filter_selector: { namespace: namespaceField(namespace) },
        }
        await request('POST', '_index', couchJson({ ddoc: names[i]!, name: VIEW, type: 'json', index }))
        await this.awaitBuild(names[i]!)
        built.push(each)
      }
      this.indexes.set(namespace, indexes)
    })
  }

  /** Starts removing old entries from the files of the indexes. */
  async compact(): Promise<void> {
    for (const name of await this.designs()) {
      await this.awaitBuild(name)
      await this.deps.request('POST', `_compact/${name}`, {})
    }
  }

  find(namespace: string, query: JsonQuery, after: QueryPosition | undefined): Candidates | undefined {
    const { getMany, range, oversized } = this.deps
    // A Mango index omits a document that lacks any of its fields, so the query must require all of them.
    const required = new Set(query.conditions.map(({ path }) => fieldOf(path)))
    const indexes = (this.indexes.get(namespace) ?? []).filter(({ paths }) => {
      const fields = paths.map(fieldOf)
      return new Set(fields).size === fields.length && fields.every((field) => required.has(field))
    })
    const source = {
      indexes,
      scan: (index: OrderedIndex) => this.scanIndex(namespace, index, query, after),
      getMany: (keys: readonly string[], maxBytes?: number) => getMany(namespace, keys, maxBytes),
      range: (start: string) => range(namespace, start),
    }
    const found = findInIndexes(source, query, after) ?? this.filter(namespace, query, after)
    const prefix = statePath(namespace, '')
    const keys = [...oversized].flatMap((path) => (path.startsWith(prefix) ? path.slice(prefix.length) : []))
    return found === undefined || keys.length === 0 ? found : withKeys(found, keys, source.getMany)
  }

  /** Reads an index as a view, because `_find` cannot resume at a given row. */
  private scanIndex(namespace: string, index: OrderedIndex, query: JsonQuery, after: QueryPosition | undefined): IndexScan {
    const { fixed, bounded, sorted, tiesByKey } = planQuery([index], query)!
    const { descending } = query
    const prefix = fixed.map(({ lower }) => lower!)
    const low = bounded?.lower === undefined ? prefix : [...prefix, bounded.lower]
    const high = [...prefix, ...(bounded?.upper === undefined ? [] : [bounded.upper]), HIGHEST]
    const idPrefix = VALUE_PREFIX + statePath(namespace, '')
    let first: { key: Json; id?: string } = { key: descending ? high : low }
    if (after !== undefined && sorted !== undefined && (tiesByKey || sorted.length > 0)) {
      const key = [...prefix, ...sorted.map((position) => after.order[position]!)]
      first = tiesByKey ? { key, id: idPrefix + after.key } : { key: descending ? [...key, HIGHEST] : key }
    }
    const pages = readPages<ViewRow>(async (last, limit) => {
      const { key, id } = last ?? first
      const range = { start_key: key, ...(id && { start_key_doc_id: id }), end_key: descending ? low : high, descending }
      const path = `_design/${designName(namespace, index)}/_view/${VIEW}`
      const { result, isCut } = await fitting(limit, (count, maxBytes) => {
        const body = couchJson({ ...range, limit: count + 1, reduce: false })
        return this.deps.shares.views.run(() =>
          this.deps.request<{ rows?: ViewRow[]; reason?: string }>('POST', path, body, [400], maxBytes),
        )
      })
      const { rows, reason } = result
      // CouchDB refuses a range that ends before it starts.
      if (rows === undefined && !reason?.startsWith('No rows can match')) throw refused()
      // The document of the first row may have moved further on since it was read.
      const following = (rows ?? []).filter((row) => row.id !== id || couchJson(row.key) !== couchJson(key)).slice(0, limit)
      return { rows: following, isCut: isCut && following.length > 0 }
    })
    return {
      next: async (count) => (await pages.next(count)).map(({ id }) => ({ key: id.slice(idPrefix.length) })),
      close: pages.close,
    }
  }

  /** Lets `_find` test every value of the namespace. It cannot start at a key, so the host scans for later pages in key order. */
  private filter(namespace: string, query: JsonQuery, after: QueryPosition | undefined): Candidates | undefined {
    const tests = query.conditions
      .filter(({ path }) => path[0] !== '_id')
      .map(({ path, lower, upper }) => ({
        [fieldOf(path)]: { $exists: true, ...(isScalar(lower) && { $gte: lower }), ...(isScalar(upper) && { $lte: upper }) },
      }))
    if (tests.length === 0 || (after !== undefined && query.sort.length === 0)) return undefined
    const _id = { $gte: VALUE_PREFIX + statePath(namespace, ''), $lt: VALUE_PREFIX + statePathEnd(namespace) }
    let bookmark: string | undefined
    const pages = readPages<ValueDocument>(async (_last, limit) => {
      const { result, isCut } = await fitting(limit, (count, maxBytes) => {
        // CouchDB never chooses a partial index by itself, so it reads this range of IDs in order.
        const body = couchJson({ selector: { _id, $and: tests }, limit: count, ...(bookmark && { bookmark }) })
        return this.deps.shares.filters.run(() =>
          this.deps.request<{ docs?: ValueDocument[]; bookmark: string }>('POST', '_find', body, [400], maxBytes),
        )
      })
      if (result.docs === undefined) throw refused()
      bookmark = result.bookmark
      return { rows: result.docs, isCut: isCut && result.docs.length > 0 }
    })
    let documents: ValueDocument[] = []
    const next = async (count: number): Promise<StateEntry[]> => {
      if (documents.length === 0) documents = await pages.next(count)
      const entries = await this.deps.decode(documents.slice(0, count))
      documents.splice(0, entries.length)
      return entries
    }
    return { next, close: pages.close, order: 'key' }
  }

  private async designs(): Promise<string[]> {
    const { rows } = await this.deps.request<{ rows: { id: string }[] }>('GET', '_design_docs')
    return rows.map(({ id }) => id.slice('_design/'.length))
  }

  /** CouchDB answers when the index is current. A long build outlasts many requests, which is no outage. */
  private async awaitBuild(name: string): Promise<void> {
    const { request } = this.deps
    for (;;) {
      try {
        return await request('GET', `_design/${name}/_view/${VIEW}?limit=1&reduce=false`)
      } catch (error) {
        const info = await request<{ view_index: { updater_running: boolean } }>('GET', `_design/${name}/_info`)
        if (!info.view_index.updater_running) throw error
      }
    }
  }
}

/** The error for status 400. The server's reason is omitted, because it may quote a key from the index. */
function refused(): QueryError {
  return new QueryError('QUERY_MALFORMED', 'CouchDB refused the conditions or the bookmark of the query')
}

function isScalar(value: Json | undefined): value is string | number | boolean | null {
  return value === null || (value !== undefined && typeof value !== 'object')
}

/** Adds the values of some keys to the candidates. The host then has to read all candidates to order them. */
function withKeys(
  found: Candidates,
  keys: string[],
  getMany: (keys: string[]) => Promise<(StateEntry | undefined)[]>,
): Candidates {
  const added = new Set(keys)
  return {
    index: found.index,
    order: 'none',
    async next(count) {
      while (keys.length > 0) {
        const [entry] = await getMany([keys.pop()!])
        if (entry !== undefined) return [entry]
      }
      for (;;) {
        const entries = await found.next(count)
        const others = entries.filter(({ key }) => !added.has(key))
        if (others.length > 0 || entries.length === 0) return others
      }
    },
    close: () => found.close(),
  }
}
