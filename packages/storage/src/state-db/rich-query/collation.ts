import { isObject, type Json, sortedKeys } from './json.ts'

// CouchDB sorts strings by the Unicode root collation, which English uses unchanged. The locale is explicit because the
// default depends on the machine, and endorsers must agree.
let text: Intl.Collator | undefined

/** Returns the position of a value's type in the collation order. */
export function rank(value: Json): number {
  if (value === null) return 0
  if (value === false) return 1
  if (value === true) return 2
  if (typeof value === 'number') return 3
  if (typeof value === 'string') return 4
  return isObject(value) ? 6 : 5
}

/** Whether a text has only Latin, Greek and Cyrillic letters and ASCII, which collate fast. Others can expand to 18 weights. */
export function isSimpleText(original: string): boolean {
  return !/[^\t-\r -~\u00a0-\u00ac\u00ae-\u02ff\u0370-\u0482]/.test(original)
}

/** Combining marks, and every other character that has no primary weight. */
const MARK =
  '[\\p{M}\\p{Cf}\\0-\\x08\\x0e-\\x1f\\x7f-\\x84\\x86-\\x9f\\u0640\\u07fa\\u0824\\u0828\\u180a\\u1cd3\\u1cf2\\u1cf3\\ufc5e-\\ufc63\\ufcf2-\\ufcf4\\ufe70-\\ufe7f\\uff9e\\uff9f]'
/** The longest run of marks in stream-safe text (UAX #15), which covers every language. */
const MAX_MARKS = 30
const MARKS = new RegExp(`${MARK}{1,4096}`, 'gu')

/**
 * Returns the part of a text that is collated, which omits the end of each overlong run of marks. ICU's time is quadratic in
 * the length of a run: one value of 40 KB would block a peer for seconds, also when it is indexed at commit.
 */
export function collated(original: string): string {
  if (original.length <= MAX_MARKS || isSimpleText(original)) return original
  let runEnd = -1
  // A run is matched in pieces, because an unbounded repetition would overflow the stack of the regular expression.
  return original.replace(MARKS, (marks, at: number) => {
    const continues = at === runEnd
    runEnd = at + marks.length
    if (continues) return ''
    return marks.length <= MAX_MARKS ? marks : [...marks.slice(0, 2 * MAX_MARKS)].slice(0, MAX_MARKS).join('')
  })
}

function compareText(a: string, b: string): number {
  text ??= new Intl.Collator('en')
  return a === b ? 0 : text.compare(collated(a), collated(b))
}

/**
 * Compares two JSON values in CouchDB's collation order: null, false, true, numbers, strings, arrays, objects. Arrays
 * and objects are compared by their first difference.
 */
export function compareJson(a: Json, b: Json): number {
  const kind = rank(a)
  const difference = kind - rank(b)
  if (difference !== 0) return difference
  if (kind === 3) return a === b ? 0 : (a as number) - (b as number)
  if (kind === 4) return compareText(a as string, b as string)
  if (Array.isArray(a) && Array.isArray(b)) {
    for (let i = 0; i < a.length && i < b.length; i++) {
      const order = compareJson(a[i]!, b[i]!)
      if (order !== 0) return order
    }
    return a.length - b.length
  }
  if (!isObject(a) || !isObject(b)) return 0
  const [names, others] = [sortedKeys(a), sortedKeys(b)]
  for (let i = 0; i < names.length && i < others.length; i++) {
    const order = compareText(names[i]!, others[i]!) || compareJson(a[names[i]!]!, b[others[i]!]!)
    if (order !== 0) return order
  }
  return names.length - others.length
}
