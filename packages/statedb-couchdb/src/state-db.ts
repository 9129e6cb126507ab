import { hash } from 'node:crypto'
import {
  type ErasedValues,
  type Height,
  type IndexDefinition,
  STATE_PAGE_BYTES,
  StateError,
  type StateWrite,
} from '@heddle/api/state-db'
import { BoundedMap, Mutex } from '@heddle/api/utilities'
import {
  type Candidates,
  type JsonQuery,
  type QueryPosition,
  RemoteStateDB,
  type RowPage,
  readPages,
  type StateEntry,
  statePath,
  valueChecksum,
} from '@heddle/storage'
import { type CouchClient, errorName, fitting, Multipart } from './client.ts'
import {
  decodeBatch,
  decodeDocument,
  encodeBatch,
  encodeDocument,
  LEDGER_ID,
  type LedgerDocument,
  OVERSIZED_END,
  OVERSIZED_PREFIX,
  VALUE_PREFIX,
  VALUES_END,
  type ValueDocument,
} from './documents.ts'
import { compact, displacePurges, erasedIds, type Request } from './erasure.ts'
import { CouchQueries } from './queries.ts'

const MAX_DOCUMENTS_PER_REQUEST = 256
const MAX_CACHED_REVISIONS = 100_000
/** The revisions of longer IDs are not cached, which bounds the cache's memory. */
const MAX_CACHED_ID_LENGTH = 256
/** Marks the revision of a document that does not exist. The revision of its tombstone follows, if it has one. */
const ABSENT = '!'

/** A row of `_all_docs`. A requested ID that never existed has no value, and a deleted document is null. */
interface Row {
  readonly key: string
  readonly value?: { readonly rev: string; readonly deleted?: boolean }
  readonly doc?: ValueDocument | null
  readonly error?: string
}

const revisionOf = ({ value }: Row): string => (value === undefined ? ABSENT : value.deleted ? ABSENT + value.rev : value.rev)
const sizeOf = (entry: StateEntry | undefined): number => (entry?.value.length ?? 0) + (entry?.metadata?.length ?? 0)

/**
 * Returns the revision history with which a document is created. CouchDB accepts an ordinary creation over any tombstone, so one that
 * arrived late would bring back a key that a later block has deleted. With a revision that depends only on the content and the tombstone
 * before it, the late request repeats one that the server already has, and changes nothing.
 */
function revisionHistory(tombstone: string, fields: string): { start: number; ids: string[] } {
  const [depth = '0', parent] = tombstone === '' ? [] : tombstone.split('-')
  const ids = [hash('sha256', tombstone + fields).slice(0, 32), ...(parent === undefined ? [] : [parent])]
  return { start: Number(depth) + 1, ids }
}

/**
 * The state of one channel in one database.
 *
 * CouchDB updates only single documents atomically. A commit therefore first replaces the ledger document, with the save
 * point and the whole batch, and then writes the values. If it is interrupted, the batch is applied from that document
 * before anything is read.
 */
export class CouchStateDB extends RemoteStateDB {
  private readonly client: CouchClient
  private readonly name: string
  private readonly queries: CouchQueries
  /** Serializes commits and recovery. */
  private readonly mutex = new Mutex()
  /** The revisions that reads and writes have seen. An update must name the current one. */
  private readonly revisions = new BoundedMap<string, string>(MAX_CACHED_REVISIONS)
  /** The paths of the values that are too large for queries in the server. */
  private readonly oversized = new Set<string>()
  /** The IDs of the documents that recovery has written. An earlier request for one of them may still be on its way. */
  private readonly repeated = new BoundedMap<string, true>(MAX_CACHED_REVISIONS)
  /** The connections on which the save point has been checked. */
  private readonly trusted = new WeakSet<object>()
  private ledger: LedgerDocument
  private needsRecovery = true

  private constructor(client: CouchClient, name: string, ledger: LedgerDocument) {
    super(`the CouchDB database ${client.url}/${name}`, ledger.savePoint)
    this.client = client
    this.name = name
    this.ledger = ledger
    this.queries = new CouchQueries({
      request: async (method, path, body, expected, maxBytes) => {
        await this.recovered()
        return this.request(method, path, body, expected, maxBytes)
      },
      decode: (documents) => this.decodePage(documents),
      getMany: (namespace, keys, maxBytes) => this.getMany(namespace, keys, maxBytes),
      range: (namespace, start) => this.range(namespace, start, ''),
      oversized: this.oversized,
      shares: client,
    })
  }

  static async open(client: CouchClient, name: string, ledger: LedgerDocument): Promise<CouchStateDB> {
    const db = new CouchStateDB(client, name, ledger)
    await db.recovered()
    return db
  }

  async getMany(namespace: string, keys: readonly string[], maxBytes = Infinity): Promise<(StateEntry | undefined)[]> {
    await this.recovered()
    const ledger = this.ledger
    const ids = keys.map((key) => VALUE_PREFIX + statePath(namespace, key))
    const entries: (StateEntry | undefined)[] = []
    let bytes = 0
    for await (const row of this.rows(ids, true)) {
      // A revision from before a commit must not replace the one that the commit has cached.
      if (ledger === this.ledger) this.remember(row.key, revisionOf(row))
      entries.push(row.doc ? await this.decode(row.doc) : undefined)
      bytes += sizeOf(entries.at(-1))
      if (bytes >= maxBytes) break
    }
    return entries
  }

  setIndexes(namespace: string, indexes: readonly IndexDefinition[]): Promise<void> {
    return this.queries.setIndexes(namespace, indexes)
  }

  /** Purges the tombstones of the values, drops the last batch and removes all old revisions. */
  async erase(namespaces: readonly string[], values?: ErasedValues): Promise<void> {
    const request: Request = (...args) => this.request(...args)
    for await (const ids of erasedIds(request, namespaces, values)) await this.mutex.run(() => this.purge(ids))
    await displacePurges(request)
    const replaced = await this.mutex.run(async () => {
      await this.recover()
      const { _rev, savePoint } = this.ledger
      await this.replaceLedger(savePoint)
      this.needsRecovery = false
      return _rev!
    })
    await this.queries.compact()
    await compact(request, replaced)
  }

  protected async scan(from: string, to: string | undefined, limit: number): Promise<RowPage<StateEntry>> {
    await this.recovered()
    const { rows, isCut } = await this.readRows(VALUE_PREFIX + from, to === undefined ? VALUES_END : VALUE_PREFIX + to, limit)
    const entries = await this.decodePage(rows.map(({ doc }) => doc!))
    return { rows: entries, isCut: isCut || entries.length < rows.length }
  }

  protected find(namespace: string, query: JsonQuery, after: QueryPosition | undefined): Candidates | undefined {
    return this.queries.find(namespace, query, after)
  }

  protected readSavePoint(): Promise<Height | undefined> {
    return this.mutex.run(async () => {
      await this.recover()
      return (await this.readLedger()).savePoint
    })
  }

  protected write(writes: ReadonlyMap<string, StateWrite>, savePoint: Height, previous: Height | undefined): Promise<void> {
    return this.mutex.run(async () => {
      await this.recover()
      const { savePoint: stored } = this.ledger
      if (stored?.blockNumber !== previous?.blockNumber || stored?.txNumber !== previous?.txNumber)
        throw new StateError('STATE_DB_OUTCOME_UNKNOWN', `${this.label} has an unexpected save point`)
      try {
        await this.replaceLedger(savePoint, encodeBatch(writes))
        for (const request of this.requestsOf(writes.values())) await this.apply(request, new Map())
      } catch (cause) {
        if (!(cause instanceof StateError) || cause.duty !== 'retry') throw cause
        throw new StateError('STATE_DB_OUTCOME_UNKNOWN', cause.message, {}, { cause })
      }
      // Tells reads that overlapped this commit that their revisions may be old.
      this.ledger = { ...this.ledger }
      this.needsRecovery = false
    })
  }

  /** Purges those of some documents that are deleted. A tombstone stays where it may have to stop a late request; see `revisionHistory`. */
  private async purge(ids: readonly string[]): Promise<void> {
    await this.recover()
    const tombstones: Record<string, string[]> = {}
    for await (const { key, value } of this.rows(ids, false))
      if (value?.deleted && !this.repeated.has(key)) tombstones[key] = [value.rev]
    if (Object.keys(tombstones).length === 0) return
    await this.request('POST', '_purge', tombstones)
    for (const id of Object.keys(tombstones)) this.revisions.delete(id)
    // Tells reads that overlapped the purge that their revisions may be old.
    this.ledger = { ...this.ledger }
  }

  /** Changes the ledger document. The caller clears `needsRecovery` when the database agrees with it. */
  private async replaceLedger(savePoint: Height | undefined, batch?: Uint8Array): Promise<void> {
    const ledger = { ...this.ledger, savePoint, _attachments: undefined }
    const sent = batch === undefined ? ledger : new Multipart(ledger, batch)
    this.needsRecovery = true
    const { status, body } = await this.client.request<{ rev: string }>('PUT', `${this.name}/${LEDGER_ID}`, sent, [404, 409])
    // Recovery finds out why: an earlier attempt arrived late, the server has lost data, or there is another writer.
    if (status >= 400) throw new StateError('STATE_DB_UNAVAILABLE', `${this.label} has changed unexpectedly`)
    this.ledger = { ...ledger, _rev: body.rev }
  }

  private async readLedger(): Promise<LedgerDocument> {
    this.assertOpen()
    const { body } = await this.client.request<LedgerDocument>('GET', `${this.name}/${LEDGER_ID}`, undefined, [404])
    if (body.owner === this.ledger.owner) return body
    throw new StateError('STATE_DB_DIVERGED', `${this.label} was deleted or replaced; restart the peer`)
  }

  /** Waits for a commit in flight, and finishes one that was interrupted. */
  private async recovered(): Promise<void> {
    if (this.needsRecovery) await this.mutex.run(() => this.recover())
  }

  private async recover(): Promise<void> {
    if (!this.needsRecovery) return
    let ledger!: LedgerDocument
    await this.checkSavePoint(async () => {
      ledger = await this.readLedger()
      return ledger.savePoint
    })
    this.revisions.clear()
    const markers = readPages<Row>((last, limit) =>
      this.readRows(last ? `${last.key}\0` : OVERSIZED_PREFIX, OVERSIZED_END, limit),
    )
    for (let page = await markers.next(Infinity); page.length > 0; page = await markers.next(Infinity))
      for (const { key } of page) this.oversized.add(key.slice(OVERSIZED_PREFIX.length))

    for (const request of this.requestsOf(await this.lastBatch(ledger))) {
      const ids = request.map(({ namespace, key }) => VALUE_PREFIX + statePath(namespace, key))
      const stored: { checksum: number | undefined; blockNumber: number | undefined }[] = []
      const revisions = new Map<string, string>()
      for await (const row of this.rows(ids, true)) {
        stored.push({ checksum: row.doc?.checksum, blockNumber: row.doc?.version?.blockNumber })
        revisions.set(row.key, revisionOf(row))
      }
      // If another process has begun a later batch, these documents must not be reverted.
      if ((await this.readLedger())._rev !== ledger._rev) throw this.changedDuring('recovery')
      const missing = request.filter(({ namespace, key, value, metadata, version }, i) => {
        const checksum = value && valueChecksum(namespace, key, value, metadata, version)
        return stored[i]!.checksum !== checksum || stored[i]!.blockNumber !== (value && version.blockNumber)
      })
      for (const { namespace, key, value } of missing)
        if (value !== undefined) this.repeated.set((VALUE_PREFIX + statePath(namespace, key)).toWellFormed(), true)
      await this.apply(missing, revisions)
    }
    this.ledger = { ...ledger, _attachments: undefined }
    this.needsRecovery = false
  }

  private async lastBatch({ _rev, _attachments }: LedgerDocument): Promise<Iterable<StateWrite>> {
    if (_attachments === undefined) return []
    const path = `${this.name}/${LEDGER_ID}/bytes?rev=${_rev}`
    const { status, body } = await this.client.request<Buffer>('GET', path, undefined, [404])
    if (status === 404) throw this.changedDuring('recovery')
    return decodeBatch(body).values()
  }

  private changedDuring(activity: string): StateError {
    return new StateError('STATE_DB_UNAVAILABLE', `${this.label} has changed during ${activity}`)
  }

  /** Writes the documents of one element of `requestsOf`. */
  private async apply(writes: readonly StateWrite[], revisions: Map<string, string>): Promise<void> {
    // By ID, the fields of a document, or undefined to delete it.
    const [marked, values, unmarked] = [1, 2, 3].map(() => new Map<string, string | undefined>())
    for (const write of writes) {
      const path = statePath(write.namespace, write.key)
      const { fields, isOversized = false } = write.value === undefined ? {} : encodeDocument(write as StateEntry)
      values!.set(VALUE_PREFIX + path, fields)
      if (isOversized) marked!.set(OVERSIZED_PREFIX + path, '"oversized":true')
      else if (this.oversized.has(path)) unmarked!.set(OVERSIZED_PREFIX + path, undefined)
    }
    // In this order, an interruption never leaves an oversized value without its marker.
    await this.put(marked!, revisions)
    for (const id of marked!.keys()) this.oversized.add(id.slice(OVERSIZED_PREFIX.length))
    await this.put(values!, revisions)
    await this.put(unmarked!, revisions)
    for (const id of unmarked!.keys()) this.oversized.delete(id.slice(OVERSIZED_PREFIX.length))
  }

  private async put(documents: ReadonlyMap<string, string | undefined>, revisions: Map<string, string>): Promise<void> {
    for (const id of documents.keys()) if (this.revisions.has(id)) revisions.set(id, this.revisions.get(id)!)
    const unknown = [...documents.keys()].filter((id) => !revisions.has(id))
    for await (const row of this.rows(unknown, false)) revisions.set(row.key, revisionOf(row))
    const [created, changed]: [string[], string[]] = [[], []]
    const createdRevisions = new Map<string, string>()
    for (const [id, fields] of documents) {
      const revision = revisions.get(id)!
      const start = `{"_id":${JSON.stringify(id.toWellFormed())}`
      if (!revision.startsWith(ABSENT)) changed.push(`${start},"_rev":"${revision}",${fields ?? '"_deleted":true'}}`)
      else if (fields !== undefined) {
        const history = revisionHistory(revision.slice(ABSENT.length), fields)
        createdRevisions.set(id, `${history.start}-${history.ids[0]}`)
        created.push(`${start},"_revisions":${JSON.stringify(history)},${fields}}`)
      }
    }
    // Neither may still be on its way when the failure of the other starts a recovery.
    const outcomes = await Promise.allSettled([this.bulk(changed, true), this.bulk(created, false)])
    for (const outcome of outcomes) {
      if (outcome.status === 'rejected') throw outcome.reason
      for (const { id, rev } of outcome.value) this.remember(id, documents.get(id) === undefined ? ABSENT + rev : rev)
    }
    for (const [id, revision] of createdRevisions) this.remember(id, revision)
  }

  /** @param isNewEdit whether the server chooses the revisions. Otherwise it returns no results. */
  private async bulk(docs: readonly string[], isNewEdit: boolean): Promise<readonly { id: string; rev: string }[]> {
    if (docs.length === 0) return []
    type Result = { id: string; rev: string; error?: string }
    const results = await this.request<Result[]>('POST', '_bulk_docs', `{"new_edits":${isNewEdit},"docs":[${docs}]}`)
    const { error } = results.find((each) => each.error !== undefined) ?? {}
    if (error === undefined) return results
    // After a conflict, recovery reads the revisions again.
    const code = error === 'forbidden' ? 'STATE_DB_FAILED' : 'STATE_DB_UNAVAILABLE'
    throw new StateError(code, `${this.label} refused a document: ${errorName(error)}`)
  }

  private remember(id: string, revision: string): void {
    if (id.length <= MAX_CACHED_ID_LENGTH) this.revisions.set(id, revision)
  }

  /** Returns one row for each ID. IDs are always sent in a request's body, because the length of a URL is limited. */
  private async *rows(ids: readonly string[], withDocuments: boolean, attachments = false): AsyncGenerator<Row, undefined> {
    let limit = MAX_DOCUMENTS_PER_REQUEST
    for (let at = 0; at < ids.length; ) {
      let length = 0
      const wanted = ids.slice(at, at + limit).filter((id, i) => {
        length += id.length
        return i === 0 || length <= STATE_PAGE_BYTES
      })
      const { result: rows, isCut } = await fitting(wanted.length, async (count, maxBytes) => {
        const keys = wanted.slice(0, count).map((id) => id.toWellFormed())
        const body = { keys, include_docs: withDocuments, attachments }
        const { rows } = await this.request<{ rows: Row[] }>('POST', '_all_docs', body, [], maxBytes)
        // A failed read must never pass for an absent key.
        if (rows.length !== count || rows.some(({ error }) => error !== undefined && error !== 'not_found'))
          throw new StateError('STATE_DB_UNAVAILABLE', `${this.label} did not return all requested documents`)
        return rows
      })
      yield* rows
      at += rows.length
      limit = isCut ? rows.length : Math.min(2 * limit, MAX_DOCUMENTS_PER_REQUEST)
    }
  }

  private async readRows(from: string, to: string, limit: number): Promise<{ rows: Row[]; isCut: boolean }> {
    const range = { start_key: from.toWellFormed(), end_key: to.toWellFormed(), inclusive_end: false, include_docs: true }
    const { result, isCut } = await fitting(limit, (count, maxBytes) =>
      this.request<{ rows: Row[] }>('POST', '_all_docs', { ...range, limit: count }, [], maxBytes),
    )
    return { rows: result.rows, isCut: isCut && result.rows.length > 0 }
  }

  /** Decodes and verifies a document, and fetches its attachments for that. */
  private async decode(found: ValueDocument): Promise<StateEntry> {
    const document = found._attachments === undefined ? found : (await this.rows([found._id], true, true).next()).value!.doc
    if (!document) throw this.changedDuring('a read')
    return this.verified(decodeDocument(document), document.checksum)
  }

  private async decodePage(documents: readonly ValueDocument[]): Promise<StateEntry[]> {
    const entries: StateEntry[] = []
    for (let bytes = 0; entries.length < documents.length && bytes < STATE_PAGE_BYTES; bytes += sizeOf(entries.at(-1)))
      entries.push(await this.decode(documents[entries.length]!))
    return entries
  }

  private async request<T>(
    method: string,
    path: string,
    body?: object | string,
    expected?: readonly number[],
    maxBytes?: number,
  ): Promise<T> {
    this.assertOpen()
    const reply = await this.client.request<T>(method, `${this.name}/${path}`, body, expected, maxBytes)
    if (!this.trusted.has(reply.connection)) {
      await this.checkSavePoint(async () => (await this.readLedger()).savePoint)
      this.trusted.add(reply.connection)
    }
    return reply.body
  }
}
