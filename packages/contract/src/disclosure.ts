// A block shows the argument and the result of a transaction to every organization. A contract with a private table guards both against mistakes of its clients.
import type { StandardSchemaV1 as Schema } from '@standard-schema/spec'
import type { Definition } from './definition.ts'
import { parseJson } from './json.ts'

/** The message of a successful response for which Heddle's gateway prepares no transaction. */
export const EVALUATE_ONLY = 'evaluate only'

/** Only a schema that does not look at a field accepts this as its value. */
const PROBE = Symbol('probe')

type Fields = Record<string, unknown>
const isObject = (value: unknown): value is Fields => typeof value === 'object' && value !== null

export function hasPrivateTable({ tables = {} }: Definition): boolean {
  return Object.values(tables).some(({ collection }) => collection !== undefined)
}

/**
 * Returns the name of a field, at any depth, that a schema has silently dropped. The contract never sees such a field, but the block records it.
 *
 * @param output what the schema has made of `json`
 */
export async function ignoredField(schema: Schema, json: string, output: unknown): Promise<string | undefined> {
  const input = parseJson(json)
  const pairs = [[input, output]]
  let first: string | undefined
  for (const [given, kept] of pairs) {
    if (!isObject(given) || !isObject(kept)) continue
    for (const name of Object.keys(given)) {
      if (Object.hasOwn(kept, name)) pairs.push([given[name], kept[name]])
      else {
        first ??= name
        given[name] = PROBE
      }
    }
  }
  if (first === undefined) return undefined
  // A schema that transforms its input also drops the fields that it has used. Other values in them would change its answer.
  try {
    const probed = await schema['~standard'].validate(input)
    return !probed.issues && comparable(probed.value) === comparable(output) ? first : undefined
  } catch {
    return undefined
  }
}

/** Unlike a stored value, an argument may become a date, a bigint or a map. */
function comparable(output: unknown): string {
  return JSON.stringify(output, (_, value) =>
    typeof value === 'bigint' ? String(value) : value instanceof Map || value instanceof Set ? [...value] : value,
  )
}
