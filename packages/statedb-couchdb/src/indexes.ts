import { createHash } from 'node:crypto'
import type { IndexDefinition, StateWrite } from '@heddle/api/state-db'
import { asBuffer, Mutex } from '@heddle/api/utilities'
import { documentOf, type IndexRange, type IndexRow, type IndexScan, OrderedIndex, readPages, statePath } from '@heddle/storage'
import { fitting } from './client.ts'
import { type LedgerDocument, VALUE_PREFIX } from './documents.ts'
import type { Request } from './erasure.ts'

/** The name of the one index in each design document. */
const VIEW = 'index'
/** Selects the ledger document in an index. Its entry is a number, which sorts before the text of all other entries. */
export const WITNESS_RANGE = { start_key: [0], end_key: [''], inclusive_end: false }

/** A row of a Mango index. */
export interface ViewRow {
  readonly id: string
  readonly key: readonly [string]
}

/** What indexes need from their database. */
export interface IndexDeps {
  readonly request: Request
  /** Reads rows of a view, and checks the save point in the same response. */
  readView(path: string, range: object, maxBytes: number): Promise<ViewRow[]>
  /** Gives some values of a namespace their entries, between two commits. Returns the key to continue at, if any. */
  addEntries(namespace: string, start: string): Promise<string | undefined>
  /** Runs a change between two commits, and then writes `recorded` to the ledger document. */
  record(change: () => void): Promise<void>
}

interface Index {
  readonly id: string
  ordered: OrderedIndex
  isBuilt: boolean
}

const digest = (value: unknown): string => createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 12)
const designPrefix = (namespace: string): string => `${namespace.replace(/[^\w-]/g, '_').slice(0, 64)}-${digest(namespace)}-`
/** It depends only on the entries, so an unchanged index is never built again. */
const idOf = (namespace: string, { id }: OrderedIndex): string => `i${digest(namespace)}${id}`
const viewPath = (namespace: string, id: string): string => `_design/${designPrefix(namespace)}${id}/_view/${VIEW}`
export const isIndexDocument = (id: string): boolean => /^_design\/[\w-]*-[0-9a-f]{12}-i?[0-9a-f]{12,}$/.test(id)
const hex = (bytes: Uint8Array): string => asBuffer(bytes).toString('hex')

/**
 * The indexes of a database. CouchDB orders text with the ICU library that it was built with, which need not agree with the peer's. So
 * the peer computes each entry and stores it in the value's document as hex digits, which every ICU orders alike. A Mango index lists them.
 */
export class CouchIndexes {
  private readonly deps: IndexDeps
  private readonly changes = new Mutex()
  /** The indexes that commits maintain, by namespace. */
  private readonly byNamespace = new Map<string, Index[]>()

  /** Adopts the indexes that a ledger document records, except those in another encoding. */
  constructor(deps: IndexDeps, { indexes = {} }: LedgerDocument) {
    this.deps = deps
    for (const [id, { namespace, definition }] of Object.entries(indexes)) {
      const ordered = new OrderedIndex(JSON.parse(definition))
      if (idOf(namespace, ordered) === id)
        this.byNamespace.set(namespace, [...this.of(namespace), { id, ordered, isBuilt: true }])
    }
  }

  /**
   * Returns the fields of the ledger document that list the built indexes.
   *
   * @param entry differs with each revision, because a view reports the sequence at which its rows last changed
   */
  recorded(entry: number): Pick<LedgerDocument, 'indexes' | 'entries'> {
    const built = [...this.byNamespace].flatMap(([namespace, indexes]) =>
      indexes.flatMap(({ id, ordered, isBuilt }) =>
        isBuilt ? { id, namespace, definition: JSON.stringify(ordered.definition) } : [],
      ),
    )
    return {
      indexes: Object.fromEntries(built.map(({ id, ...index }) => [id, index])),
      entries: Object.fromEntries(built.map(({ id }) => [id, entry])),
    }
  }

  built(namespace: string): OrderedIndex[] {
    return this.of(namespace).flatMap(({ ordered, isBuilt }) => (isBuilt ? ordered : []))
  }

  /** Returns the entries of a value, by the ID of their index. */
  entriesOf({ namespace, key, value }: StateWrite): Record<string, string> {
    const indexes = this.of(namespace)
    const document = value && indexes.length > 0 ? documentOf(key, value) : undefined
    const entries = indexes.map(({ id, ordered }) => [id, ordered.entry(document)] as const)
    return Object.fromEntries(entries.flatMap(([id, entry]) => (entry === undefined ? [] : [[id, hex(entry)]])))
  }

  set(namespace: string, definitions: readonly IndexDefinition[]): Promise<void> {
    const { request, record, addEntries } = this.deps
    return this.changes.run(async () => {
      const wanted = new Map(definitions.map((each) => new OrderedIndex(each)).map((each) => [idOf(namespace, each), each]))
      const isBuilt = (id: string): boolean => this.of(namespace).some((index) => index.id === id && index.isBuilt)
      const indexes = [...wanted].map(([id, ordered]) => ({ id, ordered, isBuilt: isBuilt(id) }))
      if (indexes.length + this.of(namespace).length > 0) await record(() => this.byNamespace.set(namespace, indexes))
      const prefix = designPrefix(namespace)
      const obsolete = (await this.designs()).filter((name) => name.startsWith(prefix) && !wanted.has(name.slice(prefix.length)))
      for (const name of obsolete) await request('DELETE', `_index/${name}/json/${VIEW}`)
      if (obsolete.length > 0) await request('POST', '_view_cleanup', {})
      const isNew = indexes.some((index) => !index.isBuilt)
      for (let start = isNew ? '' : undefined; start !== undefined; ) start = await addEntries(namespace, start)
      for (const { id } of indexes) {
        await request('POST', '_index', { ddoc: prefix + id, name: VIEW, type: 'json', index: { fields: [`entries.${id}`] } })
        await this.awaitBuild(prefix + id)
      }
      if (!isNew) return
      // A query needs the entry of the ledger document, so it may use an index only once that is written.
      await record(() => {
        for (const index of indexes) index.isBuilt = true
      })
    })
  }

  /** Starts removing old entries from the files of the indexes. */
  async compact(): Promise<void> {
    for (const name of await this.designs()) {
      await this.awaitBuild(name)
      await this.deps.request('POST', `_compact/${name}`, {})
    }
  }

  /** Reads an index as a view, because `_find` can neither resume at a given row nor return the save point. */
  scan(namespace: string, index: OrderedIndex, { from, to, descending, after }: IndexRange): IndexScan {
    const idPrefix = VALUE_PREFIX + statePath(namespace, '')
    const [low, high] = [hex(from), hex(to)]
    return readPages<IndexRow>(async (last = after, limit) => {
      const [edge, end] = descending ? [high, low] : [low, high]
      const isInside = last !== undefined && (descending ? hex(last.entry) < high : hex(last.entry) >= low)
      const [start, id] = isInside ? [hex(last.entry), (idPrefix + last.key).toWellFormed()] : [edge, undefined]
      // CouchDB refuses a range that ends before it starts.
      if (descending ? start < end : start >= end) return []
      const range = { start_key: [start], start_key_doc_id: id, end_key: [end], inclusive_end: descending, descending }
      const { result, isCut } = await fitting(limit, (count, maxBytes) =>
        this.deps.readView(viewPath(namespace, idOf(namespace, index)), { ...range, limit: count + 1 }, maxBytes),
      )
      // The document of the first row may have moved further on since it was read.
      const following = result.filter((row) => row.id !== id || row.key[0] !== start).slice(0, limit)
      const rows = following.map((row) => ({ entry: Buffer.from(row.key[0], 'hex'), key: row.id.slice(idPrefix.length) }))
      return { rows, isCut: isCut && rows.length > 0 }
    })
  }

  private of(namespace: string): Index[] {
    return this.byNamespace.get(namespace) ?? []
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
