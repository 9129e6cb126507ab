import { malformed } from '@heddle/api/internal/ports/query-errors'
import { isObject, type Json } from './json.ts'

/** Field names from the outermost object inward. An empty path refers to the value itself. */
export type FieldPath = readonly string[]

/** Parses a dotted field name such as `address.city`. A backslash escapes a dot. */
export function parseField(field: string): FieldPath {
  const path = field.split(/(?<!\\)\./).map((name) => name.replaceAll('\\', ''))
  if (path.includes('')) throw malformed(`a part of the field name ${JSON.stringify(field.slice(0, 100))} is empty`)
  return path
}

/** The inverse of `parseField`. */
export function formatField(path: FieldPath): string {
  return path.map((name) => name.replaceAll('.', '\\.')).join('.')
}

/** An object on the path lacks the field. */
export const MISSING = Symbol('missing')
/** The path leads through a scalar or to an array index that does not exist. */
const NO_PATH = Symbol('no path')

export function fieldAt(value: Json, path: FieldPath): Json | typeof MISSING | typeof NO_PATH {
  let at = value
  for (const name of path) {
    if (isObject(at)) {
      if (!Object.hasOwn(at, name)) return MISSING
      at = at[name]!
    } else if (Array.isArray(at) && /^[+-]?\d+$/.test(name) && Number(name) >= 0 && Number(name) < at.length) {
      at = at[Number(name)]!
    } else return NO_PATH
  }
  return at
}

export function isPresent(found: ReturnType<typeof fieldAt>): found is Json {
  return found !== MISSING && found !== NO_PATH
}
