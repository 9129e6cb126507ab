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

function compareText(a: string, b: string): number {
  text ??= new Intl.Collator('en')
  return a === b ? 0 : text.compare(a, b)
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
