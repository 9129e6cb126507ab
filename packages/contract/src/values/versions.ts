// Records and events outlive the contract that wrote them. Both are stored with the number of their version, and upgraded when they are read.

import type { StandardSchemaV1 as Schema } from '@standard-schema/spec'
import { builtInError, type Issue } from '../errors.ts'
import { BIGINTS } from '../tables/record-json.ts'
import { canonicalJson, type Path, parseJson } from './json.ts'
import { type Awaitable, andThen, encode, MAX_NAME_CHARS, validate } from './schema.ts'

export type Fields = Readonly<Record<string, unknown>>

/** The schema of a record or an event, and the way from each older version to it. */
export interface Versioned {
  /** It validates each value that is written or read, so it must leave its own output unchanged. */
  readonly value: Schema
  /**
   * Converts older values when they are read: the first function from version 1 to 2, the second from 2 to 3, and so on. Append one
   * whenever `value` no longer fits the older values, and never change or remove one. Each must be deterministic, keep a record's key, and
   * leave out the fields that `value` no longer declares.
   */
  // biome-ignore lint/suspicious/noExplicitAny: each function declares the type of its own old version.
  readonly upgrades?: readonly ((older: any) => object)[]
}

/** Creates the errors of {@link decodeVersioned}. */
export interface Refusals {
  /** Whether they must reveal nothing of the value. */
  readonly isSecret: boolean
  invalid(issues: readonly Issue[]): Error
  newer(version: number): Error
}

/** The field that has the version. Version 1 lacks it, like the values from before there were versions. */
const VERSION = '$version'

export const versionOf = ({ upgrades = [] }: Versioned): number => upgrades.length + 1

export const jsonOf = (value: unknown, version: number): string =>
  canonicalJson(version === 1 ? value : { ...(value as Fields), [VERSION]: version })

/**
 * Returns the JSON to store, and the value as a read would return it. JSON has no `undefined`, so that becomes `null`.
 *
 * @throws ContractError InvalidOutput
 */
export function encodeVersioned(kind: Versioned, given: unknown, of: string): Awaitable<{ json: string; value: unknown }> {
  const refuse = (message: string) => builtInError('InvalidOutput', { of, issues: [{ path: [], message }] })
  const version = versionOf(kind)
  return andThen(encode(kind.value, given, of), (json) => {
    const value = parseJson(json)
    // Reading applies the schema again, so a transformation would damage the value or make it unreadable.
    return andThen(encode(kind.value, value, of), (again) => {
      if (again !== json) throw refuse('the schema changes its own output')
      for (const field of [VERSION, BIGINTS]) if (field in Object(value)) throw refuse(`the field ${field} is reserved`)
      if (version > 1 && !json.startsWith('{')) throw refuse('must be an object, because it has upgrades')
      return { value, json: version === 1 ? json || 'null' : jsonOf(value, version) }
    })
  })
}

/** Upgrades and validates a parsed value, which it may change. `undefined` stands for text that is not JSON. */
export function decodeVersioned(kind: Versioned, stored: unknown, { isSecret, invalid, newer }: Refusals): Awaitable<unknown> {
  if (stored === undefined) throw invalid([{ path: [], message: 'is not JSON' }])
  const version = (stored as Fields | null)?.[VERSION] ?? 1
  if (typeof version !== 'number' || !Number.isInteger(version) || version < 1)
    throw invalid([{ path: [VERSION], message: 'is not a version' }])
  if (version > versionOf(kind)) throw newer(version)
  if (isObject(stored)) delete (stored as Record<string, unknown>)[VERSION]
  let value: unknown = stored
  for (let from = version; from < versionOf(kind); from++) {
    try {
      value = kind.upgrades![from - 1]!(value)
    } catch (cause) {
      const error = invalid([{ path: [], message: `cannot be upgraded from version ${from}` }])
      // The upgrade's own error may quote a private value.
      throw isSecret ? error : Object.assign(error, { cause })
    }
  }
  return andThen(validate(kind.value, value, isSecret, invalid), (valid) => {
    // The reader would take a renamed field for an absent one, and its next write would erase the value.
    const lost = droppedField(value, valid)
    if (lost === undefined) return valid
    const path = lost.map((key) => (typeof key === 'number' ? key : isSecret ? '*' : key.slice(0, MAX_NAME_CHARS)))
    throw invalid([{ path, message: 'is not in the schema' }])
  })
}

/** Returns the position of the first field that a schema has left out of its output. */
function droppedField(input: unknown, output: unknown): Path | undefined {
  if (input === output || !isObject(input) || !isObject(output)) return undefined
  for (const [key, member] of Object.entries(input)) {
    const lost = member !== undefined && !Object.hasOwn(output, key) ? [] : droppedField(member, output[key])
    if (lost !== undefined) return [Array.isArray(input) ? Number(key) : key, ...lost]
  }
  return undefined
}

function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null
}
