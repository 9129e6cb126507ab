import type { Fields } from '../../values/versions.ts'
import type { TableDefinition } from '../table.ts'

// The fields that a private table adds to a stored record. Reads leave them out.
export const SALT = '$salt'
export const PARTIES = '$parties'
export const ADDED_FIELDS: readonly string[] = [SALT, PARTIES]

export const isPrivate = ({ collection, visibleTo }: TableDefinition): boolean =>
  collection !== undefined || visibleTo !== undefined

/** Whether the contract has given a record a salt, so that it is stored as it is. A record with parties never is. */
export function hasOwnSalt({ saltField = 'salt', visibleTo }: TableDefinition, record: Fields): boolean {
  return visibleTo === undefined && saltField !== false && typeof record[saltField] === 'string' && record[saltField] !== ''
}

/** Whether the hash of a record's key gives all of it away. A salt protects a key only as a part of it. */
export function isAllKey(definition: TableDefinition, record: Fields): boolean {
  const { key, saltField = 'salt' } = definition
  const salt = hasOwnSalt(definition, record) ? String(saltField) : ''
  return !key.includes(salt) && Object.keys(record).every((field) => field === salt || key.includes(field))
}
