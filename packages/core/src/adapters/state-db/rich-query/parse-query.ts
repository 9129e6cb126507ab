import { conditionsOf, type FieldCondition } from './conditions.ts'
import { malformed } from './errors.ts'
import { type FieldPath, parseField } from './field-path.ts'
import { isObject, type Json, type JsonObject } from './json.ts'
import { compileSelector } from './selector.ts'

/** A parsed rich query. */
export interface JsonQuery {
  /** The selector as the chaincode wrote it. */
  readonly selector: JsonObject
  /** Tests a document against the selector. */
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

/** Parses a query in the syntax of CouchDB's `_find`. Throws QueryError QUERY_MALFORMED. */
export function parseQuery(text: string): JsonQuery {
  let query: Json
  try {
    query = JSON.parse(text) as Json
  } catch (error) {
    throw malformed(`the query is not JSON: ${(error as Error).message}`)
  }
  if (!isObject(query)) throw malformed('the query must be an object with a selector')
  for (const name of Object.keys(query))
    if (!KNOWN_OPTIONS.has(name)) throw malformed(`unknown query option ${JSON.stringify(name)}`)
  const { selector, skip = 0 } = query
  if (selector === undefined) throw malformed('the query has no selector')
  if (!Number.isInteger(skip) || (skip as number) < 0) throw malformed('skip must be a non-negative integer')
  const matches = compileSelector(selector)
  const { sort, descending } = sorting(query)
  return {
    selector: selector as JsonObject,
    matches,
    conditions: conditionsOf(selector, sort),
    useIndex: preferredIndex(query),
    sort,
    descending,
    fields: fieldsOf(query),
    skip: skip as number,
  }
}

function preferredIndex({ use_index: hint }: JsonObject): readonly string[] {
  const names = [hint].flat().filter((name) => typeof name === 'string')
  return names.flatMap((name, i) => (i === 0 ? name.replace(/^_design\//, '').split('/') : name))
}

function sorting({ sort = [] }: JsonObject): Pick<JsonQuery, 'sort' | 'descending'> {
  if (!Array.isArray(sort)) throw malformed('sort must be an array')
  const fields = (sort as readonly Json[]).map((each) => {
    const [name, direction] = isObject(each) ? (Object.entries(each)[0] ?? []) : [each, 'asc']
    const isOne = !isObject(each) || Object.keys(each).length === 1
    if (typeof name !== 'string' || !isOne || (direction !== 'asc' && direction !== 'desc'))
      throw malformed(`sort takes names, or objects such as {"name": "desc"}, not ${JSON.stringify(each).slice(0, 100)}`)
    return { path: parseField(name), descending: direction === 'desc' }
  })
  const descending = fields[0]?.descending ?? false
  if (fields.some((field) => field.descending !== descending)) throw malformed('all fields must be sorted in the same direction')
  return { sort: fields.map(({ path }) => path), descending }
}

function fieldsOf({ fields }: JsonObject): readonly FieldPath[] | undefined {
  if (fields === undefined) return undefined
  if (!Array.isArray(fields) || !fields.every((name) => typeof name === 'string'))
    throw malformed('fields must be an array of names')
  return fields.length === 0 ? undefined : fields.map(parseField)
}
