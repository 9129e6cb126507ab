import { MAX_JSON_CONTAINERS, MAX_JSON_DEPTH } from './limits.ts'

/** Node has these since version 21, and the compiler's library does not declare them. */
const { rawJSON, isRawJSON } = JSON as unknown as {
  rawJSON(text: string): object
  isRawJSON(value: unknown): value is { readonly rawJSON: string }
}

export { isRawJSON }

/** Returns false for most texts that are not JSON. The parser's error would cost more than the rest of an event. */
export function mayBeJson(text: string): boolean {
  return /^\s*(?:[[{"]|(?:true|false|null|-?\d[-+.\deE]*)\s*$)/.test(text)
}

/** Returns whether a text has too many objects and arrays to be parsed. Brackets in strings count too. */
export function hasTooManyContainers(text: string): boolean {
  const opening = /[[{]/g
  for (let count = 0; opening.test(text); count++) if (count === MAX_JSON_CONTAINERS) return true
  return false
}

export function isTooDeep(value: unknown, depth = 0): boolean {
  if (typeof value !== 'object' || value === null || isRawJSON(value)) return false
  return depth === MAX_JSON_DEPTH || Object.values(value).some((each) => isTooDeep(each, depth + 1))
}

/**
 * Parses JSON without rounding. A number that JavaScript cannot hold, or that is beyond the safe integers, stays text: `JSON.stringify` writes
 * it as it was read, and {@link longNumbersIn} finds it.
 *
 * @throws SyntaxError; RangeError if the text is nested too deeply
 */
export function parseExactly(text: string): unknown {
  if (!hasLongNumber(text)) return JSON.parse(text)
  return JSON.parse(text, (_, value, context?: { source: string }) =>
    typeof value === 'number' && (Math.abs(value) > Number.MAX_SAFE_INTEGER || isRounded(context!.source))
      ? rawJSON(context!.source)
      : value,
  )
}

/** A double holds every number of up to 15 digits. Digits in a string may count too. */
export function hasLongNumber(text: string): boolean {
  return /(?:^|[\s:,[])-?(?:[\d.]{16}|[\d.]+[eE])/.test(text)
}

/** Returns the numbers that {@link parseExactly} has kept as text. The value must not be too deep. */
export function longNumbersIn(value: unknown): string[] {
  if (typeof value !== 'object' || value === null) return []
  return isRawJSON(value) ? [value.rawJSON] : Object.values(value).flatMap(longNumbersIn)
}

/** Whether a number of JSON has another decimal value once it has been parsed and written again. `0.1`, `1.0` and `1e3` do not. */
export function isRounded(literal: string): boolean {
  const number = Number(literal)
  return !Number.isFinite(number) || significantDigits(literal) !== significantDigits(String(number))
}

function significantDigits(literal: string): string {
  const digits = literal.split(/e/i)[0]!.replace('.', '').replace(/^-?0*/, '')
  let end = digits.length
  while (digits[end - 1] === '0') end--
  return digits.slice(0, end)
}
