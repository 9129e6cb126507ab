import { type FieldPath, formatField, parseField } from './field-path.ts'
import { isObject, type Json } from './json.ts'
import { MAX_STORE_CONDITION_CHARS, MAX_STORE_CONDITIONS } from './limits.ts'
import type { StepMeter } from './step-meter.ts'

/** What every result of a query satisfies: the field exists, and its value is within the bounds in CouchDB's collation. */
export interface FieldCondition {
  /** The dotted name of the field. */
  readonly field: string
  readonly path: FieldPath
  readonly lower?: Json
  readonly upper?: Json
  /** Whether no result equals the lower bound. A store may ignore it. */
  readonly excludesLower?: boolean
  readonly excludesUpper?: boolean
}

/**
 * Returns conditions that follow from a valid selector and from the sort fields, which must exist. One per field. It omits
 * what is too much for a store, which only widens the search.
 */
export function conditionsOf(selector: Json, sort: readonly FieldPath[], meter: StepMeter): FieldCondition[] {
  const conditions = new Map<string, FieldCondition>()

  function add(path: FieldPath, operator: string, bound: Json): void {
    if (path.length === 0) return
    const field = formatField(path)
    if (field.length > MAX_STORE_CONDITION_CHARS || (conditions.size === MAX_STORE_CONDITIONS && !conditions.has(field))) return
    conditions.set(field, narrowed(conditions.get(field) ?? { field, path }, operator, bound, meter))
  }

  function visit(part: Json, path: FieldPath): void {
    const entries = isObject(part) ? Object.entries(part) : []
    if (entries.length === 0) add(path, '$eq', part)
    for (const [name, argument] of entries) {
      if (!name.startsWith('$')) visit(argument, [...path, ...parseField(name)])
      else if (name === '$and') for (const each of argument as readonly Json[]) visit(each, path)
      else if (!/^\$(or|nor|not)$/.test(name) && !(name === '$exists' && argument === false)) add(path, name, argument)
    }
  }

  visit(selector, [])
  for (const path of sort) add(path, '$exists', true)
  return [...conditions.values()]
}

/** Adds the bound of a comparison to a condition. Other operators, and bounds that are too long for a store, change nothing. */
export function narrowed(original: FieldCondition, operator: string, bound: Json, meter: StepMeter): FieldCondition {
  if (!/^\$(eq|[gl]te?)$/.test(operator) || JSON.stringify(bound).length > MAX_STORE_CONDITION_CHARS) return original
  let condition = original
  const { lower, upper } = original
  if (/^\$(eq|gte?)$/.test(operator) && (lower === undefined || meter.compare(bound, lower) > 0))
    condition = { ...condition, lower: bound, excludesLower: operator === '$gt' }
  if (/^\$(eq|lte?)$/.test(operator) && (upper === undefined || meter.compare(bound, upper) < 0))
    condition = { ...condition, upper: bound, excludesUpper: operator === '$lt' }
  return condition
}
