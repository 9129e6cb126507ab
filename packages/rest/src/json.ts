import { MAX_JSON_DEPTH } from './limits.ts'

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
