import type { StandardSchemaV1 as Schema } from '@standard-schema/spec'
import { outputsOf } from '../calls/uses.ts'
import type { Definition } from '../definition.ts'
import { versionedEvent } from '../events.ts'
import { versionOf } from '../values/versions.ts'
import { jsonSchemaOf, type Side } from './json-schema.ts'
import { normalizationOf } from './samples.ts'
import { readingOf } from './schema-profile.ts'

/** The function through which Fabric's contract APIs publish their metadata. */
export const GET_METADATA = 'org.hyperledger.fabric:GetMetadata'

/** Stands for the collections of a table with `visibleTo`, so that no tool takes the table for a public one. */
const OF_THE_PARTIES = '_implicit_org_*'

/** Returns Fabric's contract metadata. Transient data, tables, counters, events and errors are extensions, whose keys start with `x-`. */
export async function metadataOf(definition: Definition): Promise<object> {
  const { name, version = 'latest', description, functions, toJsonSchema } = definition
  const schemas: Record<string, unknown> = {}
  const convert = (schema: Schema, side: Side): unknown => {
    let json: string
    try {
      json = jsonSchemaOf(schema, side, toJsonSchema)
    } catch {
      // JSON Schema cannot express every schema. The contract still validates the value.
      return {}
    }
    if (!json.includes('"$ref":"#')) return JSON.parse(json)
    // A reference is relative to the whole document.
    const id = `Schema${Object.keys(schemas).length + 1}`
    schemas[id] = JSON.parse(json.replaceAll('"$ref":"#', `"$ref":"#/components/schemas/${id}`))
    return { $ref: `#/components/schemas/${id}` }
  }
  const parameter = async ([name, schema]: [string, Schema]) => ({
    name,
    schema: convert(schema, 'input'),
    required: !(await acceptsNothing(schema)),
  })
  const transactions: object[] = []
  for (const [name, { description, readOnly, args, transient, returns }] of Object.entries(functions)) {
    const tags = readOnly ? ['EVALUATE'] : ['SUBMIT']
    transactions.push({
      name,
      description,
      // Fabric's schema and its API for Go say `tag`, and its API for Node.js says `tags`.
      tag: tags,
      tags,
      parameters: args === undefined ? [] : [await parameter(['args', args])],
      returns: returns && convert(returns, 'output'),
      'x-transient': transient && (await Promise.all(Object.entries(transient).map(parameter))),
    })
  }
  const info = { title: name, version, description }
  const tables = Object.entries(definition.tables ?? {}).map(([name, table]) => ({
    name,
    key: table.key,
    schema: convert(table.value, 'output'),
    version: versionOf(table),
    collection: table.visibleTo ? OF_THE_PARTIES : table.collection,
    saltField: table.saltField,
    indexes: table.indexes,
    ...normalizationOf(table),
  }))
  const events = Object.entries(definition.events ?? {}).map(([name, event]) => ({
    name,
    schema: convert(versionedEvent(event).value, 'output'),
    version: versionOf(versionedEvent(event)),
  }))
  const stored = [...Object.values(definition.tables ?? {}), ...Object.values(definition.events ?? {}).map(versionedEvent)]
  for (const [i, each] of [...tables, ...events].entries()) Object.assign(each, await readingOf(stored[i]!))
  const extensions = {
    'x-encoding': 'json',
    'x-tables': tables,
    'x-counters': definition.counters ?? [],
    'x-events': events,
    'x-references': definition.uses && Object.values(definition.uses).flatMap((each) => (outputsOf.has(each) ? [] : each.name)),
    'x-errors': Object.entries(definition.errors ?? {}).map(([name, each]) => ({ name, schema: convert(each, 'output') })),
  }
  return { info, contracts: { [name]: { name, info, default: true, transactions, ...extensions } }, components: { schemas } }
}

/** Returns whether a value may be left out. A custom check may throw for that. */
async function acceptsNothing(schema: Schema): Promise<boolean> {
  try {
    return !(await schema['~standard'].validate(undefined)).issues
  } catch {
    return false
  }
}
