// Reads the keys of a typed contract's indexes, which `index-keys.ts` of @heddle/contract writes. Any chaincode may have written them.

/** An index entry, or a position between entries at which a query starts or ends. */
interface IndexKey {
  readonly table: string
  /** The values of the index's first fields, as they would be typed. */
  readonly values: readonly string[]
  /** The parts of the record's key. The entry of a unique index has none. */
  readonly record: readonly string[]
  /** Where the key is among the entries that have these values. */
  readonly place: 'before' | 'among' | 'after'
}

/** A value of an ascending or a descending field. A bigint that no double equals is not matched. */
const VALUE = /0|1[01]|2[\da-f]{16}|3(?:[\da-f]{2})*\.|f|e[ef]|d[\da-f]{16}|c(?:[\da-f]{2})*z/g
const VALUES = `((?:${VALUE.source})*)`
/** A range without a second bound ends at the digit of its first bound's type. */
const KEY = new RegExp(`^heddle/index/([^/]+)/\\d+/${VALUES}(?:/${VALUES}|[1-3c-e]?(~?))$`)

const invert = (hex: string): string => hex.replace(/[\da-f]/g, (digit) => (15 - Number.parseInt(digit, 16)).toString(16))
const bytesOf = (hex: string) => Uint8Array.from(hex.match(/[\da-f]{2}/g) ?? [], (byte) => Number.parseInt(byte, 16))

function decode(encoded: string): unknown {
  const ascending = encoded[0]! > '3' ? invert(encoded) : encoded
  const [type, digits] = [ascending[0], ascending.slice(1)]
  if (type === '0') return null
  if (type === '1') return digits === '1'
  if (type === '3') return new TextDecoder().decode(bytesOf(digits))
  const isNegative = digits < '8'
  const negated = new DataView(bytesOf(isNegative ? invert(digits) : digits).buffer).getFloat64(0)
  return isNegative ? negated : -negated
}

const decodeAll = (encoded: string): unknown[] => (encoded.match(VALUE) ?? []).map(decode)

export function parseIndexKey(key: string): IndexKey | undefined {
  const [, table, values = '', record = '', after] = KEY.exec(key) ?? []
  if (table === undefined) return undefined
  const typed = (value: unknown) => (Number.isInteger(value) ? `${BigInt(value as number)}` : JSON.stringify(value))
  const place = after === undefined ? 'among' : after ? 'after' : 'before'
  return { table, values: decodeAll(values).map(typed), record: decodeAll(record).map(String), place }
}

/** Describes the range of a query on an index, or returns undefined for any other range. */
export function indexRangeText(startKey: string, endKey: string): string | undefined {
  const [start, end] = [parseIndexKey(startKey), parseIndexKey(endKey)]
  if (start === undefined || end === undefined) return undefined
  const [from, to] = [start.values.join(', '), end.values.join(', ')]
  const subject = `an index of ${start.table}`
  if (from === to && start.place === 'before' && end.place === 'after') return from === '' ? subject : `${subject}, at ${from}`
  return [
    subject,
    from && `${start.place === 'after' ? 'after' : 'from'} ${from}`,
    to && `${end.place === 'before' ? 'before' : 'through'} ${to}`,
  ]
    .filter(Boolean)
    .join(', ')
}

/** Returns the key of the record to which an index entry belongs, and any other key as it is. */
export function recordKeyOf(key: string): string {
  const entry = parseIndexKey(key)
  return entry?.record.length ? `\0${[entry.table, ...entry.record].join('\0')}\0` : key
}
