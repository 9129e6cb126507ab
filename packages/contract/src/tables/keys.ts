// The one way from the value of a field to a part of a key, and back.

import type { StandardSchemaV1 as Schema } from '@standard-schema/spec'
import type { Issue } from '../errors.ts'
import { isWithinLimit, LENGTH_DIGITS, parseBigint, sortableDigits } from '../values/numbers.ts'
import { alternativesOf, isBigint, outcomeOf } from '../values/outline.ts'
import type { Fields } from '../values/versions.ts'
import type { TableDefinition } from './table.ts'

/** The digits of `Number.MAX_SAFE_INTEGER`. Padded integers sort by their value. */
const INTEGER_DIGITS = 16
/** fabric-shim accepts any text, so a client could reach into the range of another key. */
export const KEY_PART = /^[^\0\u{10ffff}\p{Surrogate}]+$/u

/** What is wrong with a record whose fields give another key than the one under which it is stored. */
export const MISPLACED: Issue = { path: [], message: 'belongs under another key' }

/** Where Zod and Valibot keep the parts of a schema. Standard Schema itself can only validate a whole record. */
interface InnerSchemas {
  readonly shape?: Readonly<Record<string, Schema>>
  readonly entries?: Readonly<Record<string, Schema>>
  readonly def?: { readonly type: string; readonly innerType?: Schema }
  /** The branches of a union. */
  readonly options?: readonly Schema[]
}

/**
 * Returns what a write would store for the value of a field, so that a lookup agrees with it. That is the value itself if the field has no
 * synchronous schema of its own, or if that refuses it. An absent value stays absent.
 */
export function normalized(table: TableDefinition, field: string, value: unknown): unknown {
  return value === undefined || value === null ? value : (fieldOutput(table, field, value) ?? value)
}

/** Gives the bound of a range the case of the stored values. A bound is not a value, so to trim or round it would move the range. */
export function normalizedBound(table: TableDefinition, field: string, bound: unknown): unknown {
  const stored = fieldOutput(table, field, bound)
  if (typeof bound !== 'string' || typeof stored !== 'string') return bound
  return [bound.toLowerCase(), bound.toUpperCase()].find((each) => each.trim() === stored.trim()) ?? bound
}

/** Returns undefined if the field has no synchronous schema of its own, if that refuses the value, or if the branches of a union disagree. */
export function fieldOutput({ value: schema }: TableDefinition, field: string, value: unknown): unknown {
  const outputs = fieldsOf(schema).map((fields) => outputOf(fields[field], value))
  const [output, ...others] = outputs.filter((each) => each !== undefined)
  return others.every((each) => each === output) ? output : undefined
}

/** Returns the schemas of a record's fields, for each branch of a union. */
export function fieldsOf(schema: Schema): Readonly<Record<string, Schema>>[] {
  return (branchesOf(schema) as InnerSchemas[]).map(({ shape, entries }) => shape ?? entries ?? {})
}

/** Returns the fields by which records are looked up. */
export function lookupFields({ key, indexes = {} }: TableDefinition): readonly string[] {
  return [...key, ...Object.values(indexes).flatMap(({ fields }) => fields)]
}

/**
 * Returns undefined for a value that no key can hold. A bigint of up to 16 digits has the part of the equal number, so that a field can become a
 * bigint and keep its keys. Any other has a prefix that sorts it, and then a colon and its digits, as in `-99984:-5`.
 */
export function keyPart(value: unknown): string | undefined {
  if (typeof value === 'string') return KEY_PART.test(value) ? value : undefined
  if (typeof value === 'bigint') {
    if (!isWithinLimit(value)) return undefined
    if (value < 0n) return `-${sortableDigits(value)}:${value}`
    const digits = String(value)
    return digits.length <= INTEGER_DIGITS
      ? digits.padStart(INTEGER_DIGITS, '0')
      : `n${String(digits.length).padStart(LENGTH_DIGITS, '0')}:${value}`
  }
  return Number.isSafeInteger(value) && (value as number) >= 0 ? String(value).padStart(INTEGER_DIGITS, '0') : undefined
}

/** Returns the integer that has a part of a key, or undefined if none has it. */
export function integerIn(part: string): bigint | undefined {
  const value = parseBigint(part.slice(part.indexOf(':') + 1))
  return keyPart(value) === part ? value : undefined
}

/** Returns the parts of a composite key after its object type. */
export function splitKey(key: string): string[] {
  return key.split('\0').slice(2, -1)
}

/** Whether a record, as its schema has returned it, has the key with these parts. */
export function hasKey({ key }: TableDefinition, record: unknown, parts: readonly string[]): boolean {
  return parts.length === key.length && key.every((field, i) => keyPart((record as Fields | null)?.[field]) === parts[i])
}

/**
 * Returns the key fields that a record with these parts can have had: several if a field may be both a text and a number, and none
 * for text in place of a number. Undefined if the schema does not tell whether digits are a number.
 */
export async function keysWith(table: TableDefinition, parts: readonly string[]): Promise<Fields[] | undefined> {
  let keys: Fields[] = parts.length === table.key.length ? [{}] : []
  for (const [i, field] of table.key.entries()) {
    const forms: unknown[] = []
    const takesAnything = await allows(table.value, field, [])
    const integer = integerIn(parts[i]!)
    const candidates = [
      parts[i],
      Number(parts[i]),
      ...(integer === undefined || (takesAnything && /^\d/.test(parts[i]!)) ? [] : [integer]),
    ]
    for (const form of new Set(candidates.map((each) => normalized(table, field, each))))
      if (keyPart(form) === parts[i] && (await allows(table.value, field, form))) forms.push(form)
    if (forms.length > 1 && takesAnything) return undefined
    // An older version of the schema may have taken the value. A leading zero shows the padding of an integer.
    if (forms.length === 0 && integer !== undefined && expectsBigint(table, field)) forms.push(integer)
    else if (forms.length === 0 && /^0\d{15}$/.test(parts[i]!)) forms.push(Number(parts[i]))
    else if (forms.length === 0 && !(await allows(table.value, field, 1))) forms.push(parts[i])
    keys = keys.flatMap((key) => forms.map((form) => ({ ...key, [field]: form })))
  }
  return keys
}

function expectsBigint({ value }: TableDefinition, field: string): boolean {
  return alternativesOf(fieldsOf(value).flatMap((fields) => fields[field] ?? [])).some(([, outline]) => isBigint(outline))
}

/** Whether a record with only this field gets no complaint about that field. A union would complain about the whole record. */
async function allows(schema: Schema, field: string, value: unknown): Promise<boolean> {
  for (const branch of branchesOf(schema)) {
    const { issues = [] } = await (async () => branch['~standard'].validate({ [field]: value }))().catch(() => ({ issues: [] }))
    if (!issues.some(({ path: [first] = [] }) => (typeof first === 'object' ? first.key : first) === field)) return true
  }
  return false
}

/** Returns the schemas of the objects that a record can be, without what wraps them. */
function branchesOf(schema: Schema): Schema[] {
  const { options, def } = schema as InnerSchemas
  return options?.flatMap(branchesOf) ?? (def?.type === 'readonly' ? branchesOf(def.innerType!) : [schema])
}

function outputOf(schema: Schema | undefined, value: unknown): unknown {
  const outcome = outcomeOf(schema, value)
  return outcome?.issues ? undefined : outcome?.value
}
