import { parseJson } from '../values/json.ts'

type Fields = Record<string, unknown>

/** The JSON of a private record or a transient object, and the words that name it in an error. */
export type Secret = readonly [json: string, source: string]

/** Each object of a search is compared with each set of field names, which a client may choose. Further sets are not examined. */
const MAX_SHAPES = 32

/**
 * The private records and transient objects that a call has seen. It finds only whole ones. Comparing single fields would refuse
 * coincidences, and would let a caller test its guesses of one field.
 */
export class Secrets {
  /** By the names of its fields, and then by its JSON, the source of each secret. */
  private readonly shapes = new Map<string, { readonly names: readonly string[]; readonly sources: Map<string, string> }>()

  /** Adds an object, or the objects of a list. */
  add(value: unknown, source: string): void {
    if (typeof value !== 'object' || value === null) return
    if (Array.isArray(value)) {
      for (const each of value) this.add(each, source)
      return
    }
    const names = Object.keys(value).filter((name) => (value as Fields)[name] !== undefined)
    if (names.length === 0) return
    const shape = JSON.stringify(names.sort())
    if (!this.shapes.has(shape) && this.shapes.size < MAX_SHAPES) this.shapes.set(shape, { names, sources: new Map() })
    this.shapes.get(shape)?.sources.set(jsonOf(value, names), source)
  }

  /** Yields each secret whose fields some object has, at any depth of a value or of the JSON in its strings. */
  *within(place: unknown): Generator<Secret, undefined> {
    const values = new Set([place])
    for (const value of values) {
      if (typeof value === 'string') for (const json of jsonIn(value)) values.add(json)
      if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) continue
      for (const member of Object.values(value)) values.add(member)
      for (const { names, sources } of this.shapes.values()) {
        if (!names.every((name) => Object.hasOwn(value, name))) continue
        const json = jsonOf(value, names)
        if (sources.has(json)) yield [json, sources.get(json)!]
      }
    }
  }
}

/** Yields the value of a JSON text, or else the outermost JSON objects within any other text. It takes linear time. */
function* jsonIn(text: string): Generator<unknown, undefined> {
  const whole = /^\s*[[{"]/.test(text) ? parseJson(text) : undefined
  if (whole !== undefined) return void (yield whole)
  const opening = /\{\s*"/g
  for (let start = opening.exec(text); start !== null; start = opening.exec(text)) {
    let [end, depth] = [start.index, 0]
    for (let isInString = false; end < text.length && (depth > 0 || end === start.index); end++) {
      if (text[end] === '\\') end++
      else if (text[end] === '"') isInString = !isInString
      else if (!isInString) depth += Number(text[end] === '{') - Number(text[end] === '}')
    }
    yield parseJson(text.slice(start.index, end))
    opening.lastIndex = end
  }
}

/** Returns some fields as JSON, in which an amount is the same whether it was a number, a bigint or digits. */
function jsonOf(fields: object, names: readonly string[]): string {
  return JSON.stringify(Object.fromEntries(names.map((name) => [name, (fields as Fields)[name]])), (_, value: unknown) => {
    if (typeof value === 'number' || typeof value === 'bigint') return String(value)
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
    return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
  })
}
