// For tools that read a peer's state without the contract, such as the explorer. Any chaincode may have written that state.

import { parseJson } from '../values/json.ts'
import { type Catalog, catalogKeyOf, prefixOf, signatureOf } from './index-catalog.ts'
import { encodeValue, type IndexValue, type KeyRange, rangeWithin } from './index-keys.ts'
import type { IndexDefinition } from './table.ts'

/**
 * Returns the range of keys that holds an index's entries for a query, or undefined if the index is not complete.
 *
 * @param load returns the text of a key in the chaincode's public state, which is empty if the key has none
 * @param query values for the first fields of the index, and bounds for the next field
 */
export async function indexRange(
  load: (key: string) => Promise<string>,
  table: { readonly name: string; readonly version: number },
  index: IndexDefinition,
  query: { readonly equal: readonly IndexValue[]; readonly bounds: { readonly [B in 'gt' | 'gte' | 'lt' | 'lte']?: IndexValue } },
): Promise<KeyRange | undefined> {
  const catalog = parseJson(await load(catalogKeyOf(table.name))) as Partial<Catalog> | undefined
  const listed = catalog?.indexes?.[signatureOf(index, table.version)]
  if (listed?.isComplete !== true || !Number.isInteger(listed.id)) return undefined
  const isDescending = (i: number) => index.order?.[index.fields[i]!] === 'desc'
  const values = query.equal.map((value, i) => encodeValue(value, isDescending(i)))
  const prefix = prefixOf(table.name, listed.id)
  const range = rangeWithin(prefix + values.join(''), query.bounds, isDescending(values.length))
  // No record has a value that cannot be encoded.
  return range === undefined || values.includes(undefined) ? { start: prefix, end: prefix } : range
}

/** Returns the key of the record to which the value of an index entry points, or undefined if the value is malformed. */
export function indexedKey(table: string, entry: string): string | undefined {
  const parts = (parseJson(entry) as { heddleRecord?: unknown } | undefined)?.heddleRecord
  return Array.isArray(parts) && parts.every((part) => typeof part === 'string')
    ? `\0${[table, ...parts].join('\0')}\0`
    : undefined
}
