// Compares two JSON Schemas (draft 7) of stored data, or two profiles of `@heddle/contract`, which add some keywords.
// Another organization may have written either, so the work is bounded.

import { isDeepStrictEqual } from 'node:util'

/** The keywords that this comparison knows. A hostile schema may give them any type, which then throws or compares as different. */
export interface JsonSchema {
  readonly $ref?: string
  readonly type?: string | readonly string[]
  readonly const?: unknown
  readonly enum?: readonly unknown[]
  readonly anyOf?: readonly JsonSchema[]
  readonly oneOf?: readonly JsonSchema[]
  readonly properties?: Readonly<Record<string, JsonSchema>>
  readonly required?: readonly string[]
  readonly additionalProperties?: JsonSchema | boolean
  readonly items?: JsonSchema | readonly JsonSchema[]
  /** In a profile, the fingerprints of the steps that change the value, in order. */
  readonly steps?: readonly string[]
  /** In a profile, the fingerprints of the checks that no keyword expresses. */
  readonly checks?: readonly string[]
  /** In a profile, whether one of the steps is a transformation, for which JSON Schema has no form. */
  readonly transforms?: boolean
  /** In a profile, further schemas that the value or its keys pass through. */
  readonly stages?: readonly JsonSchema[]
  readonly [keyword: string]: unknown
}

/** One way in which a new schema may not read what an old one wrote. */
export interface Misfit {
  /** Such as `lines[].kilos`. Empty for the whole value. */
  readonly field: string
  /**
   * `removed`: a read would drop it. `required`: old values may lack it. `default`: those that lack it would read differently. `added`: it is
   * new, and has a default. `changed`: a read may change it in another way. `unknown`: the schemas cannot be compared there.
   */
  readonly kind: 'removed' | 'required' | 'narrower' | 'default' | 'added' | 'changed' | 'unknown'
  readonly detail?: string
  /** For `default`, the name of the field in its object, and its old and new default. */
  readonly defaults?: { readonly name: string; readonly was: unknown; readonly is: unknown; readonly isBigint: boolean }
}

/** A schema, and the way to follow its references. */
export interface Described {
  readonly schema: JsonSchema
  readonly resolve: Resolve
  readonly isProfile?: boolean
}

/** Finds the schema to which a `$ref` points. */
export type Resolve = (reference: string) => JsonSchema | undefined

const LOWER_BOUNDS = ['minLength', 'minItems', 'minProperties']
const UPPER_BOUNDS = ['maxLength', 'maxItems', 'maxProperties']
/** Keywords whose meaning this comparison does not follow. They must stay as they are. */
const OPAQUE = [
  'allOf',
  'not',
  'if',
  'then',
  'else',
  'contains',
  'propertyNames',
  'patternProperties',
  'additionalItems',
  'uniqueItems',
]

/**
 * Lists the ways in which `after` would refuse a value that `before` has produced, or drop a part of it.
 *
 * @param step called for each pair of schemas, whose number unions multiply. It bounds the work by throwing.
 * @throws Error if a schema is malformed
 */
export function misfits(before: Described, after: Described, step: () => void): Misfit[] {
  const [resolveBefore, resolveAfter] = [before.resolve, after.resolve]
  /** The pairs that are being compared. A recursive schema fits where it meets one of them again. */
  const open: (readonly [JsonSchema, JsonSchema])[] = []

  /** @param position of the old schema among the branches of its union */
  function compare(given: JsonSchema, wanted: JsonSchema, field: string, position = 0): Misfit[] {
    step()
    const [old, next] = [resolved(given, resolveBefore), resolved(wanted, resolveAfter)]
    if (open.some(([a, b]) => a === old && b === next)) return []
    open.push([old, next])
    const found = compareBranches(old, next, field, position)
    open.pop()
    return found
  }

  function compareBranches(old: JsonSchema, next: JsonSchema, field: string, position: number): Misfit[] {
    const [olds, nexts] = [branchesOf(old, resolveBefore), branchesOf(next, resolveAfter)]
    if (olds !== undefined) return olds.flatMap((each, i) => compare(each, next, field, position + i))
    if (nexts === undefined) return compareOne(old, next, field)
    // The branch that comes closest says best what has changed.
    const distance = (found: Misfit[]) => found.reduce((sum, each) => sum + weightOf(each, field), 0)
    const results = nexts.map((each) => compare(old, each, field, position))
    const [best] = results.toSorted((a, b) => distance(a) - distance(b))
    if (best === undefined) return [{ field, kind: 'narrower', detail: 'it takes no value' }]
    // A union uses the first branch that takes a value, so a branch that has moved ahead may read it in another way.
    const ahead = results.indexOf(best) > position ? results.slice(0, results.indexOf(best)) : []
    const mayTake = (found: Misfit[]) => !found.some((each) => each.kind === 'required' || weightOf(each, field) > 1)
    const changes = (found: Misfit[]) => found.some(({ kind }) => kind !== 'narrower' && kind !== 'unknown')
    return ahead.some((found) => mayTake(found) && changes(found)) ? [...best, { field, kind: 'changed' }] : best
  }

  function compareOne(old: JsonSchema, next: JsonSchema, field: string): Misfit[] {
    const [was, is] = [old.stages ?? [], next.stages ?? []]
    const found = compareTypes(old, next, field)
    // A JSON Schema does not show steps and checks. It exists only for a schema that has no transformation.
    if (!before.isProfile)
      return is.some((stage) => resolved(stage, resolveAfter).transforms) || next.transforms
        ? [...found, { field, kind: 'changed' }]
        : found
    if (!isDeepStrictEqual(old.steps ?? [], next.steps ?? []) || was.length !== is.length)
      return [...found, { field, kind: 'changed' }]
    const known = new Set(old.checks)
    if (next.checks?.some((check) => !known.has(check))) found.push({ field, kind: 'unknown' })
    return [...found, ...was.flatMap((stage, i) => compare(stage, is[i]!, field))]
  }

  function compareTypes(old: JsonSchema, next: JsonSchema, field: string): Misfit[] {
    const type = typeOf(old)
    if ('allOf' in old) return isDeepStrictEqual(old, next) ? [] : [{ field, kind: 'unknown' }]
    const detail = narrowing(old, next)
    if (detail !== undefined) return [{ field, kind: 'narrower', detail }]
    // A format may say how a value is stored, as that of a bigint does.
    if (!after.isProfile && old.format !== next.format) return [{ field, kind: 'changed' }]
    if (OPAQUE.some((keyword) => keyword in next && !isDeepStrictEqual(old[keyword], next[keyword])))
      return [{ field, kind: 'unknown' }]
    if (typeOf(next) === undefined) return type === 'bigint' ? [{ field, kind: 'changed' }] : []
    if (type === 'object') return compareFields(old, next, field)
    if (type === 'array') return compareItems(old, next, field)
    // Nobody can tell whether one pattern includes another, and a library may change its pattern for a format.
    return 'const' in old || next.pattern === undefined || next.pattern === old.pattern ? [] : [{ field, kind: 'unknown' }]
  }

  function compareFields(old: JsonSchema, next: JsonSchema, parent: string): Misfit[] {
    const [was, is] = [fieldsOf(old, resolveBefore), fieldsOf(next, resolveAfter)]
    const [oldRest, nextRest] = [restOf(old), restOf(next)]
    const at = (name: string) => (parent === '' ? name : `${parent}.${name}`)
    const fit = (name: string, from: JsonSchema | undefined, to: JsonSchema | undefined): Misfit[] => {
      if (from === undefined) return []
      return to === undefined ? [{ field: at(name), kind: 'removed' }] : compare(from, to, at(name))
    }
    const compareField = (name: string): Misfit[] => {
      const [from, to] = [was.get(name), is.get(name)]
      if (to?.isAlwaysStored && !from?.isAlwaysStored) return [{ field: at(name), kind: 'required' }]
      const found = fit(name, from?.schema ?? oldRest, to?.schema ?? nextRest)
      if (to === undefined || from?.isAlwaysStored || isDeepStrictEqual(from?.fallback, to.fallback)) return found
      const isBigint =
        typeof from?.fallback === 'string' && fieldTypes({ schema: old, resolve: resolveBefore }, name).includes('bigint')
      const defaults = { name, was: from?.fallback, is: to.fallback, isBigint }
      return [...found, from === undefined ? { field: at(name), kind: 'added' } : { field: at(name), kind: 'default', defaults }]
    }
    return [...[...new Set([...was.keys(), ...is.keys()])].flatMap(compareField), ...fit('*', oldRest, nextRest)]
  }

  function compareItems({ items: old = {} }: JsonSchema, { items: next = {} }: JsonSchema, field: string): Misfit[] {
    const olds: readonly JsonSchema[] = Array.isArray(old) ? old : [old]
    if (!Array.isArray(next)) return olds.flatMap((each) => compare(each, next as JsonSchema, `${field}[]`))
    if (!Array.isArray(old) || old.length !== next.length) return [{ field, kind: 'narrower', detail: 'it is another tuple' }]
    return olds.flatMap((each, i) => compare(each, next[i], `${field}[${i}]`))
  }

  return [...new Map(compare(before.schema, after.schema, '').map((each) => [JSON.stringify(each), each])).values()]
}

function fieldsOf({ properties = {}, required }: JsonSchema, resolve: Resolve) {
  const mustHave = new Set(required)
  const describe = ([name, schema]: [string, JsonSchema]) => {
    const fallback = 'default' in schema ? schema.default : resolved(schema, resolve).default
    // A default fills a field when it is read, so the values from before the default lack it.
    return [name, { schema, fallback, isAlwaysStored: mustHave.has(name) && fallback === undefined }] as const
  }
  return new Map(Object.entries(properties).map(describe))
}

/** Returns the types that a field of a record can have, with `bigint` as one of them. A type that is not known is left out. */
export function fieldTypes({ schema, resolve }: Described, field: string): string[] {
  const schemas = leavesOf([schema], resolve).flatMap(({ properties = {} }) =>
    Object.hasOwn(properties, field) ? [properties[field]!] : [],
  )
  return leavesOf(schemas, resolve).flatMap((each) => (/int/.test(`${each.format}`) ? 'bigint' : (typeOf(each) ?? [])))
}

/** Returns the names of the fields of a record. */
export function fieldNames({ schema, resolve }: Described): string[] {
  return leavesOf([schema], resolve).flatMap(({ properties = {} }) => Object.keys(properties))
}

/** Returns the fields at any depth that have a default, each by its name in its own object. */
export function defaultsIn({ schema, resolve }: Described, step: () => void): (readonly [name: string, value: unknown])[] {
  const found: (readonly [string, unknown])[] = []
  // Each counts once, however many references lead to it.
  const all = new Set([resolved(schema, resolve)])
  for (const each of all) {
    step()
    for (const [name, { fallback }] of fieldsOf(each, resolve)) if (fallback !== undefined) found.push([name, fallback])
    const { properties = {}, anyOf, oneOf, allOf, items, additionalProperties, stages } = each
    for (const part of [Object.values(properties), anyOf, oneOf, allOf, items, additionalProperties, stages].flat())
      if (typeof part === 'object') all.add(resolved(part as JsonSchema, resolve))
  }
  return found
}

/** Returns the branches of these schemas that are no unions themselves. */
function leavesOf(schemas: readonly JsonSchema[], resolve: Resolve): JsonSchema[] {
  const all = new Set(schemas.map((each) => resolved(each, resolve)))
  for (const { anyOf, oneOf } of all) for (const branch of anyOf ?? oneOf ?? []) all.add(resolved(branch, resolve))
  return [...all].filter(({ anyOf, oneOf }) => (anyOf ?? oneOf) === undefined)
}

/** Returns the one type of a schema that is not a union, if it names one. */
function typeOf(schema: JsonSchema): string | undefined {
  if (!('const' in schema)) return typeof schema.type === 'string' ? schema.type : undefined
  const value = schema.const
  return value === null ? 'null' : Number.isInteger(value) ? 'integer' : typeof value
}

/** Says how a schema that is not a union refuses values of another, apart from their fields and items. */
function narrowing(old: JsonSchema, next: JsonSchema): string | undefined {
  const [from, to] = [typeOf(old), typeOf(next)]
  const described = 'const' in old ? JSON.stringify(old.const) : `any ${from ?? 'value'}`
  const isOtherType = to !== undefined && to !== from && !(to === 'number' && from === 'integer')
  if (isOtherType || ('const' in next && !isDeepStrictEqual(old.const, next.const))) return `it no longer takes ${described}`
  if ('const' in next) return undefined
  const value = old.const
  const length = typeof value === 'string' ? value.length : undefined
  const bound = (schema: JsonSchema, keyword: string, none: number) => Number(schema[keyword] ?? none)
  const stricter =
    LOWER_BOUNDS.find((keyword) => bound(next, keyword, 0) > (length ?? bound(old, keyword, 0))) ??
    UPPER_BOUNDS.find((keyword) => bound(next, keyword, Infinity) < (length ?? bound(old, keyword, Infinity)))
  if (stricter !== undefined) return `it has a stricter ${stricter}`
  if (isTighter(old, next, 'minimum', 'exclusiveMinimum', 1)) return 'it has a higher minimum'
  if (isTighter(old, next, 'maximum', 'exclusiveMaximum', -1)) return 'it has a lower maximum'
  if (next.multipleOf !== undefined && !Number.isInteger(Number(value ?? old.multipleOf) / Number(next.multipleOf)))
    return `it takes only multiples of ${next.multipleOf}`
  if (next.format !== undefined && next.format !== old.format) return `it takes only the format ${next.format}`
  // A pattern is never run, since it may take exponential time.
  return next.pattern !== undefined && old.pattern === undefined && next.format === undefined ? 'it has a new pattern' : undefined
}

/** @param sign 1 for the lower end of a range of numbers, and -1 for the upper end */
function isTighter(old: JsonSchema, next: JsonSchema, inclusive: string, exclusive: string, sign: number): boolean {
  const endOf = (schema: JsonSchema): readonly [number, boolean] => {
    const [closed, open] = [schema.const ?? schema[inclusive], schema[exclusive]].map((each) =>
      typeof each === 'number' ? sign * each : -Infinity,
    ) as [number, number]
    if (closed > open || open === -Infinity) return [closed, false]
    return typeOf(schema) === 'integer' ? [Math.floor(open) + 1, false] : [open, true]
  }
  const [[from, wasOpen], [to, isOpen]] = [endOf(old), endOf(next)]
  return to > from || (to === from && isOpen && !wasOpen)
}

/** Returns the alternatives of a union, an enumeration or a list of types. */
function branchesOf(schema: JsonSchema, resolve: Resolve): readonly JsonSchema[] | undefined {
  const { steps = [], checks = [], stages = [] } = schema
  if (steps.length + checks.length + stages.length === 0) return alternativesOf(schema)
  // What applies to a union applies to each branch, after its own.
  return alternativesOf({ ...schema, steps: [], checks: [], stages: [] })?.map((each) => {
    const own = resolved(each, resolve)
    const joined = <T>(first: readonly T[] = [], second: readonly T[]) => [...first, ...second]
    return { ...own, steps: joined(own.steps, steps), checks: joined(own.checks, checks), stages: joined(own.stages, stages) }
  })
}

function alternativesOf(schema: JsonSchema): readonly JsonSchema[] | undefined {
  if (schema.enum !== undefined) return schema.enum.map((value) => ({ const: value }))
  if (Array.isArray(schema.type)) return schema.type.map((type) => ({ ...schema, type }))
  if (schema.type === 'boolean' && !('const' in schema)) return [{ const: true }, { const: false }]
  return schema.anyOf ?? schema.oneOf
}

/** Returns the schema of the fields that an object keeps without naming them. Libraries drop those unless the schema says otherwise. */
function restOf({ properties, additionalProperties: rest }: JsonSchema): JsonSchema | undefined {
  if (rest === true || (rest === undefined && properties === undefined)) return {}
  return rest || undefined
}

/** A branch with another type or another constant, as for the tag of a union, is not the one that the author meant. */
function weightOf({ field, kind, detail = '' }: Misfit, parent: string): number {
  if (kind === 'unknown' || kind === 'default' || kind === 'added' || kind === 'changed') return 1e-6
  return detail.startsWith('it no longer takes') ? (field === parent ? 1e6 : 1e3) : 1
}

function resolved(schema: JsonSchema, resolve: Resolve, depth = 0): JsonSchema {
  // Draft 7 allows nothing beside a reference, so libraries wrap one that has a default or a description.
  const [wrapped, ...more] = Array.isArray(schema.allOf) ? (schema.allOf as JsonSchema[]) : []
  const reference = schema.$ref ?? (more.length === 0 ? wrapped?.$ref : undefined)
  if (reference === undefined) return schema
  const target = resolve(reference)
  if (target === undefined || depth > 20) throw new Error(`the reference ${reference} leads nowhere`)
  return resolved(target, resolve, depth + 1)
}
