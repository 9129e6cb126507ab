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
  findInIndexes,
  type IndexedSource,
  type JsonQuery,
  type QueryPosition,
  RemoteStateDB,
  type RowPage,
  type StateEntry,
  statePath,
  statePathEnd,
  valueChecksum,
} from '@heddle/storage'
import {
  assertAnswered,
  ledgerIn,
  MAX_DOCUMENTS_PER_REQUEST,
  type Query,
  type Results,
  type Row,
  rowsBetween,
  rowsOf,
  WITNESSES,
} from './checked-reads.ts'
import { type CouchClient, Multipart } from './client.ts'
import { DocumentWriter, MAX_CACHED_REVISIONS, revisionOf } from './document-writer.ts'
import {
  decodeBatch,
  decodeDocument,
  encodeBatch,
  encodeDocument,
  LEDGER_ID,
  type LedgerDocument,
  VALUE_PREFIX,
  VALUES_END,
  type ValueDocument,
} from './documents.ts'
import { compact, displacePurges, erasedIds } from './erasure.ts'
import { CouchIndexes, type ViewRow, WITNESS_RANGE } from './indexes.ts'

const idOf = ({ namespace, key }: { namespace: string; key: string }): string => VALUE_PREFIX + statePath(namespace, key)
const sizeOf = (entry: StateEntry | undefined): number => (entry?.value.length ?? 0) + (entry?.metadata?.length ?? 0)
/** Returns the last save point whose documents are all written. */
const completed = (ledger: LedgerDocument): Height | undefined => (ledger._attachments ? ledger.previous : ledger.savePoint)
/** An update sequence begins with the number of updates that the database has had. */
const updatesIn = (sequence: string | undefined): number => Number.parseInt(sequence ?? '', 10)

/**
 * The state of one channel in one database.
 *
 * CouchDB updates only single documents atomically. A commit therefore first replaces the ledger document, with the save
 * point and the whole batch, then writes the values, and then removes the batch. If it is interrupted, the batch is applied
 * from that document before anything is read.
 */
export class CouchStateDB extends RemoteStateDB {
  private readonly client: CouchClient
  private readonly name: string
  private readonly indexes: CouchIndexes
  private readonly writer: DocumentWriter
  /** Serializes all writes. */
  private readonly mutex = new Mutex()
  /** The IDs of the documents that recovery has written. An earlier request for one of them may still be on its way. */
  private readonly repeated = new BoundedMap<string, true>(MAX_CACHED_REVISIONS)
  private ledger: LedgerDocument
  /** The number of updates that the database was last seen to have had. */
  private seenUpdates = 0
  /** The ledger document was written after this many updates. A replica that lacks any of them has had fewer. */
  private updates = 0
  private needsRecovery = true

  private constructor(client: CouchClient, name: string, ledger: LedgerDocument) {
    super(`the CouchDB database ${client.url}/${name}`, ledger.savePoint)
    this.client = client
    this.name = name
    this.ledger = ledger
    this.writer = new DocumentWriter(this.label, this.request)
    const deps = {
      request: this.request,
      readView: this.readView.bind(this),
      addEntries: this.addEntries.bind(this),
      record: async (change: () => void) => void (await this.rewriteLedger(change)),
    }
    this.indexes = new CouchIndexes(deps, ledger)
  }

  static async open(client: CouchClient, name: string, ledger: LedgerDocument): Promise<CouchStateDB> {
    const db = new CouchStateDB(client, name, ledger)
    await db.recovered()
    return db
  }

  async getMany(namespace: string, keys: readonly string[], maxBytes = Infinity): Promise<(StateEntry | undefined)[]> {
    await this.recovered()
    const ledger = this.ledger
    const ids = keys.map((key) => idOf({ namespace, key }))
    const entries: (StateEntry | undefined)[] = []
    let bytes = 0
    for await (const row of rowsOf(this.atSavePoint, ids, true)) {
      // A revision from before a write must not replace the one that the write has cached.
      if (ledger === this.ledger && !this.needsRecovery) this.writer.remember(row.key, revisionOf(row))
      entries.push(row.doc ? await this.decode(row.doc) : undefined)
      bytes += sizeOf(entries.at(-1))
      if (bytes >= maxBytes) break
    }
    return entries
  }

  setIndexes(namespace: string, indexes: readonly IndexDefinition[]): Promise<void> {
    return this.indexes.set(namespace, indexes)
  }

  /** Purges the tombstones of the values and removes all old revisions, including those with a batch. */
  async erase(namespaces: readonly string[], values?: ErasedValues): Promise<void> {
    for await (const ids of erasedIds(this.request, namespaces, values)) await this.change(() => this.purge(ids))
    await displacePurges(this.request)
    const replaced = await this.rewriteLedger()
    await this.indexes.compact()
    await compact(this.request, replaced)
  }

  protected async scan(from: string, to: string | undefined, limit: number): Promise<RowPage<StateEntry>> {
    await this.recovered()
    const end = to === undefined ? VALUES_END : VALUE_PREFIX + to
    const { rows, isCut } = await rowsBetween(this.atSavePoint, VALUE_PREFIX + from, end, limit)
    const entries = await this.decodePage(rows)
    return { rows: entries, isCut: isCut || entries.length < rows.length }
  }

  protected find(namespace: string, query: JsonQuery, after: QueryPosition | undefined): Candidates | undefined {
    const source: IndexedSource = {
      indexes: this.indexes.built(namespace),
      scan: (index, range) => this.indexes.scan(namespace, index, range),
      getMany: (keys, maxBytes) => this.getMany(namespace, keys, maxBytes),
      range: (start) => this.range(namespace, start, ''),
    }
    return findInIndexes(source, query, after)
  }

  protected readSavePoint(): Promise<Height | undefined> {
    return this.mutex.run(async () => {
      await this.recover()
      return completed(await this.readLedger())
    })
  }

  protected async write(writes: ReadonlyMap<string, StateWrite>, savePoint: Height, previous: Height | undefined): Promise<void> {
    await this.change(async () => {
      const { savePoint: stored } = this.ledger
      if (stored?.blockNumber !== previous?.blockNumber || stored?.txNumber !== previous?.txNumber)
        throw new StateError('STATE_DB_OUTCOME_UNKNOWN', `${this.label} has an unexpected save point`)
      try {
        await this.replaceLedger({ savePoint, previous }, encodeBatch(writes))
        for (const request of this.requestsOf(writes.values())) await this.apply(request)
        await this.replaceLedger()
      } catch (cause) {
        if (!(cause instanceof StateError) || cause.duty !== 'retry') throw cause
        throw new StateError('STATE_DB_OUTCOME_UNKNOWN', cause.message, {}, { cause })
      }
    })
  }

  /** Runs a task that writes. Reads wait for it, and for a recovery if it fails. */
  private change<T>(task: () => Promise<T>): Promise<T> {
    return this.mutex.run(async () => {
      await this.recover()
      this.needsRecovery = true
      const result = await task()
      // Tells reads that overlapped the task that their revisions may be old.
      this.ledger = { ...this.ledger }
      this.needsRecovery = false
      return result
    })
  }

  /** Writes the ledger document with the same save point, and returns the revision that it has replaced. */
  private rewriteLedger(before?: () => void): Promise<string> {
    return this.change(async () => {
      const { _rev } = this.ledger
      before?.()
      await this.replaceLedger()
      return _rev!
    })
  }

  /** Purges those of some documents that are deleted. A tombstone stays where it may have to stop a late request; see `revisionHistory`. */
  private async purge(ids: readonly string[]): Promise<void> {
    const tombstones: Record<string, string[]> = {}
    for await (const { key, value } of rowsOf(this.atRevision, ids, false))
      if (value?.deleted && !this.repeated.has(key)) tombstones[key] = [value.rev]
    if (Object.keys(tombstones).length === 0) return
    await this.request('POST', '_purge', tombstones)
    for (const id of Object.keys(tombstones)) this.writer.revisions.delete(id)
  }

  private addEntries(namespace: string, start: string): Promise<string | undefined> {
    return this.change(async () => {
      const [from, to] = [idOf({ namespace, key: start }), VALUE_PREFIX + statePathEnd(namespace)]
      const { rows } = await rowsBetween(this.atRevision, from, to, MAX_DOCUMENTS_PER_REQUEST)
      const values = await this.decodePage(rows)
      const lacking = values.filter((value, i) =>
        Object.entries(this.indexes.entriesOf(value)).some(([id, entry]) => rows[i]!.doc!.entries?.[id] !== entry),
      )
      await this.apply(lacking, new Map(rows.map((row) => [row.key, revisionOf(row)])))
      return values.length === 0 ? undefined : `${values.at(-1)!.key}\0`
    })
  }

  private async replaceLedger(fields?: Partial<LedgerDocument>, batch?: Uint8Array): Promise<void> {
    const recorded = this.indexes.recorded(Number.parseInt(this.ledger._rev!, 10))
    const ledger = { ...this.ledger, ...recorded, previous: undefined, ...fields, _attachments: undefined }
    const sent = batch === undefined ? ledger : new Multipart(ledger, batch)
    const { status, body } = await this.client.request<{ rev: string }>('PUT', `${this.name}/${LEDGER_ID}`, sent, [404, 409])
    // Recovery finds out why: an earlier attempt arrived late, the server has lost data, or there is another writer.
    if (status >= 400) throw new StateError('STATE_DB_UNAVAILABLE', `${this.label} has changed unexpectedly`)
    this.ledger = { ...ledger, _rev: body.rev }
    this.updates = this.seenUpdates
  }

  /** Waits for a commit in flight, and finishes one that was interrupted. */
  private async recovered(): Promise<void> {
    if (this.needsRecovery) await this.mutex.run(() => this.recover())
  }

  private async recover(): Promise<void> {
    if (!this.needsRecovery) return
    const ledger = await this.checkedRead(() => this.readLedger().then((found) => [found.savePoint, found]))
    this.ledger = ledger
    this.writer.revisions.clear()
    for (const request of this.requestsOf(await this.lastBatch(ledger))) {
      const missing: StateWrite[] = []
      const revisions = new Map<string, string>()
      for await (const row of rowsOf(this.atRevision, request.map(idOf), true)) {
        const write = request[revisions.size]!
        const { namespace, key, value, metadata, version } = write
        revisions.set(idOf(write), revisionOf(row))
        const checksum = value && valueChecksum(namespace, key, value, metadata, version)
        if (row.doc?.checksum === checksum && row.doc?.version?.blockNumber === (value && version.blockNumber)) continue
        missing.push(write)
        if (value !== undefined) this.repeated.set(row.key, true)
      }
      await this.apply(missing, revisions)
    }
    // An index that has changed in memory may not be recorded yet.
    const isRecorded = Object.keys(this.indexes.recorded(0).entries!).every((id) => ledger.entries?.[id] !== undefined)
    if (ledger._attachments !== undefined || !isRecorded) await this.replaceLedger()
    this.needsRecovery = false
  }

  private async lastBatch({ _rev, _attachments }: LedgerDocument): Promise<Iterable<StateWrite>> {
    if (_attachments === undefined) return []
    const path = `${this.name}/${LEDGER_ID}/bytes?rev=${_rev}`
    const { status, body } = await this.client.request<Buffer>('GET', path, undefined, [404])
    if (status === 404) throw this.changedDuring('recovery')
    return decodeBatch(body).values()
  }

  private apply(writes: readonly StateWrite[], revisions?: Map<string, string>): Promise<void> {
    const encode = (write: StateWrite) => write.value && encodeDocument(write as StateEntry, this.indexes.entriesOf(write))
    return this.writer.put(this.atRevision, new Map(writes.map((write) => [idOf(write), encode(write)])), revisions)
  }

  /** Decodes and verifies a document, and fetches its attachments for that. */
  private async decode(found: ValueDocument): Promise<StateEntry> {
    const document = found._attachments ? (await rowsOf(this.atSavePoint, [found._id], true, true).next()).value!.doc : found
    if (!document) throw this.changedDuring('a read')
    return this.verified(decodeDocument(document), document.checksum)
  }

  /** Decodes the first documents, up to `STATE_PAGE_BYTES`. */
  private async decodePage(rows: readonly Row[]): Promise<StateEntry[]> {
    const entries: StateEntry[] = []
    for (let bytes = 0; entries.length < rows.length && bytes < STATE_PAGE_BYTES; bytes += sizeOf(entries.at(-1)))
      entries.push(await this.decode(rows[entries.length]!.doc!))
    return entries
  }

  /** For reads, which may overlap a commit. */
  private readonly atSavePoint: Query = (queries, maxBytes) =>
    this.checkedRead(async () => {
      const { ledger, results } = await this.witnessed(queries, maxBytes)
      return [completed(ledger), results]
    })

  /** For the task that writes. If another process has begun a later batch, its documents must not be reverted. */
  private readonly atRevision: Query = async (queries, maxBytes) => {
    const { ledger, results } = await this.witnessed([...queries, { limit: 0, update_seq: true }], maxBytes)
    if (ledger._rev !== this.ledger._rev) throw this.changedDuring('a write')
    this.seenUpdates = updatesIn(results.at(-1)!.update_seq)
    return results
  }

  private async readLedger(): Promise<LedgerDocument> {
    const { ledger, results } = await this.witnessed([{ limit: 0, update_seq: true }])
    if (ledger._rev === this.ledger._rev) this.seenUpdates = updatesIn(results[0]!.update_seq)
    return ledger
  }

  private async witnessed(wanted: Parameters<Query>[0], maxBytes?: number): Promise<Results & { ledger: LedgerDocument }> {
    const queries = [WITNESSES, ...wanted]
    const response = await this.request<Results>('POST', '_all_docs/queries', { queries }, [], maxBytes)
    assertAnswered(this.label, queries, response)
    const [witnesses, ...results] = response.results
    const ledger = ledgerIn(witnesses!.rows)
    if (ledger === undefined || ledger.origin !== this.ledger.origin) throw this.replaced()
    return { ledger, results }
  }

  /** A view cannot return a local document, so its number of updates stands in for the origin. */
  private async readView(path: string, range: object, maxBytes: number): Promise<ViewRow[]> {
    await this.recovered()
    const witness = { ...WITNESS_RANGE, include_docs: true, update_seq: true }
    const queries = [witness, range].map((query) => ({ ...query, reduce: false }))
    const read = async (): Promise<[Height | undefined, ViewRow[]]> => {
      const { updates } = this
      const response = await this.request<Results>('POST', `${path}/queries`, { queries }, [], maxBytes)
      assertAnswered(this.label, [{}, {}], response)
      const [first, found] = response.results
      const ledger = first!.rows[0]?.doc as LedgerDocument | undefined
      if (!ledger || ledger.origin !== this.ledger.origin || updatesIn(first!.update_seq) <= updates) throw this.replaced()
      return [completed(ledger), found!.rows as unknown as ViewRow[]]
    }
    return this.client.views.run(() => this.checkedRead(read))
  }

  private readonly request = async <T>(
    method: string,
    path: string,
    body?: object | string,
    expected: readonly number[] = [],
    maxBytes?: number,
  ): Promise<T> => {
    this.assertOpen()
    const reply = await this.client.request<T>(method, `${this.name}/${path}`, body, [404, ...expected], maxBytes)
    if (reply.status !== 404 || expected.includes(404)) return reply.body
    // A proxy that has no server answers with 404 too.
    if ((reply.body as { error?: string }).error === 'not_found') throw this.replaced()
    throw new StateError('STATE_DB_UNAVAILABLE', `${this.label} was not found by a proxy`)
  }

  private replaced(): StateError {
    return new StateError('STATE_DB_DIVERGED', `${this.label} was deleted, emptied or replaced by a copy`)
  }

  private changedDuring(activity: string): StateError {
    return new StateError('STATE_DB_UNAVAILABLE', `${this.label} has changed during ${activity}`)
  }
}
