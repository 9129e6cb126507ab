// What CouchDB keeps of a deleted value, and how to remove it. Its old revisions can be read until a compaction. Its ID, which contains
// the key, stays in a tombstone until a purge, and then in the list of recent purges.

import type { ErasedValues } from '@heddle/api/state-db'
import { sleep, systemClock } from '@heddle/api/utilities'
import { statePath } from '@heddle/storage'
import { LEDGER_ID, OVERSIZED_PREFIX, VALUE_PREFIX } from './documents.ts'

/** CouchDB's default `max_document_id_number`. */
export const MAX_PURGED_IDS = 100
const CHANGES_PER_REQUEST = 1_000
const POLL_INTERVAL_MS = 100
/** A longer compaction goes on unobserved, because a peer that stops waits for its erasure. */
const MAX_POLLS = 100
const PREFIXES = [VALUE_PREFIX, OVERSIZED_PREFIX]
/** Purges of documents that never existed. There are enough of them to reach each shard of a database that has several. */
const FILLERS = Object.fromEntries(Array.from({ length: 64 }, (_, i) => [`filler${i}`, [`1-${'0'.repeat(32)}`]]))

/** Sends a request to the database, and returns the body of the response. */
export type Request = <T>(method: string, path: string, body?: object | string, expected?: readonly number[]) => Promise<T>

/** Yields the IDs of the documents that an erasure may have to purge, as many at a time as one request can. */
export async function* erasedIds(
  request: Request,
  namespaces: readonly string[],
  values: ErasedValues | undefined,
): AsyncGenerator<string[], void> {
  const pathsOf = (namespace: string) => (values?.get(namespace) ?? []).map(({ key }) => statePath(namespace, key))
  yield* pages([...new Set(namespaces.flatMap(pathsOf))].flatMap((path) => PREFIXES.map((prefix) => prefix + path)))
  const whole = namespaces.filter((namespace) => values?.has(namespace) !== true)
  const starts = whole.flatMap((namespace) => PREFIXES.map((prefix) => prefix + statePath(namespace, '')))
  // Only the feed of changes lists tombstones.
  for (let since = '0', isLast = whole.length === 0; !isLast; ) {
    type Changes = { results: { id: string; deleted?: boolean }[]; last_seq: string }
    const path = `_changes?limit=${CHANGES_PER_REQUEST}&since=${encodeURIComponent(since)}`
    const { results, last_seq } = await request<Changes>('GET', path)
    yield* pages(results.flatMap(({ id, deleted }) => (deleted && starts.some((start) => id.startsWith(start)) ? id : [])))
    since = last_seq
    isLast = results.length < CHANGES_PER_REQUEST
  }
}

/** Makes the next compaction forget which IDs were purged. It keeps the latest purge, and those that an index has yet to apply. */
export async function displacePurges(request: Request): Promise<void> {
  await request('PUT', '_purged_infos_limit', '1')
  await request('POST', '_purge', FILLERS)
}

/**
 * Compacts the database.
 *
 * @param replaced a revision of the ledger document that has just been replaced, and so is gone once a compaction has ended
 */
export async function compact(request: Request, replaced: string): Promise<void> {
  let isStarted = false
  for (let poll = 0; poll < MAX_POLLS; poll++) {
    // CouchDB ignores the request while a compaction runs, which may already have copied what must go.
    if (!isStarted && !(await request<{ compact_running: boolean }>('GET', '')).compact_running) {
      await request('POST', '_compact', {})
      isStarted = true
    }
    if (isStarted && (await request<{ error?: string }>('GET', `${LEDGER_ID}?rev=${replaced}`, undefined, [404])).error) return
    await sleep(systemClock, POLL_INTERVAL_MS, new AbortController().signal, true)
  }
}

function* pages(ids: readonly string[]): Generator<string[], void> {
  for (let from = 0; from < ids.length; from += MAX_PURGED_IDS) yield ids.slice(from, from + MAX_PURGED_IDS)
}
