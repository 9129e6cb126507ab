// A bigint is written as a string of digits, which every parser reads exactly, after two spaces: {"amount":  "123"}. The spaces tell a reader
// without a schema that it is a bigint. Canonical JSON has no spaces, so no other value looks like one, and none has to be escaped.

import { isWithinLimit, MAX_BIGINT_DIGITS, parseBigint } from './numbers.ts'

const BIGINT_MARK = '  "'

/** Engines overflow their stacks at different depths, and all endorsers must give the same answer. */
const MAX_DEPTH = 100

/** The position of a value in a JSON document. */
export type Path = readonly (string | number)[]

/** A value that JSON would drop or change. The message has neither the value nor the path, which may be private. */
export class NotJsonError extends TypeError {
  readonly path: Path

  constructor(kind: string, path: Path) {
    super(`${kind} cannot be written as JSON`)
    this.path = path
  }
}

/**
 * Encodes a value as canonical JSON (RFC 8785): equal values give equal text, whatever the order of their properties. Properties that are
 * undefined are left out. A bigint, which JSON lacks, becomes two spaces and a string of its digits.
 *
 * @throws TypeError for what `JSON.stringify` would silently change, such as NaN, a Date, a Map or bytes, beyond 100 levels, and for a
 * bigint of more than 1,000 digits
 */
export function canonicalJson(value: unknown): string {
  return encode(value, [], false)
}

/**
 * Like `canonicalJson`, for an argument. A number beyond the safe integers may have been rounded already, so it gets an exponent, with which
 * a contract takes it for a number but never for a bigint.
 */
export function argumentJson(value: unknown): string {
  return encode(value, [], true)
}

function encode(value: unknown, path: (string | number)[], isArgument: boolean): string {
  if (isArgument && Number.isInteger(value) && !Number.isSafeInteger(value)) return (value as number).toExponential()
  if (value === null || typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value))
    return JSON.stringify(value)
  if (typeof value === 'number') throw new NotJsonError('a number that is not finite', path)
  if (typeof value === 'bigint') {
    if (!isWithinLimit(value)) throw new NotJsonError(`a bigint of more than ${MAX_BIGINT_DIGITS} digits`, path)
    return `${BIGINT_MARK}${value}"`
  }
  if (typeof value !== 'object') throw new NotJsonError(`a value of type ${typeof value}`, path)
  if (path.length === MAX_DEPTH) throw new NotJsonError(`a value with more than ${MAX_DEPTH} levels`, path.slice(0, 1))
  const member = (key: string | number): string => {
    path.push(key)
    const text = encode(Reflect.get(value, key), path, isArgument)
    path.pop()
    return text
  }
  if (Array.isArray(value)) return `[${Array.from(value.keys(), member).join()}]`
  // This also accepts the literals of another realm, such as Jest's.
  const prototype: object | null = Object.getPrototypeOf(value)
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null)
    throw new NotJsonError(`an instance of ${prototype.constructor?.name}`, path)
  let fields = ''
  for (const key of Object.keys(value).sort())
    if (Reflect.get(value, key) !== undefined) fields += `${fields && ','}${JSON.stringify(key)}:${member(key)}`
  return `{${fields}}`
}

/** Returns JSON text in its canonical form, since a database may return it with other spacing or escapes. Other text stays as it is. */
export function canonicalText(text: string): string {
  try {
    return canonicalJson(JSON.parse(text))
  } catch {
    return text
  }
}

/** Decodes UTF-8. */
export function textOf(bytes: Uint8Array): string {
  // A client in a browser has no Buffer, and the sandbox has no global TextDecoder.
  if (typeof Buffer === 'undefined') return new TextDecoder().decode(bytes)
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString()
}

/**
 * The inverse of `canonicalJson`, which also reads any other JSON. Returns undefined if the text is not JSON. The parser's message is dropped,
 * because it quotes the text.
 */
export function parseJson(text: string): unknown {
  return parse(text, hasMark(text), false)
}

/** In the sandbox, this takes less than half the fuel of `includes`. */
export const hasMark = (text: string): boolean => text.split(BIGINT_MARK, 2).length > 1

/** A number in a client's JSON that a double may not hold. */
export class LongNumber {
  readonly literal: string

  constructor(literal: string) {
    this.literal = literal
  }
}

/** A double holds every number of up to 15 digits. */
const LONG_NUMBER = /(?:^|[\s:,[])-?(?:[\d.]{16}|[\d.]+[eE])/

/** Whether JSON text may have a bigint or a long number. */
export function needsExactParsing(text: string): boolean {
  // The first pattern is twice as fast in the sandbox, but also finds the digits of a hash.
  return hasMark(text) || (/\d(?:[\d.]{15}|[eE])/.test(text) && LONG_NUMBER.test(text))
}

/**
 * Like `parseJson`, but it rounds nothing: a number with an exponent or with many digits becomes a `LongNumber`.
 *
 * @param isNeeded the result of `needsExactParsing`
 */
export function parseExactly(text: string, isNeeded: boolean): unknown {
  return parse(text, isNeeded, true)
}

function parse(text: string, needsScan: boolean, keepsNumbers: boolean): unknown {
  try {
    const value: unknown = JSON.parse(text)
    return needsScan ? withTokens(text, value, scan(text, keepsNumbers)) : value
  } catch {
    return undefined
  }
}

/** A part of JSON text for which the parser does not give the right value. */
interface Token {
  readonly start: number
  readonly end: number
  readonly value: bigint | LongNumber
}

/** Finds the bigints in valid JSON, and its long numbers. Text with any other whitespace was formatted by another program, and has no bigints. */
function scan(text: string, keepsNumbers: boolean): Token[] {
  const tokens: Token[] = []
  const next = keepsNumbers ? /\s*"|\s+|[-\d][-+.\deE]*/g : /\s*"|\s+/g
  let isFormatted = false
  for (let match = next.exec(text); match !== null; match = next.exec(text)) {
    const { 0: found, index: start } = match
    if (found.endsWith('"')) {
      const end = endOfString(text, next.lastIndex)
      const value = found === BIGINT_MARK && text[end] !== ':' ? parseBigint(text.slice(next.lastIndex, end - 1)) : undefined
      if (value !== undefined) tokens.push({ start, end, value })
      else isFormatted ||= found.length > 1
      next.lastIndex = end
    } else if (found.trim() === '') isFormatted = true
    else if (LONG_NUMBER.test(found)) tokens.push({ start, end: next.lastIndex, value: new LongNumber(found) })
  }
  return isFormatted ? tokens.filter(({ value }) => value instanceof LongNumber) : tokens
}

/** Returns the position after the quotation mark that ends a string. */
function endOfString(text: string, from: number): number {
  for (let quote = text.indexOf('"', from); ; quote = text.indexOf('"', quote + 1)) {
    let backslashes = 0
    while (text[quote - backslashes - 1] === '\\') backslashes++
    if (backslashes % 2 === 0) return quote + 1
  }
}

/**
 * Puts the values of tokens into parsed JSON. It parses the text again, with an array in place of each token. A token is where only that
 * second result has an array, so no data can pose as one.
 */
function withTokens(text: string, root: unknown, tokens: readonly Token[]): unknown {
  if (tokens.length === 0) return root
  const replaced = tokens.map(({ start }, i) => `${text.slice(tokens[i - 1]?.end ?? 0, start)}[${i}]`).join('')
  const holder = { root }
  const pairs: Record<string, unknown>[][] = [[holder, { root: JSON.parse(replaced + text.slice(tokens.at(-1)!.end)) }]]
  for (const [own, other] of pairs)
    for (const [key, member] of Object.entries(other!)) {
      if (typeof member !== 'object' || member === null) continue
      if (typeof own![key] === 'object') pairs.push([own![key] as never, member as never])
      else own![key] = tokens[(member as number[])[0]!]!.value
    }
  return holder.root
}

/** Counts the elements and fields in JSON text, at any depth, without parsing it. An empty array or object counts as having one. */
export function countValues(text: string): number {
  let [count, isInString] = [0, false]
  for (let i = 0; i < text.length; i++) {
    if (text[i] === '\\') i++
    else if (text[i] === '"') isInString = !isInString
    else if (!isInString && ',[{'.includes(text[i]!)) count++
  }
  return count
}
