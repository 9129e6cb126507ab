// A database may write a record's JSON again, as Fabric's CouchDB does, and would drop the spaces that mark a bigint. A record therefore has
// its bigints as plain strings of digits, and lists where they are: {"$bigints":[["cents"]],"cents":"123"}. The schema could not tell an
// upgrade which strings of an older record were bigints.

import { canonicalJson, hasMark, type Path, parseJson } from '../values/json.ts'
import { parseBigint } from '../values/numbers.ts'

export const BIGINTS = '$bigints'

type Container = Record<string | number, unknown>

/** Returns the text to store for the canonical JSON of a record. A database keeps any other value than an object as it is. */
export function storedJson(json: string): string {
  const paths = json.startsWith('{') && hasMark(json) ? bigintsIn(parseJson(json), []) : []
  return paths.length === 0 ? json : canonicalJson({ ...JSON.parse(json), [BIGINTS]: paths })
}

/** The inverse of `storedJson`, which also parses the text. A list that does not point at digits is an ordinary field of an older record. */
export function parseStored(text: string): unknown {
  const record = parseJson(text) as Container | null | undefined
  const paths = record?.[BIGINTS]
  if (!Array.isArray(paths) || paths.length === 0 || !paths.every(Array.isArray)) return record
  const found = paths.map((path: Path) => {
    const container = path.slice(0, -1).reduce(memberOf, record) as Container
    const digits = memberOf(container, path.at(-1)!)
    return { container, key: path.at(-1)!, value: typeof digits === 'string' ? parseBigint(digits) : undefined }
  })
  if (found.some(({ value }) => value === undefined)) return record
  for (const { container, key, value } of found) container[key] = value
  delete record![BIGINTS]
  return record
}

function memberOf(value: unknown, key: string | number): unknown {
  return typeof value === 'object' && value !== null && Object.hasOwn(value, key) ? (value as Container)[key] : undefined
}

function bigintsIn(value: unknown, path: Path): Path[] {
  if (typeof value === 'bigint') return [path]
  if (typeof value !== 'object' || value === null) return []
  const keys: Path = Array.isArray(value) ? [...value.keys()] : Object.keys(value).sort()
  return keys.flatMap((key) => bigintsIn((value as Container)[key], [...path, key]))
}
