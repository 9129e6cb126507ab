import { MAX_JSON_CONTAINERS, MAX_JSON_DEPTH } from './limits.ts'

/** Returns whether a text has too many objects and arrays to be parsed. Brackets in strings count too. */
export function hasTooManyContainers(text: string): boolean {
  const opening = /[[{]/g
  for (let count = 0; opening.test(text); count++) if (count === MAX_JSON_CONTAINERS) return true
  return false
}

export function isTooDeep(value: unknown, depth = 0): boolean {
  if (typeof value !== 'object' || value === null) return false
  return depth === MAX_JSON_DEPTH || Object.values(value).some((each) => isTooDeep(each, depth + 1))
}

/**
 * Returns why parsed JSON cannot be written back as it was read, or undefined if it can. `JSON.parse` rounds large numbers, and it accepts
 * nesting that overflows the stack of `JSON.stringify`.
 */
export function jsonFlaw(value: unknown, depth = 0): string | undefined {
  if (typeof value === 'number')
    return Math.abs(value) > Number.MAX_SAFE_INTEGER ? 'has a number that is too large to be exact' : undefined
  if (typeof value !== 'object' || value === null) return undefined
  if (depth === MAX_JSON_DEPTH) return `is nested more than ${MAX_JSON_DEPTH} levels deep`
  for (const each of Object.values(value)) {
    const flaw = jsonFlaw(each, depth + 1)
    if (flaw !== undefined) return flaw
  }
  return undefined
}
