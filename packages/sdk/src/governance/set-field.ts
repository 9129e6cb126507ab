import type { GroupDocument } from '../inspect/config-document.ts'
import { badEdit } from './bad-edit.ts'

/**
 * Changes one item in a document: a field of a value (`Orderer/BatchTimeout=timeout:500ms`,
 * `Orderer/BatchSize=maxMessageCount:10`) or a policy (`Application/Writers=ANY Writers`).
 *
 * @throws NetworkError NETWORK_BAD_ARGUMENT
 */
export function setField(document: GroupDocument, given: string): void {
  const at = given.indexOf('=')
  const path = given
    .slice(0, Math.max(at, 0))
    .replace(/^\/?(Channel\/)?/, '')
    .split('/')
  const name = path.pop() ?? ''
  const input = given.slice(at + 1)
  if (at <= 0 || name === '') throw badEdit('set', given, 'expected path=value')
  let group = document
  for (const each of path) {
    const next = group.groups?.[each]
    if (next === undefined)
      throw badEdit('set', given, `there is no group ${each}; expected one of ${Object.keys(group.groups ?? {}).join(', ')}`)
    group = next
  }
  const policy = group.policies?.[name]
  if (policy !== undefined) {
    policy.policy = input
    return
  }
  const value = group.values?.[name]
  if (value === undefined)
    throw badEdit(
      'set',
      given,
      `expected one of ${[...Object.keys(group.values ?? {}), ...Object.keys(group.policies ?? {})].join(', ')}`,
    )
  const colon = input.indexOf(':')
  const field = input.slice(0, Math.max(colon, 0))
  const fields = value.value
  if (typeof fields !== 'object' || fields === null || Array.isArray(fields) || !(field in fields))
    throw badEdit('set', given, `expected field:value with one of ${Object.keys(fields ?? {}).join(', ')}`)
  const text = input.slice(colon + 1)
  const before = (fields as Record<string, unknown>)[field]
  if (typeof before === 'object' && before !== null) throw badEdit('set', given, `${field} is not a scalar; edit it with --file`)
  if (typeof before === 'number' && !/^\d{1,15}$/.test(text)) throw badEdit('set', given, `${field} must be a number`)
  value.value = { ...fields, [field]: typeof before === 'number' ? Number(text) : text }
}
