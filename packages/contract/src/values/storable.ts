// A schema such as `z.date()` fails every call that uses it. This finds one when the contract is defined, in the schemas of Zod and Valibot.

import type { StandardSchemaV1 as Schema } from '@standard-schema/spec'
import type { Definition } from '../definition.ts'
import { versionedEvent } from '../events.ts'
import { mayHaveBigints } from './bigints.ts'
import { alternativesOf, MAX_SCHEMA_OBJECTS, type Outline, outcomeOf, outlineOf } from './outline.ts'

/** JSON goes into a schema, comes out of it, or is stored and so does both. */
type Use = 'input' | 'output' | 'stored'

const NOT_JSON = new Map([
  ['date', 'a Date; use a string, such as z.iso.datetime(), or a number'],
  ['map', 'a Map; use a record, or an array of pairs'],
  ['set', 'a Set; use an array'],
  ['instance', 'an instance of a class; use a plain object, or a string for bytes'],
  ['file', 'a File; use a string, such as z.base64()'],
  ['blob', 'a Blob; use a string in base64'],
  ['symbol', 'a symbol; use a string'],
  ['function', 'a function; remove it'],
  ['nan', 'NaN; use null'],
])

const PRIMITIVES = ['string', 'number', 'bigint', 'boolean']
/** What the code of a conversion is tried on, to find out what it returns. */
const SAMPLES: readonly unknown[] = ['1', '2020-01-01', '2020-01-01T00:00:00Z', 'https://example.com', 1, 1n, true]
/** A recursive schema may create new objects without end. */
const MAX_DEPTH = 100

/** @throws TypeError if a schema describes values that cannot travel or be stored as JSON */
export function checkStorable(definition: Definition): void {
  const finders = { input: new FlawFinder('input'), output: new FlawFinder('output'), stored: new FlawFinder('stored') }
  for (const [path, schema, use] of schemasOf(definition)) {
    const flaw = finders[use].find(schema, 0)
    if (flaw !== undefined) throw new TypeError(`defineContract: ${path}${flaw}`)
    // The sandbox starts each call from the state after the definition, so it would forget an answer from the first call.
    if (use === 'input') mayHaveBigints(schema)
  }
}

/** Yields the schemas of a contract, each with its path in the definition. */
export function* schemasOf({ tables = {}, events = {}, errors = {}, functions }: Definition): Generator<[string, Schema, Use]> {
  for (const [name, { value }] of Object.entries(tables)) yield [`tables.${name}.value`, value, 'stored']
  for (const [name, event] of Object.entries(events)) yield [`events.${name}`, versionedEvent(event).value, 'stored']
  for (const [name, schema] of Object.entries(errors)) yield [`errors.${name}`, schema, 'output']
  for (const [name, { args, transient = {}, returns }] of Object.entries(functions)) {
    if (args !== undefined) yield [`functions.${name}.args`, args, 'input']
    for (const [key, schema] of Object.entries(transient)) yield [`functions.${name}.transient.${key}`, schema, 'input']
    if (returns !== undefined) yield [`functions.${name}.returns`, returns, 'output']
  }
}

class FlawFinder {
  private readonly use: Use
  private readonly found = new Map<Schema, string | undefined>()

  constructor(use: Use) {
    this.use = use
  }

  /** Returns the path of the first flaw below a schema, followed by the rest of a sentence. */
  find(schema: Schema, depth: number): string | undefined {
    if (!this.found.has(schema) && depth < MAX_DEPTH && this.found.size < MAX_SCHEMA_OBJECTS) {
      this.found.set(schema, undefined)
      this.found.set(schema, this.examine(schema, outlineOf(schema, true), depth + 1))
    }
    return this.found.get(schema)
  }

  private examine(schema: Schema, outline: Outline, depth: number): string | undefined {
    const { type, fields = {}, rest, inner = [], output, isCoerced } = outline
    if (this.use === 'input' && (isCoerced || type === 'default')) return undefined
    if (NOT_JSON.has(type)) return notJson(type)
    if (output !== undefined && this.use !== 'input') return this.find(output, depth) ?? this.examineConversion(schema, outline)
    for (const [name, member] of [...Object.entries(fields), ...(rest ? [['*', rest] as const] : [])]) {
      const flaw = this.find(member, depth)
      if (flaw !== undefined) return `.${name}${flaw}`
    }
    if (type !== 'union') return inner.map((each) => this.find(each, depth)).find(Boolean)
    // A union that is shared with other code, such as of a string and a Date, works through its other options.
    const flaws = inner
      .filter((each) => !/^(null|undefined)$/.test(outlineOf(each, true).type))
      .map((each) => this.find(each, depth))
    return flaws.every(Boolean) ? flaws[0] : undefined
  }

  private examineConversion(schema: Schema, { inner, output }: Outline): string | undefined {
    const taken = typesOf(inner!, true)
    const given = typesOf([output!], false) ?? sampledTypes(schema, taken)
    if (given === undefined || given.length === 0) return undefined
    if (given.every((type) => NOT_JSON.has(type))) return notJson(given[0]!)
    if (this.use !== 'stored' || taken === undefined || given.some((type) => taken.includes(type))) return undefined
    return ` converts ${taken[0]} to ${given[0]}, so it refuses its own output when that is read again; describe the stored value itself, as z.bigint() does, and convert in the function`
  }
}

const notJson = (type: string): string => ` cannot be written as JSON, because it is ${NOT_JSON.get(type)}`

/** Returns the types of the values that schemas take or give, or undefined if only code can tell. */
function typesOf(schemas: readonly Schema[], isInput: boolean): string[] | undefined {
  if (!isInput && schemas.some((each) => [each, ...(outlineOf(each, true).inner ?? [])].some(hasConversion))) return undefined
  const types = alternativesOf(schemas, true).flatMap(([, { type, values, isCoerced }]) =>
    isCoerced && isInput ? 'any' : (values?.map((each) => typeof each) ?? type),
  )
  const isKnown = (type: string) => [...PRIMITIVES, 'object', 'array'].includes(type) || NOT_JSON.has(type)
  return types.every(isKnown) ? types : undefined
}

const hasConversion = (schema: Schema): boolean => outlineOf(schema, true).output !== undefined

function sampledTypes(schema: Schema, taken: readonly string[] | undefined): string[] | undefined {
  // The samples say nothing of what becomes of an object.
  if (!taken?.every((type) => PRIMITIVES.includes(type))) return undefined
  return SAMPLES.filter((sample) => taken.includes(typeof sample)).flatMap((sample) => {
    const outcome = outcomeOf(schema, sample)
    const value = outcome === undefined || outcome.issues ? undefined : outcome.value
    if (value === undefined || value === null) return []
    if (typeof value !== 'object') return typeof value
    if (Array.isArray(value)) return 'array'
    const prototype: object | null = Object.getPrototypeOf(value)
    return prototype === null || Object.getPrototypeOf(prototype) === null
      ? 'object'
      : value instanceof Date
        ? 'date'
        : 'instance'
  })
}
