// The tables of typed contracts. They are read from the raw state and under its access rules, because a contract has no function that lists
// them. Both the metadata and the state are hostile.

import { compareUtf8 } from '@heddle/api/ledger'
import type { StateReader } from '@heddle/api/state-db'
import { type IndexDefinition, type IndexValue, indexedKey, indexRange } from '@heddle/contract'
import { isRounded, RestError } from '@heddle/rest'

/** A table in a contract's metadata. */
export interface TableView {
  readonly name: string
  readonly key: readonly string[]
  readonly schema: unknown
  readonly version: number
  readonly collection: string | undefined
  readonly indexes: readonly (IndexDefinition & { readonly name: string })[]
}

/** A value in a filter. A number is the text that was entered, which a browser would round. */
type FilterValue = string | boolean | null | { readonly number: string } | { readonly bigint: string }

/** Selects a page. It describes the table itself, so that reading a page runs no chaincode. */
export interface RowQuery {
  readonly table: Pick<TableView, 'name' | 'version'>
  readonly collection?: string
  /** Without one, the rows are in key order. */
  readonly index?: IndexDefinition
  /** The values of the index's first fields. */
  readonly equal: readonly FilterValue[]
  /** The bounds of its next field. */
  readonly bounds: { readonly gte?: FilterValue; readonly lte?: FilterValue }
  /** The `next` of the previous page. */
  readonly from?: string
}

export interface RowView {
  readonly key: string
  /** The name of each stored field, with the start of its text. Undefined if the value is too large, or not a JSON object. */
  readonly fields: readonly (readonly [string, string])[] | undefined
}

export interface RowPage {
  readonly rows: readonly RowView[]
  readonly next?: string
  /** Present if the index lacks the entries of some rows. The page is then empty. */
  readonly isIndexIncomplete?: true
}

const PAGE_ROWS = 25
const MAX_PAGE_BYTES = 4 << 20
const MAX_ROW_BYTES = 256 * 1024
/** The most tables of a contract, and the most indexes or fields of a table. */
const MAX_ITEMS = 100
const MAX_TEXT_CHARS = 256

const name = { type: 'string', maxLength: MAX_TEXT_CHARS }
const list = (items: object) => ({ type: 'array', maxItems: MAX_ITEMS, items })
const object = (properties: object, required: readonly string[]) => ({ type: 'object', properties, required })

/** The JSON Schema of {@link RowQuery}. Values have no type here, because the validator would convert them to it. */
export const ROW_QUERY = object(
  {
    table: object({ name, version: { type: 'integer' } }, ['name', 'version']),
    collection: name,
    index: object({ fields: list(name), order: { type: 'object', additionalProperties: { enum: ['asc', 'desc'] } } }, ['fields']),
    equal: list({}),
    bounds: { type: 'object' },
    from: { type: 'string' },
  },
  ['table', 'equal', 'bounds'],
)

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value)
const isName = (value: unknown): value is string => typeof value === 'string' && value !== '' && value.length <= MAX_TEXT_CHARS
const isNames = (value: unknown): value is string[] => Array.isArray(value) && value.length <= MAX_ITEMS && value.every(isName)

/** Returns the tables in `x-tables`, without the tables and indexes that are malformed. */
export function tableViews(declared: readonly unknown[]): TableView[] {
  return declared
    .slice(0, MAX_ITEMS)
    .filter(isObject)
    .flatMap(({ name, key, schema, version = 1, collection, indexes }) => {
      if (!isName(name) || !isNames(key) || !Number.isSafeInteger(version)) return []
      if (collection !== undefined && !isName(collection)) return []
      const entries = isObject(indexes) && collection === undefined ? Object.entries(indexes).slice(0, MAX_ITEMS) : []
      return { name, key, schema, version: version as number, collection, indexes: entries.flatMap(indexView) }
    })
}

function indexView([name, index]: [string, unknown]): TableView['indexes'] {
  if (!isName(name) || !isObject(index) || !isNames(index.fields)) return []
  const { fields, order, unique } = index
  const descending = fields.filter((field) => isObject(order) && order[field] === 'desc')
  return [{ name, fields, order: Object.fromEntries(descending.map((field) => [field, 'desc'])), unique: unique === true }]
}

/** Reads a page of rows. It examines one page of keys or index entries, whatever the size of the table. */
export async function readRows(state: StateReader, namespace: string, query: RowQuery): Promise<RowPage> {
  const { table, index, from = '' } = query
  const load = async (key: string) => textOf((await state.get(namespace, key))?.value)
  const range =
    index === undefined
      ? { start: `\0${table.name}\0`, end: `\0${table.name}\x01` }
      : await indexRange(load, table, index, conditionOf(query))
  if (range === undefined) {
    // The first write to a table creates its indexes.
    const { rows } = await readRows(state, namespace, { table, equal: [], bounds: {} })
    return { rows: [], ...(rows.length > 0 && { isIndexIncomplete: true }) }
  }
  const start = compareUtf8(from, range.start) > 0 ? from : range.start
  const rows: RowView[] = []
  if (compareUtf8(start, range.end) >= 0) return { rows }
  const iterator = state.range(namespace, start, range.end)
  try {
    for (let [examined, bytes] = [0, 0]; ; examined++) {
      const [entry] = await iterator.next(1)
      if (entry === undefined) return { rows }
      if (examined === PAGE_ROWS || bytes > MAX_PAGE_BYTES) return { rows, next: entry.key }
      const key = index === undefined ? entry.key : indexedKey(table.name, textOf(entry.value))
      const row = index === undefined ? entry : key === undefined ? undefined : await state.get(namespace, key)
      bytes += entry.key.length + entry.value.length + (row?.value.length ?? 0)
      if (row !== undefined) rows.push({ key: key!, fields: fieldsOf(textOf(row.value)) })
    }
  } finally {
    await iterator.close()
  }
}

function conditionOf({ equal, bounds }: RowQuery) {
  return {
    equal: equal.map(indexValueOf),
    bounds: Object.fromEntries(Object.entries(bounds).map(([operator, bound]) => [operator, indexValueOf(bound)])),
  }
}

/** @throws RestError REST_BAD_REQUEST for a number that would be rounded, and so select other rows */
function indexValueOf(value: unknown): IndexValue {
  if (!isObject(value)) return value as IndexValue
  const { number, bigint = number } = value
  const exact = typeof number === 'string' && !isRounded(number) ? Number(number) : bigintIn(bigint)
  if (exact === undefined)
    throw new RestError('REST_BAD_REQUEST', 'the filter has a number that no record can hold; enter fewer digits')
  return exact
}

/** Returns the integer of a text of digits, if a contract can store it. */
export function bigintIn(text: unknown): bigint | undefined {
  return typeof text === 'string' && /^-?\d{1,1000}$/.test(text) ? BigInt(text) : undefined
}

function textOf(bytes: Uint8Array | undefined): string {
  return bytes === undefined || bytes.length > MAX_ROW_BYTES ? '' : Buffer.from(bytes).toString()
}

function fieldsOf(json: string): RowView['fields'] {
  try {
    const row: unknown = JSON.parse(json)
    if (!isObject(row)) return undefined
    const cut = (value: unknown) => (typeof value === 'string' ? value : JSON.stringify(value)).slice(0, MAX_TEXT_CHARS)
    return Object.entries(row)
      .slice(0, MAX_ITEMS)
      .map(([name, value]) => [cut(name), cut(value)])
  } catch {
    // The text is not JSON, or is nested too deeply to be written again.
    return undefined
  }
}
