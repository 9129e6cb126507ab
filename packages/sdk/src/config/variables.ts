import type { Problem } from '@heddle/api/internal/config/check-shape'
import { expandText, type Variables } from '@heddle/api/internal/config/variables'
import { PLUGIN_OPTIONS } from './schema-parts.ts'

type Fields = Readonly<Record<string, unknown>>

const NUMBER = /^-?\d+(\.\d+)?$/

/**
 * Replaces `${NAME}`, `${NAME:-default}` and `${NAME:?message}` in the strings of a value. Without the colon, an empty variable counts as
 * set. `$${` stands for `${`, and any other `$` for itself. A result becomes a number or a boolean where the schema allows one, and is
 * never parsed as YAML.
 *
 * The options of plugins are left as they are. They are expanded when the plugin is loaded, so that their secrets never enter the
 * configuration, which is printed and partly stored.
 *
 * @param schema a JSON Schema of the value
 * @returns the value, with unchanged parts shared, and the problems, which never quote a value
 */
export function expandVariables<T>(
  value: T,
  schema: unknown,
  variables: Variables = process.env,
): { value: T; problems: Problem[] } {
  const problems: Problem[] = []
  const visit = (item: unknown, given: readonly unknown[], path: Problem['path']): unknown => {
    if (given.includes(PLUGIN_OPTIONS)) return item
    const schemas = () => [
      ...given.reduce<Set<Fields>>(
        (found, each) => applicableSchemas(each, schema, ['allOf', 'anyOf', 'oneOf'], found),
        new Set(),
      ),
    ]
    if (typeof item === 'string') {
      if (!item.includes('${')) return item
      const text = expandText(item, variables, (message) => problems.push({ path, message }))
      const types = schemas().flatMap(({ type }) => type)
      if (NUMBER.test(text) && (types.includes('integer') || types.includes('number'))) return Number(text)
      return types.includes('boolean') && (text === 'true' || text === 'false') ? text === 'true' : text
    }
    if (Array.isArray(item)) {
      const inner = schemas().map(({ items }) => items)
      const expanded = item.map((each, index) => visit(each, inner, [...path, index]))
      return expanded.every((each, index) => Object.is(each, item[index])) ? item : expanded
    }
    if (!isPlainObject(item)) return item
    const outer = schemas()
    const entries = Object.entries(item).map(([name, each]) => {
      const inner = outer.map(
        ({ properties, additionalProperties }) => (properties as Fields | undefined)?.[name] ?? additionalProperties,
      )
      return [name, visit(each, inner, [...path, name])] as const
    })
    return entries.every(([name, each]) => Object.is(each, item[name])) ? item : Object.fromEntries(entries)
  }
  return { value: visit(value, [schema], []) as T, problems }
}

/** Returns a JSON Schema and those that it includes through local `$ref`s and the given keywords. */
export function applicableSchemas(
  schema: unknown,
  root: unknown,
  keywords: readonly string[],
  found = new Set<Fields>(),
): Set<Fields> {
  if (!isPlainObject(schema) || found.has(schema)) return found
  found.add(schema)
  const { $ref } = schema
  const names = typeof $ref === 'string' && $ref.startsWith('#') ? $ref.split('/').slice(1) : undefined
  const target = names?.reduce<unknown>((parent, name) => (parent as Fields | undefined)?.[name], root)
  for (const part of [target, ...keywords.flatMap((keyword) => schema[keyword])]) applicableSchemas(part, root, keywords, found)
  return found
}

/** Whether a value is a map of options, and not an instance of a class. */
export function isPlainObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && [Object.prototype, null].includes(Object.getPrototypeOf(value))
}
