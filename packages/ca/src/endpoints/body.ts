import { Code, Failure } from '../failure.ts'
import { MAX_ATTRIBUTES, MAX_NAME_LENGTH, MAX_VALUE_LENGTH } from '../limits.ts'
import type { Attribute } from '../registry/records.ts'

/** The fields of a JSON object, by lowercase name. Clients were written against Go's decoder, which ignores case. */
export class Fields {
  private readonly values: ReadonlyMap<string, unknown>

  /** @throws Failure 400 if the value is not an object */
  constructor(value: unknown) {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) throw badBody('it is not an object')
    this.values = new Map(Object.entries(value).map(([name, each]) => [name.toLowerCase(), each]))
  }

  /**
   * Parses a request body.
   *
   * @throws Failure 400
   */
  static of(bytes: Uint8Array): Fields {
    if (bytes.length === 0) return new Fields({})
    try {
      return new Fields(JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes), wellFormed))
    } catch (error) {
      throw error instanceof Failure ? error : badBody('it is not JSON')
    }
  }

  /** Returns an empty string if the field is absent or null. */
  text(name: string, maxLength = MAX_NAME_LENGTH): string {
    const value = this.values.get(name) ?? ''
    if (typeof value !== 'string') throw badBody(`'${name}' is not a string`)
    if (value.length > maxLength) throw badBody(`'${name}' is longer than ${maxLength}`)
    return value
  }

  /** Returns 0 if the field is absent or null. */
  integer(name: string): number {
    const value = this.values.get(name) ?? 0
    if (!Number.isSafeInteger(value)) throw badBody(`'${name}' is not an integer`)
    return value as number
  }

  flag(name: string): boolean {
    const value = this.values.get(name) ?? false
    if (typeof value !== 'boolean') throw badBody(`'${name}' is not a boolean`)
    return value
  }

  /** Returns an RFC 3339 time in milliseconds since 1970, or undefined if the field is absent, null or Go's zero time. */
  time(name: string): number | undefined {
    const text = this.text(name, 64)
    if (text === '' || text.startsWith('0001-01-01T00:00:00')) return undefined
    const at = parseTime(text)
    if (at === undefined) throw badBody(`'${name}' is not an RFC 3339 time`)
    return at
  }

  object(name: string): Fields | undefined {
    const value = this.values.get(name) ?? undefined
    return value === undefined ? undefined : new Fields(value)
  }

  /** Returns undefined if the field is absent or null. */
  list(name: string, maxItems: number): readonly unknown[] | undefined {
    const value = this.values.get(name) ?? undefined
    if (value === undefined) return undefined
    if (!Array.isArray(value)) throw badBody(`'${name}' is not an array`)
    if (value.length > maxItems) throw badBody(`'${name}' has more than ${maxItems} items`)
    return value
  }

  texts(name: string, maxItems: number): readonly string[] {
    return (this.list(name, maxItems) ?? []).map((each) => {
      if (typeof each !== 'string' || each.length > MAX_NAME_LENGTH)
        throw badBody(`'${name}' has an item that is not a string or is too long`)
      return each
    })
  }

  attributes(name: string): Attribute[] {
    return (this.list(name, MAX_ATTRIBUTES) ?? []).map((each) => {
      const attribute = new Fields(each)
      const given = attribute.text('name')
      if (given === '') throw badBody(`'${name}' has an attribute without a name`)
      const value = attribute.text('value', MAX_VALUE_LENGTH)
      return attribute.flag('ecert') ? { name: given, value, ecert: true } : { name: given, value }
    })
  }
}

/** No certificate can hold a lone surrogate. */
function wellFormed(_name: string, value: unknown): unknown {
  if (typeof value === 'string' && !value.isWellFormed()) throw badBody('it has a lone surrogate')
  return value
}

const RFC3339 = /^\d{4}-\d{2}-\d{2}[Tt]\d{2}:\d{2}:\d{2}(?:\.\d+)?(?:[Zz]|[+-]\d{2}:\d{2})$/

/** Parses an RFC 3339 time to milliseconds since 1970. Returns undefined if it is invalid. */
export function parseTime(text: string): number | undefined {
  const at = RFC3339.test(text) ? Date.parse(text.toUpperCase()) : Number.NaN
  return Number.isNaN(at) ? undefined : at
}

function badBody(why: string): Failure {
  return new Failure(400, Code.BAD_BODY, `Invalid request body: ${why}`)
}
