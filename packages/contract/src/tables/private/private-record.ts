import type { Fields } from '../../values/versions.ts'
import type { TableDefinition } from '../table.ts'

/** The field of a stored record that has the salt which its table has added. Reads leave it out. */
export const SALT = '$salt'

export const isPrivate = ({ collection, visibleTo }: TableDefinition): boolean =>
  collection !== undefined || visibleTo !== undefined

/** Whether the contract has given a record a salt, so that it is stored as it is. */
export function hasOwnSalt({ saltField = 'salt' }: TableDefinition, record: Fields): boolean {
  return saltField !== false && typeof record[saltField] === 'string' && record[saltField] !== ''
}

/** Whether the hash of a record's key gives all of it away. A salt protects a key only as a part of it. */
export function isAllKey({ key, saltField = 'salt' }: TableDefinition, record: Fields): boolean {
  if (saltField !== false && key.includes(saltField)) return false
  return Object.keys(record).every((field) => field === saltField || key.includes(field))
}
