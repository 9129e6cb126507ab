import { alternativesOf } from './alternatives.ts'
import type { QueryPosition } from './bookmark.ts'
import { compareJson } from './collation.ts'
import type { FieldCondition } from './conditions.ts'
import { formatField } from './field-path.ts'
import type { OrderedIndex } from './ordered-index.ts'
import type { JsonQuery } from './parse-query.ts'
import { isNamedBy } from './query-options.ts'
import { AFTER_KEYS, sortKey, sortKeyOfAll } from './sort-key.ts'

/** A row of an index: `OrderedIndex.entry` of a document, and its key. Rows are ordered by entry and then by key, as bytes. */
export interface IndexRow {
  readonly entry: Uint8Array
  readonly key: string
}

/** The rows whose entry is at least `from` and less than `to`. */
export interface IndexRange {
  readonly from: Uint8Array
  readonly to: Uint8Array
  readonly descending: boolean
  /** Where the previous page ended. A scan should omit this row and those that it would return before it. */
  readonly after?: IndexRow | undefined
}

/** How a query can use an index. */
export interface IndexPlan {
  readonly index: OrderedIndex
  /** The conditions of the leading fields that must equal one value. */
  readonly fixed: readonly FieldCondition[]
  /** The condition of the field after them. */
  readonly bounded: FieldCondition | undefined
  /** The positions of the sort fields that are not fixed, if the index has them next and in that order. */
  readonly sorted: readonly number[] | undefined
  /** Whether no other field follows the fixed and sorted ones, so that ties are in key order. */
  readonly tiesByKey: boolean
}

/** Chooses an index whose first field the query requires, by the conditions that all results satisfy. */
export function planQuery(indexes: readonly OrderedIndex[], query: JsonQuery): IndexPlan | undefined {
  return bestPlan(indexes, query, query.conditions)
}

/** Chooses an index for each alternative of a query, such as each value of `$in`. Returns undefined if one of them has none. */
export function planAlternatives(indexes: readonly OrderedIndex[], query: JsonQuery): IndexPlan[] | undefined {
  if (indexes.length === 0) return undefined
  const indexed = new Set(indexes.flatMap(({ fields }) => fields))
  const plans = alternativesOf(query, indexed).map((conditions) => bestPlan(indexes, query, conditions))
  return plans.every((plan) => plan !== undefined) ? plans : undefined
}

/**
 * Prefers the index that `use_index` names, then more fixed fields, then the query's order, then a field that only this alternative
 * fixes, since a field such as `docType` rarely narrows a search, and then a bounded field.
 */
function bestPlan(
  indexes: readonly OrderedIndex[],
  query: JsonQuery,
  conditions: readonly FieldCondition[],
): IndexPlan | undefined {
  const score = ({ index: { definition }, fixed, bounded, sorted, tiesByKey }: IndexPlan): number[] => [
    Number(isNamedBy(query.useIndex, definition)),
    fixed.length,
    Number(sorted !== undefined && sorted.length > 0),
    Number(fixed.some(({ field }) => !isFixed(query.conditions.find((common) => common.field === field)))),
    Number(bounded?.lower !== undefined) + Number(bounded?.upper !== undefined),
    Number(tiesByKey),
  ]
  return indexes.flatMap((index) => planFor(index, query, conditions) ?? []).sort((a, b) => compareJson(score(b), score(a)))[0]
}

function planFor(index: OrderedIndex, query: JsonQuery, known: readonly FieldCondition[]): IndexPlan | undefined {
  const { fields } = index
  const conditions = fields.map((name) => known.find(({ field }) => field === name))
  // Values that are not JSON objects have an `_id` but are in no index.
  if (conditions[0] === undefined || fields[0] === '_id') return undefined
  const free = conditions.findIndex((condition) => !isFixed(condition))
  const fixed = conditions.slice(0, free === -1 ? undefined : free) as FieldCondition[]
  const sort = query.sort.map(formatField)
  const positions = [...sort.keys()].filter((i) => !fixed.some(({ field }) => field === sort[i]))
  const isSorted = positions.every((position, i) => sort[position] === fields[fixed.length + i])
  return {
    index,
    fixed,
    bounded: conditions[fixed.length],
    sorted: isSorted ? positions : undefined,
    tiesByKey: isSorted && fixed.length + positions.length === fields.length,
  }
}

function isFixed(condition: FieldCondition | undefined): boolean {
  return condition?.lower !== undefined && condition.upper !== undefined && compareJson(condition.lower, condition.upper) === 0
}

/** Returns the rows that can match, from the position `after` on if the index is in the query's order. */
export function indexRange(plan: IndexPlan, { descending }: JsonQuery, after?: QueryPosition): IndexRange {
  const prefix = plan.fixed.flatMap(({ lower }) => sortKey(lower!).bytes)
  const startOf = (bytes: readonly number[]): Buffer => Buffer.from([...prefix, ...bytes])
  // A store may append the key to the entry. UTF-8 has no byte 0xff, so this also follows such rows.
  const endOf = (bytes: readonly number[]): Buffer => Buffer.from([...prefix, ...bytes, AFTER_KEYS])
  let from = startOf([])
  let to = endOf([])
  const { lower, upper, excludesLower, excludesUpper } = plan.bounded ?? {}
  if (lower !== undefined) {
    const { bytes, isExact } = sortKey(lower)
    from = excludesLower && isExact ? endOf(bytes) : startOf(bytes)
  }
  if (upper !== undefined) {
    const { bytes, isExact } = sortKey(upper)
    to = excludesUpper && isExact ? startOf(bytes) : endOf(bytes)
  }
  if (after === undefined || plan.sorted === undefined) return { from, to, descending }
  const { bytes, isExact } = sortKeyOfAll(plan.sorted.map((position) => after.order[position]!))
  if (descending && endOf(bytes).compare(to) < 0) to = endOf(bytes)
  if (!descending && startOf(bytes).compare(from) > 0) from = startOf(bytes)
  return { from, to, descending, after: isExact && plan.tiesByKey ? { entry: startOf(bytes), key: after.key } : undefined }
}

/** Returns the parts of `whole` that lie in any of the ranges, without overlaps and in the order of a scan. */
export function partsOf(whole: IndexRange, ranges: readonly IndexRange[]): IndexRange[] {
  const max = (a: Uint8Array, b: Uint8Array) => (Buffer.compare(a, b) > 0 ? a : b)
  const min = (a: Uint8Array, b: Uint8Array) => (Buffer.compare(a, b) < 0 ? a : b)
  const parts: { from: Uint8Array; to: Uint8Array }[] = []
  for (const range of ranges.toSorted((a, b) => Buffer.compare(a.from, b.from))) {
    const [from, to, last] = [max(range.from, whole.from), min(range.to, whole.to), parts.at(-1)]
    if (Buffer.compare(from, to) >= 0) continue
    if (last !== undefined && Buffer.compare(from, last.to) <= 0) last.to = max(last.to, to)
    else parts.push({ from, to })
  }
  const { descending, after } = whole
  return (descending ? parts.reverse() : parts).map((part) => ({
    ...part,
    descending,
    after: after && contains(part, after.entry) ? after : undefined,
  }))
}

export function contains({ from, to }: Pick<IndexRange, 'from' | 'to'>, entry: Uint8Array): boolean {
  return Buffer.compare(from, entry) <= 0 && Buffer.compare(entry, to) < 0
}
