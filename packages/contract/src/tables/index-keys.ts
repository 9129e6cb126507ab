// Encodes the values of an index so that keys sort as the values do. The text is ASCII, which every state database orders in the same way.
//
// A value is a digit for its type, and then its bytes in hexadecimal. No encoding is the start of another, so fields are simply joined.
// For a descending field, each digit is inverted.
//
// Numbers and bigints sort together, so a query finds the same records with 5 and with 5n. A bigint that no double equals has the encoding of
// the double before it, then AFTER, and then its own digits. That puts it behind all keys of that double, whatever their further fields.

import { isWithinLimit, sortableDigits } from '../values/numbers.ts'

/** A value that an index can hold. A field that is absent counts as null, and sorts before all others. */
export type IndexValue = string | number | bigint | boolean | null

/** Sorts after every character with which a field or the rest of a key starts. */
export const AFTER = '~'

const DOUBLE = new DataView(new ArrayBuffer(8))
const DIGITS = '0123456789abcdef'
const invert = (digits: string): string => digits.replace(/[0-9a-f]/g, (digit) => DIGITS[15 - DIGITS.indexOf(digit)]!)

/** Returns undefined for a value that no index can hold. */
export function encodeValue(value: unknown, isDescending: boolean): string | undefined {
  if (typeof value === 'bigint') return isWithinLimit(value) ? encodeBigint(value, isDescending) : undefined
  const digits = digitsOf(value)
  if (digits === undefined) return undefined
  // The end of a string sorts before all digits, so that a prefix comes first, or after them if the order is reversed.
  const end = typeof value !== 'string' ? '' : isDescending ? 'z' : '.'
  return (isDescending ? invert(digits) : digits) + end
}

function encodeBigint(value: bigint, isDescending: boolean): string {
  const directed = (digits: string) => (isDescending ? invert(digits) : digits)
  const nearest = Number(value)
  const encoded = directed(digitsOfDouble(nearest))
  if (Number.isFinite(nearest) && BigInt(nearest) === value) return encoded
  // The encodings of neighboring doubles differ by one.
  const before = nearest > value !== isDescending ? (BigInt(`0x${encoded}`) - 1n).toString(16) : encoded
  return before + AFTER + directed(sortableDigits(value))
}

function digitsOf(value: unknown): string | undefined {
  if (value === null || value === undefined) return '0'
  if (typeof value === 'boolean') return value ? '11' : '10'
  if (typeof value === 'string') return /\p{Surrogate}/u.test(value) ? undefined : `3${Buffer.from(value).toString('hex')}`
  return typeof value === 'number' && Number.isFinite(value) ? digitsOfDouble(value) : undefined
}

function digitsOfDouble(value: number): string {
  // IEEE 754 numbers sort as bytes once the sign bit of a positive one is set, and all bits of a negative one are inverted.
  DOUBLE.setFloat64(0, -Math.abs(value))
  const digits = DOUBLE.getUint32(0).toString(16) + DOUBLE.getUint32(4).toString(16).padStart(8, '0')
  return `2${value < 0 ? invert(digits) : digits}`
}

/** The keys from `start` up to, but excluding, `end`. */
export interface KeyRange {
  readonly start: string
  readonly end: string
}

/** Returns the keys below a prefix whose next value is within bounds and has their type. Undefined if a bound is not valid. */
export function rangeWithin(prefix: string, bounds: object, isDescending: boolean): KeyRange | undefined {
  let [start, end] = [prefix, prefix + AFTER]
  const narrow = (from: string, to: string): void => {
    if (from > start) start = from
    if (to < end) end = to
  }
  for (const [operator, value] of Object.entries(bounds)) {
    if (value === undefined) continue
    const encoded = encodeValue(value, isDescending)
    if (encoded === undefined || !/^(gt|lt)e?$/.test(operator)) return undefined
    const [ofType, at] = [prefix + encoded[0], prefix + encoded]
    const isInclusive = operator.endsWith('e')
    if (operator.startsWith('gt') !== isDescending) narrow(isInclusive ? at : at + AFTER, ofType + AFTER)
    else narrow(ofType, isInclusive ? at + AFTER : at)
  }
  return { start, end }
}
