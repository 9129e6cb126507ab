// The parts of parsing that do not load the query engine.

import { malformed, tooExpensive } from '@heddle/api/internal/ports/query-errors'
import type { IndexDefinition } from '@heddle/api/state-db'
import { type FieldPath, parseField } from './field-path.ts'
import { isDeeper, isObject, type Json, type JsonObject } from './json.ts'
import { MAX_DOCUMENT_DEPTH, MAX_QUERY_CHARS } from './limits.ts'

/** @throws QueryError QUERY_MALFORMED, QUERY_TOO_EXPENSIVE */
export function readQuery(text: string): JsonObject {
  if (text.length > MAX_QUERY_CHARS) throw tooExpensive('the query is too long', 'MAX_QUERY_CHARS', MAX_QUERY_CHARS)
  let query: Json
  try {
    query = JSON.parse(text) as Json
  } catch (error) {
    throw malformed(`the query is not JSON: ${(error as Error).message}`)
  }
  if (!isObject(query)) throw malformed('the query must be an object with a selector')
  if (isDeeper(query, MAX_DOCUMENT_DEPTH)) throw malformed(`the query is nested more than ${MAX_DOCUMENT_DEPTH} deep`)
  return query
}

export function preferredIndex({ use_index: hint }: JsonObject): readonly string[] {
  const names = [hint].flat().filter((name) => typeof name === 'string')
  return names.flatMap((name, i) => (i === 0 ? name.replace(/^_design\//, '').split('/') : name))
}

export function sorting({ sort = [] }: JsonObject): { readonly sort: readonly FieldPath[]; readonly descending: boolean } {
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

/** Whether the result of {@link preferredIndex} refers to an index. */
export function isNamedBy([designDocument, name]: readonly string[], index: IndexDefinition): boolean {
  return designDocument === (index.designDocument ?? index.name) && (name === undefined || name === index.name)
}
