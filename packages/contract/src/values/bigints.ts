// Most senders cannot say that a value is a bigint, so the schema says it: digits become a bigint where the schema expects one, and nowhere else.

import type { StandardSchemaV1 as Schema } from '@standard-schema/spec'
import { LongNumber, type Path } from './json.ts'
import { MAX_BIGINT_DIGITS, parseBigint, survivesParsing } from './numbers.ts'
import {
  allWithin,
  alternativesOf,
  isBigint,
  MAX_SCHEMA_OBJECTS,
  type Outline,
  outcomeOf,
  outlineOf,
  UNRESOLVED,
} from './outline.ts'

type Alternative = readonly [Schema, Outline]
type Container = Record<string | number, unknown>

/** A value within parsed JSON, and the schemas that may apply to it. */
interface Position {
  readonly container: Container
  readonly key: string | number
  readonly parent: Position | undefined
  readonly schemas: readonly Schema[]
}

/** Returns the value for a position, which is not an object or an array. */
type Convert = (value: unknown, position: Position) => unknown

const DIGITS = /^-?\d+$/

const known = new WeakMap<Schema, boolean>()

/** Whether a schema may expect a bigint anywhere. The values of all other schemas need no second look. */
export function mayHaveBigints(schema: Schema): boolean {
  if (!known.has(schema)) {
    const all = allWithin(schema, true)
    known.set(schema, all.size === MAX_SCHEMA_OBJECTS || [...all.values()].some((each) => isBigint(each) || each === UNRESOLVED))
  }
  return known.get(schema)!
}

/**
 * Gives each number and each text of digits in a client's value the type that the schema expects. It changes the value.
 *
 * @param value from `parseExactly`
 * @param refuse creates the error for a number that would be rounded, and for a bigint where the schema expects none
 */
export function resolveInput(schema: Schema, value: unknown, refuse: (path: Path, message: string) => Error): unknown {
  return convertAll(schema, value, (given, position) => {
    const fail = (message: string) => refuse(pathOf(position), message)
    const rounded = () => fail('is a number that would be rounded; send fewer digits, or use a bigint or a string in the schema')
    if (typeof given === 'string' && isRoundedBy(position.schemas, given)) throw rounded()
    // A schema that coerces would also convert a long text that has more than digits.
    if (typeof given === 'string' && given.length <= MAX_BIGINT_DIGITS && !DIGITS.test(given)) return given
    const alternatives = alternativesOf(position.schemas)
    if (typeof given === 'bigint') {
      if (alternatives.some(([, each]) => isBigint(each) || each.type === 'opaque')) return given
      // One function's result may be pasted into another's argument.
      if (alternatives.length === 0 || alternatives.some(([, { type }]) => type === 'string')) return String(given)
      throw fail('is a bigint, but the schema does not expect one here')
    }
    const text = given instanceof LongNumber ? given.literal : String(given)
    const plain = given instanceof LongNumber ? (survivesParsing(text) ? Number(text) : undefined) : given
    if (!needsBigint(alternatives, plain)) {
      if (plain !== undefined) return plain
      throw rounded()
    }
    const exact = Number.isSafeInteger(plain) ? BigInt(plain as number) : parseBigint(text)
    if (exact === undefined)
      throw fail(
        `expected bigint: an integer of at most ${MAX_BIGINT_DIGITS} digits, without an exponent; in JavaScript, pass a bigint`,
      )
    return exact
  })
}

/** Whether a text has the digits of a number that a double cannot hold, and the schemas take nothing but numbers. */
function isRoundedBy(schemas: readonly Schema[], text: string): boolean {
  if (text.length < 16 || !/^\s*[-+]?[\d.]+(e[-+]?\d+)?\s*$/i.test(text) || survivesParsing(text.trim().replace(/^\+/, '')))
    return false
  const types = alternativesOf(schemas).map(([, { type }]) => type)
  return types.includes('number') && !types.some((type) => ['string', 'bigint', 'any', 'opaque'].includes(type))
}

/** Whether a schema expects a bigint, and takes the plain value in no other way. */
function needsBigint(alternatives: readonly Alternative[], plain: unknown): boolean {
  if (!alternatives.some(([, outline]) => isBigint(outline))) return false
  if (plain === undefined) return true
  return !alternatives.some(([schema, outline]) => {
    if (outline.values !== undefined) return outline.values.includes(plain)
    return [typeof plain, 'any', 'opaque'].includes(outline.type) && outcomeOf(schema, plain)?.issues === undefined
  })
}

/** It does not recurse, because engines overflow their stacks at different depths. */
function convertAll(schema: Schema, root: unknown, convert: Convert): unknown {
  const holder = { root }
  const pending: Position[] = [{ container: holder, key: 'root', parent: undefined, schemas: [schema] }]
  for (const position of pending) {
    const { container, key } = position
    const value = container[key]
    if (value === null || value === undefined || typeof value === 'boolean') continue
    if (typeof value !== 'object' || value instanceof LongNumber) {
      container[key] = convert(value, position)
      continue
    }
    const alternatives = containersFor(position.schemas, value as Container)
    for (const name of Array.isArray(value) ? value.keys() : Object.keys(value)) {
      const schemas: Schema[] = []
      for (const [own, { type, fields, rest }] of alternatives) {
        const member = type === 'any' || type === 'opaque' ? own : fields && Object.hasOwn(fields, name) ? fields[name] : rest
        if (member !== undefined) schemas.push(member)
      }
      pending.push({ container: value as Container, key: name, parent: position, schemas })
    }
  }
  return holder.root
}

/** Returns the schemas that may take an object or an array. In a union, its constants and its missing fields tell the options apart. */
function containersFor(schemas: readonly Schema[], value: Container): Alternative[] {
  const own = Array.isArray(value) ? 'array' : 'object'
  const all = alternativesOf(schemas).filter(([, { type }]) => type === own || type === 'any' || type === 'opaque')
  if (all.length < 2) return all
  const fitting = all.filter(([, { fields = {} }]) =>
    Object.entries(fields).every(([name, field]) => {
      if (!Object.hasOwn(value, name)) return outcomeOf(field, undefined)?.issues === undefined
      const outline = outlineOf(field)
      return outline.values === undefined || isBigint(outline) || outline.values.includes(value[name])
    }),
  )
  return fitting.length > 0 ? fitting : all
}

function pathOf(position: Position): Path {
  const path: (string | number)[] = []
  for (let at = position; at.parent !== undefined; at = at.parent) path.push(at.key)
  return path.reverse()
}
