/*
 * Byte strings that sort as CouchDB sorts text. JavaScript can compare strings in the Unicode collation but cannot
 * obtain their sort keys, so a text is encoded by its floor: the greatest string over a fixed alphabet that does not
 * sort after it. A floor never contradicts the collation, but different texts may share one; such a key is inexact.
 *
 * key:  letters  MORE | GAP
 *       letters  END  case bits  BELOW | EQUAL | ABOVE
 *
 * The alphabet has one letter for each primary weight (UTS #10), so it ignores accents and case. It leaves out
 * characters that take part in contractions or expand to several weights, which makes the order of its strings
 * lexicographic.
 */

import { partitionPoint } from '../../partition-point.ts'
import { collated, compareJson } from './collation.ts'

/** A text or JSON value as bytes. If `a` sorts before `b`, its bytes are not greater. No key is a prefix of another. */
export interface SortKey {
  readonly bytes: readonly number[]
  /** Whether only equal values have these bytes. */
  readonly isExact: boolean
}

interface Letter {
  readonly lower: string
  /** Undefined if the letter has no capital. */
  readonly upper: string | undefined
  readonly code: readonly number[]
}

interface Alphabet {
  /** In ascending order. */
  readonly letters: readonly Letter[]
  readonly byCharacter: ReadonlyMap<string, Letter>
}

const END = 1
/** The text continues after the letters. */
const MORE = 2
const FIRST_CODE = 3
/** The text sorts after every string that begins with the letters. */
const GAP = 0xff
const [BELOW, EQUAL, ABOVE] = [0, 1, 2]
/** Letters beyond this many bytes are not encoded. */
const MAX_LETTER_BYTES = 180

/** The collation gives U+FFFF the highest primary weight. */
export const LAST = '\uffff'
/** Marks, Thai and Lao vowels that precede their consonant, and the middle dot form contractions. */
const NOT_A_LETTER = /[\p{M}\p{Logical_Order_Exception}\p{Cn}\p{Co}\p{Cs}\u00b7\u0387]/u

let primary: Intl.Collator | undefined
let ascii: Alphabet | undefined
let unicode: Alphabet | undefined

function comparePrimary(a: string, b: string): number {
  primary ??= new Intl.Collator('en', { sensitivity: 'base' })
  return primary.compare(a, b)
}

/** Returns the letters among the first `size` code points. An ASCII letter has a code of one byte in any alphabet. */
function alphabet(size: number): Alphabet {
  const characters = Array.from({ length: size }, (_, unit) => String.fromCharCode(unit))
  const groups: string[][] = []
  for (const character of characters.filter((each) => !NOT_A_LETTER.test(each)).sort(compareJson)) {
    const previous = groups.at(-1)?.[0] ?? ''
    if (comparePrimary(character, previous) === 0) groups.at(-1)?.push(character)
    // A character that is less than this is an expansion that begins with the previous letter, as ß begins with s.
    else if (previous === '' || comparePrimary(character, previous + LAST) > 0) groups.push([character])
  }
  const byCharacter = new Map<string, Letter>()
  let asciiLetters = 0
  const letters = groups.map((group, rank) => {
    const lower = group.find((each) => each < '\x80') ?? group[0]!
    const upper = group.find((each) => each === lower.toUpperCase() && compareJson(lower, each) < 0)
    const gap = FIRST_CODE + 2 * asciiLetters
    if (lower < '\x80') asciiLetters++
    const letter = { lower, upper, code: lower < '\x80' ? [gap + 1] : [gap, rank >> 8, rank & 0xff] }
    for (const character of group) byCharacter.set(character, letter)
    return letter
  })
  return { letters, byCharacter }
}

export function textKey(original: string): SortKey {
  // The end of a prefix's range needs no other letters either.
  const isAscii = /^\p{ASCII}*(?:[ -~]\uffff)?$/u.test(original)
  // The collation ignores control characters other than white space.
  const text = isAscii ? original.replace(/[^\t-\r -~\uffff]/g, '') : collated(original)
  // The larger alphabet takes a fraction of a second to compute.
  if (isAscii) ascii ??= alphabet(0x80)
  else unicode ??= alphabet(0x10000)
  const { letters, byCharacter } = (isAscii ? ascii : unicode)!

  const floor: Letter[] = []
  const bytes: number[] = []
  // A character is its own letter, unless it forms a contraction with the next one.
  while (floor.length < text.length && bytes.length < MAX_LETTER_BYTES) {
    const letter = byCharacter.get(text[floor.length]!)
    const next = text[floor.length + 1]
    if (letter === undefined || (next !== undefined && !byCharacter.has(next))) break
    floor.push(letter)
    bytes.push(...letter.code)
  }
  if (floor.length < text.length) {
    // The ignorable U+200B makes V8 keep the string in UTF-16, which it would otherwise convert for each comparison.
    const rest = `${text.slice(floor.length)}\u200b`
    for (let prefix = ''; comparePrimary(prefix, rest) !== 0; ) {
      const letter = bytes.length < MAX_LETTER_BYTES ? nextLetter(letters, prefix, rest) : undefined
      if (letter === undefined) return { bytes: [...bytes, MORE], isExact: false }
      floor.push(letter)
      bytes.push(...letter.code)
      prefix += letter.lower
      if (bytes.length < MAX_LETTER_BYTES && comparePrimary(prefix + LAST, rest) <= 0)
        return { bytes: [...bytes, GAP], isExact: false }
    }
  }
  bytes.push(END)
  return withCase(bytes, floor, text)
}

/** Returns the greatest letter that can follow `prefix` without passing `text`. */
function nextLetter(letters: readonly Letter[], prefix: string, text: string): Letter | undefined {
  return letters[partitionPoint(letters, ({ lower }) => comparePrimary(prefix + lower, text) <= 0) - 1]
}

/** Appends the greatest capitalization of `floor` that does not sort after `text`, and how the text compares to it. */
function withCase(bytes: number[], floor: readonly Letter[], text: string): SortKey {
  const isPlain = floor.length === text.length && floor.every(({ lower, upper }, i) => text[i] === lower || text[i] === upper)
  const spelling = isPlain ? text : capitalize(floor, text)
  for (let i = 0; i < floor.length; i++) {
    if (i % 8 === 0) bytes.push(0)
    if (spelling[i] !== floor[i]!.lower) bytes[bytes.length - 1]! |= 0x80 >> (i % 8)
  }
  const order = compareJson(text, spelling)
  bytes.push(order === 0 ? EQUAL : order < 0 ? BELOW : ABOVE)
  return { bytes, isExact: order === 0 }
}

function capitalize(floor: readonly Letter[], text: string): string {
  let spelling = floor.map(({ lower }) => lower).join('')
  for (const [i, { upper }] of floor.entries()) {
    if (upper === undefined) continue
    const raised = spelling.slice(0, i) + upper + spelling.slice(i + 1)
    if (compareJson(raised, text) <= 0) spelling = raised
  }
  return spelling
}
