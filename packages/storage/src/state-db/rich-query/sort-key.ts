import { rank } from './collation.ts'
import type { Json } from './json.ts'
import { type SortKey, textKey } from './text-key.ts'

/** The key of a missing field, which is less than that of any value. */
export const MISSING_KEY = 0
/** Greater than the first byte of any key. */
export const AFTER_KEYS = 0xff

const float = Buffer.alloc(8)

/** Encodes a value as its type followed by its content. Arrays and objects are encoded by their type alone. */
export function sortKey(value: Json): SortKey {
  const type = rank(value) + 1
  if (typeof value === 'string') {
    const { bytes, isExact } = textKey(value)
    return { bytes: [type, ...bytes], isExact }
  }
  if (typeof value !== 'number') return { bytes: [type], isExact: typeof value === 'boolean' || value === null }
  // Adding zero turns −0 into 0. IEEE 754 numbers sort as bytes once the sign bit, or every bit of a negative, is flipped.
  float.writeDoubleBE(value + 0)
  return { bytes: [type, ...float.map((byte, i) => (value < 0 ? ~byte : i === 0 ? byte | 0x80 : byte))], isExact: true }
}

/** Encodes values up to the first inexact one, after which the bytes would no longer follow the order of the values. */
export function sortKeyOfAll(values: readonly Json[]): SortKey {
  const bytes: number[] = []
  for (const value of values) {
    const key = sortKey(value)
    bytes.push(...key.bytes)
    if (!key.isExact) return { bytes, isExact: false }
  }
  return { bytes, isExact: true }
}
