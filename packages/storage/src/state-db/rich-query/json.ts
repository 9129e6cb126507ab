import { compareUtf8 } from '@heddle/api/ledger'

/** A parsed JSON value. */
export type Json = null | boolean | number | string | readonly Json[] | JsonObject
/** A parsed JSON object. */
export interface JsonObject {
  readonly [name: string]: Json
}

export function isObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/** Returns an object's keys in the order in which Fabric's peers write them to CouchDB. */
export function sortedKeys(object: JsonObject): readonly string[] {
  return Object.keys(object).sort(compareUtf8)
}

/** Serializes a value with sorted keys, as Fabric's peers do. Two values are equal exactly if their serializations are. */
export function canonicalJson(value: Json): string {
  if (Array.isArray(value)) return `[${value.map(canonicalJson).join()}]`
  // A number such as 1e999 is parsed as Infinity, which JSON.stringify would write as null.
  if (value === Infinity || value === -Infinity) return value > 0 ? '1e999' : '-1e999'
  if (!isObject(value)) return JSON.stringify(value)
  return `{${sortedKeys(value).map((name) => `${JSON.stringify(name)}:${canonicalJson(value[name]!)}`)}}`
}

/** Returns an object without a prototype, so that no key has a special meaning. */
export function emptyObject(): { [name: string]: Json } {
  return Object.create(null) as { [name: string]: Json }
}

/** Returns whether objects and arrays are nested more than `levels` deep. */
export function isDeeper(value: Json, levels: number): boolean {
  if (typeof value !== 'object' || value === null) return false
  return levels === 0 || Object.values(value).some((each) => isDeeper(each, levels - 1))
}
