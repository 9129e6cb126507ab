// JSON has one kind of number, and a parser rounds it. A contract has two kinds, and rounds neither.

/** Converting digits to a bigint takes quadratic time. A 256-bit integer has 78. */
export const MAX_BIGINT_DIGITS = 1000

const INTEGER = /^-?\d+$/

/** Returns the bigint that a text of decimal digits stands for, or undefined for other text and beyond the limit. */
export function parseBigint(text: string): bigint | undefined {
  return text.length - Number(text[0] === '-') <= MAX_BIGINT_DIGITS && INTEGER.test(text) ? BigInt(text) : undefined
}

let limit: bigint | undefined

export function isWithinLimit(value: bigint): boolean {
  limit ??= 10n ** BigInt(MAX_BIGINT_DIGITS)
  return value < limit && -value < limit
}

/** Whether a number of JSON has the same decimal value once it has been parsed and written again, as `0.1`, `1.0` and `1e3` do. */
export function survivesParsing(literal: string): boolean {
  const number = Number(literal)
  if (!Number.isFinite(number)) return false
  // A double is so close to the literal that the same digits cannot stand for another power of ten.
  const [given, written] = [significantDigits(literal), significantDigits(String(number))]
  // For some powers of two, QuickJS writes one digit more than the shortest form, which is what other encoders write.
  return given === written || given.length < written.length
}

function significantDigits(literal: string): string {
  const digits = literal.split(/e/i)[0]!.replace('.', '').replace(/^-?0*/, '')
  let end = digits.length
  while (digits[end - 1] === '0') end--
  return digits.slice(0, end)
}

export const LENGTH_DIGITS = String(MAX_BIGINT_DIGITS).length
const complement = (digits: string): string => digits.replace(/\d/g, (digit) => String(9 - Number(digit)))

/** Returns digits that sort as the bigints of one sign do: the length, and then the magnitude. For a negative one, each digit is inverted. */
export function sortableDigits(value: bigint): string {
  const magnitude = String(value < 0n ? -value : value)
  const digits = String(magnitude.length).padStart(LENGTH_DIGITS, '0') + magnitude
  return value < 0n ? complement(digits) : digits
}
