// A block shows the argument and the result of a transaction to every organization. A contract with a private table guards both against mistakes of its clients.
import type { StandardSchemaV1 as Schema } from '@standard-schema/spec'
import type { TableDefinition } from '../tables/table.ts'
import { parseInput } from '../values/schema.ts'

/** The message of a successful response that Heddle's gateway and client refuse to submit. */
export const EVALUATE_ONLY = 'evaluate only'

export function hasPrivateTable(tables: Readonly<Record<string, TableDefinition>> = {}): boolean {
  return Object.values(tables).some(({ collection }) => collection !== undefined)
}

/**
 * Returns the name of a field, at any depth, that a schema neither reads nor passes on. The contract never sees such a field, but the
 * block records it. Standard Schema does not list a schema's fields, so this watches a validation.
 */
export async function ignoredField(schema: Schema, json: string): Promise<string | undefined> {
  const unread: Set<string | symbol>[] = []
  const watch = (value: unknown): unknown => {
    if (typeof value !== 'object' || value === null) return value
    for (const [name, member] of Object.entries(value)) Reflect.set(value, name, watch(member))
    const names = new Set<string | symbol>(Object.keys(value))
    unread.push(names)
    return new Proxy(value, {
      get(target, name) {
        names.delete(name)
        return Reflect.get(target, name)
      },
    })
  }
  try {
    const result = await schema['~standard'].validate(watch(parseInput(schema, json, (_, message) => new Error(message))))
    if (result.issues) return undefined
    readAll(result.value)
  } catch {
    // The argument is valid, so the schema cannot work with a proxy, as with `structuredClone`.
    return undefined
  }
  // An object is watched after those within it, so this finds the outermost field.
  const [name] = unread.findLast(({ size }) => size > 0) ?? []
  return name as string | undefined
}

function readAll(output: unknown): void {
  const values = new Set([output])
  for (const value of values) {
    if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) continue
    for (const each of value instanceof Map || value instanceof Set ? value : Object.values(value)) values.add(each)
  }
}
