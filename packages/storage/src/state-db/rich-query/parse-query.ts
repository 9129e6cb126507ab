import { malformed } from '@heddle/api/internal/ports/query-errors'
import { conditionsOf, type FieldCondition } from './conditions.ts'
import { type FieldPath, parseField } from './field-path.ts'
import type { Json, JsonObject } from './json.ts'
import { preferredIndex, readQuery, sorting } from './query-options.ts'
import { compileSelector } from './selector.ts'
import { StepMeter } from './step-meter.ts'

/** A parsed rich query. */
export interface JsonQuery {
  /** The selector as the chaincode wrote it. It may be large: send a server only the `conditions`. */
  readonly selector: JsonObject
  /** Tests a document against the selector. Throws QueryError QUERY_TOO_EXPENSIVE. */
  readonly matches: (document: Json) => boolean
  /** Conditions that every result satisfies. A store can use them to narrow its search. */
  readonly conditions: readonly FieldCondition[]
  /** The preferred index: nothing, a design document without `_design/`, or a design document and a name. */
  readonly useIndex: readonly string[]
  /** The fields to sort by. If there are none, results are in key order. */
  readonly sort: readonly FieldPath[]
  readonly descending: boolean
  /** The fields to return; undefined for all. */
  readonly fields: readonly FieldPath[] | undefined
  /** The number of leading results to skip. */
  readonly skip: number
}

/**
 * Other options of CouchDB's `_find`, which are accepted and ignored. They concern replicas and statistics,
 * or pagination: as in Fabric, `limit` and `bookmark` come from the chaincode's call.
 */
const IGNORED_OPTIONS = new Set([
  'limit',
  'bookmark',
  'allow_fallback',
  'execution_stats',
  'conflicts',
  'r',
  'update',
  'stable',
  'stale',
  'partition',
])
const KNOWN_OPTIONS = new Set(['selector', 'sort', 'fields', 'skip', 'use_index', ...IGNORED_OPTIONS])

/** The price of one character of a name in `sort` or `fields`. */
const FIELD_CHAR_STEPS = 100

/** Parses a query in the syntax of CouchDB's `_find`. Throws QueryError QUERY_MALFORMED, QUERY_TOO_EXPENSIVE. */
export function parseQuery(text: string, meter = new StepMeter()): JsonQuery {
  const query = readQuery(text)
  meter.spend(text.length)
  for (const name of Object.keys(query))
    if (!KNOWN_OPTIONS.has(name)) throw malformed(`unknown query option ${JSON.stringify(name.slice(0, 100))}`)
  const { selector, skip = 0 } = query
  if (selector === undefined) throw malformed('the query has no selector')
  if (!Number.isInteger(skip) || (skip as number) < 0) throw malformed('skip must be a non-negative integer')
  meter.spend(JSON.stringify([query.sort, query.fields, query.use_index]).length * FIELD_CHAR_STEPS)
  const matches = compileSelector(selector, meter)
  const { sort, descending } = sorting(query)
  return {
    selector: selector as JsonObject,
    matches,
    conditions: conditionsOf(selector, sort, meter),
    useIndex: preferredIndex(query),
    sort,
    descending,
    fields: fieldsOf(query),
    skip: skip as number,
  }
}

function fieldsOf({ fields }: JsonObject): readonly FieldPath[] | undefined {
  if (fields === undefined) return undefined
  if (!Array.isArray(fields) || !fields.every((name) => typeof name === 'string'))
    throw malformed('fields must be an array of names')
  return fields.length === 0 ? undefined : fields.map(parseField)
}
