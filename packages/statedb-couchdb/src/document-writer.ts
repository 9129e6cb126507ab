import { hash, randomUUID } from 'node:crypto'
import { StateError } from '@heddle/api/state-db'
import { BoundedMap } from '@heddle/api/utilities'
import { type Query, type Row, rowsOf } from './checked-reads.ts'
import { errorName } from './client.ts'
import { withoutEntries } from './documents.ts'
import type { Request } from './erasure.ts'

export const MAX_CACHED_REVISIONS = 100_000
/** The revisions of longer IDs are not cached, which bounds the cache's memory. */
const MAX_CACHED_ID_LENGTH = 256
/** Marks the revision of a document that does not exist. The revision of its tombstone follows, if it has one. */
const ABSENT = '!'

export const revisionOf = ({ value }: Row): string =>
  value === undefined ? ABSENT : value.deleted ? ABSENT + value.rev : value.rev

/**
 * Returns the revision history with which a document is created. CouchDB accepts an ordinary creation over any tombstone, so one that
 * arrived late would bring back a key that a later block has deleted. With a revision that depends only on the content and the tombstone
 * before it, the late request repeats one that the server already has, and changes nothing.
 */
function revisionHistory(tombstone: string, fields: string): { start: number; ids: string[] } {
  const [depth = '0', parent] = tombstone === '' ? [] : tombstone.split('-')
  const ids = [hash('sha256', tombstone + withoutEntries(fields)).slice(0, 32), ...(parent === undefined ? [] : [parent])]
  return { start: Number(depth) + 1, ids }
}

/** Writes documents in bulk, and confirms that they have reached the peer's own database. */
export class DocumentWriter {
  /** The revisions that reads and writes have seen. An update must name the current one. */
  readonly revisions = new BoundedMap<string, string>(MAX_CACHED_REVISIONS)
  private readonly label: string
  private readonly request: Request

  constructor(label: string, request: Request) {
    this.label = label
    this.request = request
  }

  remember(id: string, revision: string): void {
    if (id.length <= MAX_CACHED_ID_LENGTH) this.revisions.set(id, revision)
  }

  /**
   * CouchDB cannot make a write depend on another document, and its response does not say which server has sent it. Each request
   * therefore also writes a receipt, which a checked read must find afterward.
   *
   * @param documents by ID, the fields of a document, or undefined to delete it
   * @param revisions those that the caller has read
   */
  async put(
    query: Query,
    documents: ReadonlyMap<string, string | undefined>,
    revisions = new Map<string, string>(),
  ): Promise<void> {
    for (const id of documents.keys())
      if (!revisions.has(id) && this.revisions.has(id)) revisions.set(id, this.revisions.get(id)!)
    const unknown = [...documents.keys()].filter((id) => !revisions.has(id))
    let answered = 0
    for await (const row of rowsOf(query, unknown, false)) revisions.set(unknown[answered++]!, revisionOf(row))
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
    const receipt = randomUUID()
    const requests = [
      { id: '_local/changed', docs: changed },
      { id: '_local/created', docs: created },
    ].filter(({ docs }) => docs.length > 0)
    if (requests.length === 0) return
    // Neither may still be on its way when the failure of the other starts a recovery.
    const outcomes = await Promise.allSettled(
      requests.map(({ id, docs }) => this.bulk([...docs, JSON.stringify({ _id: id, _rev: '0-1', receipt })], docs === changed)),
    )
    for (const outcome of outcomes) {
      if (outcome.status === 'rejected') throw outcome.reason
      for (const { id, rev } of outcome.value)
        if (documents.has(id)) this.remember(id, documents.get(id) === undefined ? ABSENT + rev : rev)
    }
    for (const [id, revision] of createdRevisions) this.remember(id, revision)
    const receiptIds = requests.map(({ id }) => id)
    for await (const { doc } of rowsOf(query, receiptIds, true))
      if ((doc as { receipt?: string } | undefined)?.receipt !== receipt)
        throw new StateError('STATE_DB_UNAVAILABLE', `${this.label} lacks documents that a server has accepted`)
  }

  /** @param isNewEdit whether the server chooses the revisions. Otherwise it returns no results. */
  private async bulk(docs: readonly string[], isNewEdit: boolean): Promise<readonly { id: string; rev: string }[]> {
    type Result = { id: string; rev: string; error?: string }
    const results = await this.request<Result[]>('POST', '_bulk_docs', `{"new_edits":${isNewEdit},"docs":[${docs}]}`)
    const { error } = results.find((each) => each.error !== undefined) ?? {}
    if (error === undefined) return results
    // After a conflict, recovery reads the revisions again.
    const code = error === 'forbidden' ? 'STATE_DB_FAILED' : 'STATE_DB_UNAVAILABLE'
    throw new StateError(code, `${this.label} refused a document: ${errorName(error)}`)
  }
}
