import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import type { HistoryEntry, HistoryOptions } from '@heddle/api/internal/ports/history'
import { compareUtf8 } from '@heddle/api/ledger'
import type { KeyedValue, Namespace, QueryStatistics, StateIterator, StateReader } from '@heddle/api/state-db'

/** Selects a page of entries. */
export interface StatePageOptions {
  /** The number of entries, at most 1,000. Default: 100. */
  readonly limit?: number | undefined
  /** The bookmark of the previous page. */
  readonly bookmark?: string | undefined
}

/** Entries of the world state. A page ends early once its values exceed 4 MiB. */
export interface StatePage {
  readonly entries: readonly KeyedValue[]
  /** Continues after this page, which may yield an empty one. Undefined after the last page. */
  readonly bookmark: string | undefined
  /** How a search by `parts` was run, or a rich query if the store reports that. */
  readonly statistics?: QueryStatistics | undefined
}

const DEFAULT_PAGE_ENTRIES = 100
const MAX_PAGE_ENTRIES = 1_000
const MAX_PAGE_BYTES = 4 << 20
const MAX_SCANNED_ENTRIES = 10_000
/** The entries to ask a store for at once. It returns fewer if they are large. */
const BATCH_ENTRIES = 256

/**
 * Returns a page of the entries whose keys begin with `prefix`, in key order and including composite keys. It applies no
 * access control.
 *
 * `parts` selects composite keys. Each of its words must begin a part of the key or a word in a part, in any order. No index serves
 * this, so a page ends after 10,000 keys or 4 MiB have been examined, even if it is still empty.
 *
 * @throws ChaincodeError CHAINCODE_BAD_ARGUMENT for an invalid limit
 */
export async function listState(
  state: StateReader,
  namespace: Namespace,
  {
    parts,
    prefix = parts ? '\0' : '',
    limit,
    bookmark,
  }: StatePageOptions & { readonly prefix?: string | undefined; readonly parts?: string | undefined } = {},
): Promise<StatePage> {
  const size = pageSize(limit)
  const next = bookmark ? `${Buffer.from(bookmark, 'base64url')}\0` : prefix
  const iterator = state.range(namespace, compareUtf8(next, prefix) > 0 ? next : prefix, '')
  try {
    if (parts) return await scanPage(batchesOf(iterator, prefix, MAX_SCANNED_ENTRIES), parts.trim().split(/\s+/), size)
    const { items: entries, isLast } = await fillPage(batchesOf(iterator, prefix, size), size)
    return { entries, bookmark: isLast ? undefined : bookmarkAfter(entries.at(-1)!) }
  } finally {
    await iterator.close()
  }
}

/**
 * Returns a page of the results of a rich query. It applies no access control.
 *
 * @throws QueryError for an invalid query or bookmark; ChaincodeError CHAINCODE_BAD_ARGUMENT, CHAINCODE_QUERY_NOT_SUPPORTED
 */
export async function queryState(
  state: StateReader,
  namespace: Namespace,
  query: string,
  { limit, bookmark = '' }: StatePageOptions = {},
): Promise<StatePage> {
  if (state.query === undefined)
    throw new ChaincodeError('CHAINCODE_QUERY_NOT_SUPPORTED', 'this state database has no rich queries')
  const size = pageSize(limit)
  const iterator = state.query(namespace, query, { size, bookmark })
  try {
    const { items: entries, isLast } = await fillPage(resultsOf(iterator), size)
    const next = isLast ? undefined : await iterator.bookmark?.()
    return { entries, bookmark: next || undefined, statistics: await iterator.statistics?.() }
  } finally {
    await iterator.close()
  }
}

/**
 * Returns a page of the changes of a key. Its cost does not depend on how many pages precede it, and its bookmark stays valid while new
 * changes are committed.
 *
 * @throws ChaincodeError CHAINCODE_BAD_ARGUMENT for an invalid limit or bookmark
 */
export async function historyPage(
  history: (options: HistoryOptions) => AsyncIterable<HistoryEntry>,
  { limit, bookmark, oldestFirst }: StatePageOptions & Pick<HistoryOptions, 'oldestFirst'>,
): Promise<{ readonly changes: readonly HistoryEntry[]; readonly bookmark: string | undefined }> {
  const position = /^(\d{1,15})\.(\d{1,9})$/.exec(bookmark ?? '') ?? undefined
  if (bookmark && position === undefined)
    throw new ChaincodeError('CHAINCODE_BAD_ARGUMENT', 'the bookmark is not from a page of a history')
  const after = position && { blockNumber: Number(position[1]), txNumber: Number(position[2]) }
  const { items: changes, isLast } = await fillPage(singly(history({ after, oldestFirst })), pageSize(limit))
  const last = isLast ? undefined : changes.at(-1)!.version
  return { changes, bookmark: last && `${last.blockNumber}.${last.txNumber}` }
}

function pageSize(limit = DEFAULT_PAGE_ENTRIES): number {
  if (Number.isInteger(limit) && limit > 0) return Math.min(limit, MAX_PAGE_ENTRIES)
  throw new ChaincodeError('CHAINCODE_BAD_ARGUMENT', `a page cannot have ${limit} results`, { pageSize: limit })
}

/** Takes items until the page is full. `isLast` is true if the source ended first. */
async function fillPage<T extends { readonly value: Uint8Array }>(
  source: AsyncIterable<readonly T[]>,
  size: number,
): Promise<{ readonly items: readonly T[]; readonly isLast: boolean }> {
  const items: T[] = []
  let bytes = 0
  for await (const batch of source)
    for (const item of batch) {
      bytes += item.value.length
      if (items.push(item) === size || bytes > MAX_PAGE_BYTES) return { items, isLast: false }
    }
  return { items, isLast: true }
}

async function scanPage(
  source: AsyncIterable<readonly KeyedValue[]>,
  words: readonly string[],
  size: number,
): Promise<StatePage> {
  const entries: KeyedValue[] = []
  const statistics = { index: undefined, examined: 0 }
  let bytes = 0
  for await (const batch of source)
    for (const entry of batch) {
      const { key, value } = entry
      if (hasParts(key, words)) entries.push(entry)
      bytes += key.length * words.length + value.length
      if (++statistics.examined === MAX_SCANNED_ENTRIES || entries.length === size || bytes > MAX_PAGE_BYTES)
        return { entries, bookmark: bookmarkAfter(entry), statistics }
    }
  return { entries, bookmark: undefined, statistics }
}

/** Returns whether a key is a composite one in which each word begins a part, or a word in a part. */
export function hasParts(key: string, words: readonly string[]): boolean {
  return key[0] === '\0' && words.every((word) => key.includes(`\0${word}`) || key.includes(` ${word}`))
}

const bookmarkAfter = ({ key }: KeyedValue): string => Buffer.from(key).toString('base64url')

/** Yields at most `limit` entries, as long as their keys have a prefix. */
async function* batchesOf(iterator: StateIterator, prefix: string, limit: number): AsyncGenerator<readonly KeyedValue[]> {
  for (let left = limit; left > 0; ) {
    const batch = await iterator.next(Math.min(left, BATCH_ENTRIES))
    const end = batch.findIndex(({ key }) => !key.startsWith(prefix))
    yield end === -1 ? batch : batch.slice(0, end)
    if (end !== -1 || batch.length === 0) return
    left -= batch.length
  }
}

/** Yields each item as a batch of its own, and so reads nothing beyond a page. */
async function* singly<T>(items: AsyncIterable<T>): AsyncGenerator<readonly T[]> {
  for await (const item of items) yield [item]
}

/** Reads no result ahead, because the bookmark of a query follows the last one that was read. */
async function* resultsOf(iterator: StateIterator): AsyncGenerator<readonly KeyedValue[]> {
  for (let batch = await iterator.next(1); batch.length > 0; batch = await iterator.next(1)) yield batch
}
