import { canonicalJson } from '../../values/json.ts'
import type { Fields } from '../../values/versions.ts'
import { storedJson } from '../record-json.ts'
import type { TableDefinition } from '../table.ts'

// The fields that a private table adds to a stored record. Reads leave them out.
export const SALT = '$salt'
export const PARTIES = '$parties'
/** Holds a record that is not an object, and so has no room for a salt. */
const VALUE = '$value'
export const ADDED_FIELDS: readonly string[] = [SALT, PARTIES, VALUE]

export const isObject = (record: unknown): record is Fields =>
  typeof record === 'object' && record !== null && !Array.isArray(record)

/** Adds fields to the JSON of a stored record. */
export function withAdded(json: string, added: Fields): string {
  const fields = json.startsWith('{') ? json : storedJson(`{"${VALUE}":${json}}`)
  return canonicalJson({ ...JSON.parse(fields), ...added })
}

/** Removes those fields from a parsed record. */
export function withoutAdded(stored: unknown): unknown {
  if (!isObject(stored) || !Object.hasOwn(stored, SALT)) return stored
  const { [SALT]: _salt, [PARTIES]: _parties, ...record } = stored
  return Object.hasOwn(record, VALUE) ? record[VALUE] : record
}

export const isPrivate = ({ collection, visibleTo }: TableDefinition): boolean =>
  collection !== undefined || visibleTo !== undefined

/** Whether the contract has given a record a salt, so that it is stored as it is. A record with parties never is. */
export function hasOwnSalt({ saltField = 'salt', visibleTo }: TableDefinition, record: Fields): boolean {
  if (visibleTo !== undefined || saltField === false || !isObject(record)) return false
  return typeof record[saltField] === 'string' && record[saltField] !== ''
}

/** Whether the hash of a record's key gives all of it away. A salt protects a key only as a part of it. */
export function isAllKey(definition: TableDefinition, record: Fields): boolean {
  const { key, saltField = 'salt' } = definition
  const salt = hasOwnSalt(definition, record) ? String(saltField) : ''
  return isObject(record) && !key.includes(salt) && Object.keys(record).every((field) => field === salt || key.includes(field))
}
