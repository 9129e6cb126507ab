// `util.inspect` and `util.format`, for logs. Their text is similar to that of Node.js, but not equal.

import { Buffer } from './buffer.ts'

const MAX_DEPTH = 3
const MAX_ITEMS = 100
const MAX_BUFFER_BYTES = 50

export const inspect = (value: unknown): string => describe(value, 0)

function describe(value: unknown, depth: number): string {
  if (typeof value === 'string') return `'${value}'`
  if (typeof value === 'bigint') return `${value}n`
  if (typeof value === 'function') return `[Function: ${value.name}]`
  if (typeof value !== 'object' || value === null || value instanceof RegExp) return String(value)
  if (value instanceof Buffer)
    return `<Buffer ${value.toString('hex', 0, value.length > MAX_BUFFER_BYTES ? MAX_BUFFER_BYTES : undefined)}>`
  if (value instanceof Error) return `${value}\n${value.stack ?? ''}`.trimEnd()
  if (value instanceof Date) return value.toJSON() ?? 'Invalid Date'
  if (depth >= MAX_DEPTH) return Array.isArray(value) ? '[Array]' : '[Object]'
  const list = <T>(items: readonly T[], text: (item: T) => string): string =>
    items.slice(0, MAX_ITEMS).map(text).join(', ') + (items.length > MAX_ITEMS ? ', ...' : '')
  if (Symbol.iterator in value) return `[ ${list([...(value as Iterable<unknown>)], (item) => describe(item, depth + 1))} ]`
  return `{ ${list(Object.entries(value), ([name, item]) => `${name}: ${describe(item, depth + 1)}`)} }`
}

const plain = (value: unknown): string => (typeof value === 'string' ? value : inspect(value))

const SPECIFIERS: Readonly<Record<string, (value: unknown) => unknown>> = {
  s: (value) => (value instanceof Uint8Array ? String(value) : plain(value)),
  d: Number,
  i: (value) => Number.parseInt(String(value), 10),
  f: (value) => Number.parseFloat(String(value)),
  j: (value) => JSON.stringify(value),
  o: inspect,
  O: inspect,
}

export function format(...args: unknown[]): string {
  if (typeof args[0] !== 'string' || args.length === 1) return args.map(plain).join(' ')
  const text = (args.shift() as string).replace(/%([%sdifjoO])/g, (whole, letter: string) => {
    if (letter === '%') return '%'
    return args.length === 0 ? whole : String(SPECIFIERS[letter]!(args.shift()))
  })
  return [text, ...args.map(plain)].join(' ')
}
