// The tests from which descriptors build their rules for results.

export type Test = (value: unknown) => boolean
export const isBytes: Test = (value) => value instanceof Uint8Array
export const isCount: Test = (value) => Number.isInteger(value) && (value as number) >= 0
export const isString: Test = (value) => typeof value === 'string'
export const isBoolean: Test = (value) => typeof value === 'boolean'
export const isFunction: Test = (value) => typeof value === 'function'
export const optional =
  (test: Test): Test =>
  (value) =>
    value === undefined || test(value)
export const listOf =
  (test: Test): Test =>
  (value) =>
    Array.isArray(value) && Array.from(value).every(test)
export const onePerItem = (test: Test, argument: number) => (value: unknown, args: readonly unknown[]) =>
  listOf(test)(value) && (value as unknown[]).length === (args[argument] as unknown[]).length

export function objectWith(fields: Readonly<Record<string, Test>>): Test {
  const entries = Object.entries(fields)
  return (value) =>
    typeof value === 'object' && value !== null && entries.every(([name, test]) => test((value as Record<string, unknown>)[name]))
}

export const BOOLEAN = ['return a boolean', isBoolean] as const
