// A deployment cannot tell what a contract's own functions do, but it can tell whether they are the same as before.

import { sha256 } from '../values/sha256.ts'

/** Their results show a change in what a function takes from its surroundings, which its source does not. */
const SAMPLES = [' Ab/é-1 ', 'e\u0301', '12.5', '', 12.345, -7, 1000, true, null]
const TOKEN = /\/\/.*|\/\*[\s\S]*?\*\/|(["'`])((?:\\[\s\S]|(?!\1)[^\\])*)\1|\d[\w.]*|[\p{L}\p{N}_$]+|\S/gu
/** The members of a schema that do not affect which values it takes, or that its library fills in later. */
const IGNORED = /^(error|errorMap|message|description|expects|when|abort|reference|async|~run|_cached?)$/

/** Returns a short hash of a value and of the source of its functions. */
export function fingerprint(value: unknown): string {
  return sha256(describeValue(value)).slice(0, 12)
}

/** Returns the fingerprint of a function's results for some sample values. */
export async function behaviorOf(step: (value: unknown) => unknown): Promise<string> {
  const results: unknown[] = []
  for (const sample of SAMPLES) results.push(await attempt(() => step(sample)))
  return fingerprint(results)
}

/** Describes each upgrade by its code, and by the names and values that it mentions or gives to an empty record. */
export async function describeUpgrades(upgrades: readonly ((older: object) => object)[] = []) {
  const described: { code: string; words: string[] }[] = []
  for (const upgrade of upgrades) {
    const text = `${sourceOf(upgrade)} ${JSON.stringify(plain(await attempt(() => upgrade({}))))}`
    // Every client can read the metadata, and need not learn the code from it.
    const words = [...new Set(text.match(/[\p{L}\p{N}_$]+/gu))].map((word) => sha256(word).slice(0, 8))
    described.push({ code: fingerprint(upgrade), words })
  }
  return described
}

/** Describes a table's `visibleTo` by its code, and by its results for records whose fields have a sample value, or their own names. */
export async function describeParties(visibleTo: unknown): Promise<{ code: string; fields: string[] }> {
  const fields = new Set<string>()
  const recordOf = (sample: unknown) =>
    new Proxy({}, { get: (_, field) => fields.add(String(field)) && (sample ?? String(field)) })
  const behavior = await behaviorOf((sample) => plain((visibleTo as (record: object) => unknown)(recordOf(sample))))
  return { code: fingerprint([visibleTo, behavior]), fields: [...fields] }
}

/** Returns a copy that JSON can hold, or undefined if there is none. A bigint becomes its digits. */
export function plain(value: unknown): unknown {
  try {
    return JSON.parse(JSON.stringify(value, (_, each) => (typeof each === 'bigint' ? `${each}` : each)))
  } catch {
    return undefined
  }
}

/** Returns undefined if the function throws or rejects. */
export async function attempt<T>(run: () => T): Promise<Awaited<T> | undefined> {
  try {
    return await run()
  } catch {
    return undefined
  }
}

/** Returns the source without what formatters and compilers change: spaces, comments, quotes, parentheses and the spelling of numbers. */
function sourceOf(code: unknown): string {
  const source = String(code)
    .replace(/\(0, *(?=import_)|\bimport_\w+\./g, '')
    .replaceAll('void 0', 'undefined')
  const tokens = [...source.matchAll(TOKEN)].flatMap(([token, , quoted]) => {
    if (quoted !== undefined) return `"${quoted}"`
    if (/^\d/.test(token))
      return token.endsWith('n') ? `${token.slice(0, -1).replaceAll('_', '')} n` : Number(token.replaceAll('_', ''))
    return /^(\/[/*]|[(),;]$)/.test(token) ? [] : token
  })
  return tokens.join(' ')
}

function describeValue(root: unknown): string {
  const seen = new Map<unknown, number>()
  return JSON.stringify([root], (_, value) => {
    if (typeof value === 'bigint' || value instanceof RegExp) return `${typeof value} ${value}`
    // Some libraries' schemas can be called.
    if (typeof value === 'function' && !('~standard' in value)) return sourceOf(value)
    if (Object(value) !== value) return value
    if (seen.has(value)) return `#${seen.get(value)}`
    seen.set(value, seen.size)
    if (value instanceof Set || value instanceof Map) return [...value]
    if (value._zod !== undefined) return settingsOf(value._zod.def)
    // Zod 3 keeps these in closures.
    if (value._def !== undefined) return { ...settingsOf(value._def), shape: value.shape, default: value._def.defaultValue?.() }
    return '~run' in value || '~standard' in value ? settingsOf(value) : value
  })
}

/** Returns the members of a schema or a check that decide which values it takes. */
export function settingsOf(schema: object): Record<string, unknown> {
  return Object.fromEntries(Object.entries(schema).filter(([key]) => !IGNORED.test(key)))
}
