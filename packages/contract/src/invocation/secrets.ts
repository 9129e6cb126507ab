import { isObject } from '../tables/private/private-record.ts'
import { parseJson } from '../values/json.ts'

type Fields = Record<string, unknown>

/** The JSON of a private record or a transient object, and the words that name it in an error. */
export type Secret = readonly [json: string, source: string]

/** Each object of a search is compared with each set of field names, which a client may choose. Further sets are not examined. */
const MAX_SHAPES = 32
/** A list or a single value whose JSON is shorter, such as `"open"` or `[1]`, equals public values by coincidence. */
const MIN_JSON_CHARS = 8
/** So does a word, such as `"accepted"`. */
const WORD = /^"[a-z_-]{1,16}"$/i
/** Each text of a search is searched for each of these. Further ones are found only as a whole value. */
const MAX_TEXTS = 32

/**
 * The private records and transient objects that a call has seen. It finds only whole ones. Comparing single fields would refuse
 * coincidences, and would let a caller test its guesses of one field.
 */
export class Secrets {
  /** By the names of its fields, and then by its JSON, the source of each secret. */
  private readonly shapes = new Map<string, { readonly names: readonly string[]; readonly sources: Map<string, string> }>()

  /** By its JSON, the source of each secret that is a list or a single value. */
  private readonly others = new Map<string, string>()
  /** How deeply those are nested. Values of one depth cannot contain each other, so comparing only them takes linear time. */
  private readonly depths = new Set<number>()

  /** By its JSON, how each such secret reads within a longer text. Digits would be found in any long number. */
  private readonly texts = new Map<string, string>()

  /** Adds a value of any type, and the objects within a list. */
  add(value: unknown, source: string): void {
    const json = isObject(value) ? '' : (jsonOf(value) ?? '')
    if (json.length >= MIN_JSON_CHARS && !WORD.test(json)) {
      this.others.set(json, source)
      const depth = depthOf(value, new Map())
      this.depths.add(depth)
      const text = typeof value === 'string' || (Array.isArray(value) && depth === 1) ? String(value) : ''
      if (text.length > MIN_JSON_CHARS && /\D/.test(text) && this.texts.size < MAX_TEXTS) this.texts.set(json, text)
    }
    this.addObjects(value, source)
  }

  private addObjects(value: unknown, source: string): void {
    if (Array.isArray(value)) for (const each of value) this.addObjects(each, source)
    if (!isObject(value)) return
    const names = Object.keys(value).filter((name) => value[name] !== undefined)
    if (names.length === 0) return
    const shape = JSON.stringify(names.sort())
    if (!this.shapes.has(shape) && this.shapes.size < MAX_SHAPES) this.shapes.set(shape, { names, sources: new Map() })
    this.shapes.get(shape)?.sources.set(jsonOfFields(value, names), source)
  }

  /** Yields each secret at any depth of a value or of the JSON in its strings. An object may have further fields. */
  *within(place: unknown): Generator<Secret, undefined> {
    const values = new Set([place])
    const depths = new Map<object, number>()
    for (const value of values) {
      if (ArrayBuffer.isView(value)) continue
      const mayEqual = this.others.size > 0 && !isObject(value) && this.depths.has(depthOf(value, depths))
      const whole = mayEqual ? jsonOf(value) : ''
      if (this.others.has(whole)) yield [whole, this.others.get(whole)!]
      if (typeof value === 'string') {
        for (const [json, text] of this.texts) if (json !== whole && value.includes(text)) yield [json, this.others.get(json)!]
        for (const json of jsonIn(value, '{}')) values.add(json)
        if (this.others.size > 0) for (const json of jsonIn(value, '[]')) values.add(json)
      }
      if (Array.isArray(value)) for (const member of value) values.add(member)
      if (!isObject(value)) continue
      for (const [name, member] of Object.entries(value)) values.add(name).add(member)
      for (const { names, sources } of this.shapes.values()) {
        if (!names.every((name) => Object.hasOwn(value, name))) continue
        const json = jsonOfFields(value, names)
        if (sources.has(json)) yield [json, sources.get(json)!]
      }
    }
  }
}

/** Yields the value of a JSON text, or else the outermost JSON objects or lists within any other text. It takes linear time. */
function* jsonIn(text: string, [open, close]: '{}' | '[]'): Generator<unknown, undefined> {
  const whole = /^\s*[[{"]/.test(text) ? parseJson(text) : undefined
  if (whole !== undefined) return void (yield whole)
  const opening = open === '{' ? /\{\s*"/g : /\[/g
  for (let start = opening.exec(text); start !== null; start = opening.exec(text)) {
    let [end, depth] = [start.index, 0]
    for (let isInString = false; end < text.length && (depth > 0 || end === start.index); end++) {
      if (text[end] === '\\') end++
      else if (text[end] === '"') isInString = !isInString
      else if (!isInString) depth += Number(text[end] === open) - Number(text[end] === close)
    }
    yield parseJson(text.slice(start.index, end))
    opening.lastIndex = end
  }
}

function depthOf(value: unknown, known: Map<object, number>): number {
  if (typeof value !== 'object' || value === null) return 0
  let depth = known.get(value)
  depth ??= Object.values(value).reduce<number>((most, each) => Math.max(most, depthOf(each, known) + 1), 0)
  known.set(value, depth)
  return depth
}

function jsonOfFields(fields: Fields, names: readonly string[]): string {
  return jsonOf(Object.fromEntries(names.map((name) => [name, fields[name]])))
}

/** Returns JSON in which an amount is the same whether it was a number, a bigint or digits. */
function jsonOf(root: unknown): string {
  return JSON.stringify(root, (_, value: unknown) => {
    if (typeof value === 'number' || typeof value === 'bigint') return String(value)
    if (!isObject(value)) return value
    return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
  })
}
