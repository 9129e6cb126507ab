import type { Schema } from '@heddle/api/internal/config/check-shape'
import type { OptionsSchema } from '@heddle/api/utilities'
import { NETWORK_SCHEMA } from './schema.ts'

/** A configured plugin whose options are included in the editor schema. */
export interface SchemaPlugin {
  /** The key in the configuration, such as `ordering` or `stateDb`. */
  readonly slot: string
  /** The plugin's name as written in the configuration. */
  readonly use: string
  readonly options: OptionsSchema | undefined
}

/** Returns the JSON Schema (draft 2020-12) of network.yaml for editors, including the options of the given plugins. */
export function editorSchema(plugins: readonly SchemaPlugin[] = []): Record<string, unknown> {
  const schema = withoutCodeOptions(NETWORK_SCHEMA) as { properties: Record<string, unknown> }
  for (const { slot, use, options } of plugins) {
    const slotSchema = schema.properties[slot]
    if (slotSchema === undefined || options === undefined) continue
    schema.properties[slot] = {
      ...(slotSchema as object),
      if: { type: 'object', properties: { use: { const: use } }, required: ['use'] },
      // biome-ignore lint/suspicious/noThenProperty: a keyword of JSON Schema.
      then: { properties: { options } },
    }
  }
  return { $schema: 'https://json-schema.org/draft/2020-12/schema', title: 'Heddle network', ...schema }
}

/** Removes the parts of a schema that only code can supply. */
function withoutCodeOptions(schema: Schema): unknown {
  if (schema.code === true) return undefined
  const { properties, anyOf, items, additionalProperties, propertyNames, patternAdvice, ...rest } = schema
  const result: Record<string, unknown> = { ...rest }
  if (properties !== undefined)
    result.properties = Object.fromEntries(
      Object.entries(properties).flatMap(([name, each]) => (each.code === true ? [] : [[name, withoutCodeOptions(each)]])),
    )
  if (anyOf !== undefined) {
    const options = anyOf.filter(({ code }) => code !== true)
    if (options.length === 1) return { ...(withoutCodeOptions(options[0]!) as object), ...result }
    result.anyOf = options.map(withoutCodeOptions)
  }
  if (items !== undefined) result.items = withoutCodeOptions(items)
  if (additionalProperties !== undefined)
    result.additionalProperties = additionalProperties === false ? false : withoutCodeOptions(additionalProperties)
  if (propertyNames !== undefined) result.propertyNames = withoutCodeOptions(propertyNames)
  return result
}
