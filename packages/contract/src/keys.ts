// The one way from the value of a field to a part of a key, and back.

import type { StandardSchemaV1 as Schema } from '@standard-schema/spec'
import type { Issue } from './errors.ts'
import type { TableDefinition } from './table.ts'
import type { Fields } from './versions.ts'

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
  /** The first step of a pipe. */
  readonly in?: InnerSchemas
  /** The branches of a union. */
  readonly options?: readonly InnerSchemas[]
}

/**
 * Returns what a write would store for the value of a field, so that a lookup agrees with it. That is the value itself if the field has no
 * synchronous schema of its own, or if that refuses it, as it may refuse the bound of a range. An absent value stays absent.
 */
export function normalized(table: TableDefinition, field: string, value: unknown): unknown {
  return value === undefined || value === null ? value : (fieldOutput(table, field, value) ?? value)
}

/** Returns undefined if the field has no synchronous schema of its own, or if that refuses the value. */
export function fieldOutput({ value: schema }: TableDefinition, field: string, value: unknown): unknown {
  return outputOf(ownSchema(schema as InnerSchemas, field), value)
}

/** Returns the fields by which records are looked up. */
export function lookupFields({ key, indexes = {} }: TableDefinition): readonly string[] {
  return [...key, ...Object.values(indexes).flatMap(({ fields }) => fields)]
}

/** Returns undefined for a value that no key can hold. */
export function keyPart(value: unknown): string | undefined {
  if (typeof value === 'string') return KEY_PART.test(value) ? value : undefined
  return Number.isSafeInteger(value) && (value as number) >= 0 ? String(value).padStart(INTEGER_DIGITS, '0') : undefined
}

/** Returns the parts of a composite key after its object type. */
export function splitKey(key: string): string[] {
  return key.split('\0').slice(2, -1)
}

/** Whether a record, as its schema has returned it, has the key with these parts. */
export function hasKey({ key }: TableDefinition, record: unknown, parts: readonly string[]): boolean {
  return parts.length === key.length && key.every((field, i) => keyPart((record as Fields | null)?.[field]) === parts[i])
}

/** Returns the key fields of a record that is gone. Undefined if they do not fit, or if no schema tells whether digits are a number. */
export function keyFields(table: TableDefinition, parts: readonly string[]): Fields | undefined {
  const read = (field: string, part = ''): unknown => {
    if (keyPart(Number(part)) !== part) return part
    const schema = nestedSchema(table.value as InnerSchemas, field)
    return outputOf(schema, part) ?? outputOf(schema, Number(part))
  }
  const fields = Object.fromEntries(table.key.map((field, i) => [field, read(field, parts[i])]))
  return hasKey(table, fields, parts) ? fields : undefined
}

function ownSchema({ shape, entries }: InnerSchemas, field: string): Schema | undefined {
  return (shape ?? entries)?.[field]
}

/** A schema further inside shows the type of a field, but not all that happens to its value. */
function nestedSchema(parts: InnerSchemas | undefined, field: string): Schema | undefined {
  return parts && (ownSchema(parts, field) ?? nestedSchema(parts.in ?? parts.options?.[0], field))
}

function outputOf(schema: Schema | undefined, value: unknown): unknown {
  try {
    const result = schema?.['~standard'].validate(value)
    if (result instanceof Promise) return void result.catch(() => {})
    return result?.issues ? undefined : result?.value
  } catch {
    return undefined
  }
}
