import type { Plugin, PluginKind } from '@heddle/api'
import { pathText } from '@heddle/api/internal/config/check-shape'
import { suggestion } from '@heddle/api/internal/config/nearest'
import { PluginError } from '@heddle/api/internal/ports/network-errors'
import type { OptionsSchema } from '@heddle/api/utilities'
import type { Ajv, ErrorObject } from 'ajv'
import { applicableSchemas, expandVariables, isPlainObject } from '../../../config/variables.ts'

type Options = Readonly<Record<string, unknown>>

/** A schema that uses only these keywords is taken to accept an empty object. */
const KEYWORDS_ACCEPTING_EMPTY = new Set(
  '$schema $id $comment $defs title description default examples type properties patternProperties additionalProperties'.split(
    ' ',
  ),
)

/** Shared, because a validator takes 50 ms to compile the schema of schemas. It keeps nothing of those that it checks. */
let schemaChecker: Pick<Ajv, 'validateSchema'> | undefined

/**
 * Checks options against the plugin's JSON Schema (draft 2020-12). The validator is loaded only when there is something to check.
 *
 * @param given the options before defaults were applied
 * @throws PluginError PLUGIN_BAD_OPTIONS, PLUGIN_INVALID when the schema itself is broken
 */
export async function checkOptions(plugin: Plugin<PluginKind, never>, options: Options, given = options): Promise<void> {
  const schema = plugin.options
  if (schema === undefined) {
    if (Object.keys(options).length === 0) return
    throw new PluginError(
      'PLUGIN_BAD_OPTIONS',
      `plugin ${plugin.name} takes no options, because it declares no \`options\` schema`,
      { plugin: plugin.name },
    )
  }
  if (Object.keys(given).length === 0 && Object.keys(schema).every((keyword) => KEYWORDS_ACCEPTING_EMPTY.has(keyword))) return
  const { Ajv2020 } = await import('ajv/dist/2020.js')
  const settings = { allErrors: true, strict: false, verbose: true, logger: false } as const
  schemaChecker ??= new Ajv2020(settings)
  const ajv = new Ajv2020({ ...settings, validateSchema: false })
  let errors: readonly ErrorObject[]
  try {
    void schemaChecker.validateSchema(schema, true)
    const valid = ajv.validate(schema, options)
    errors = valid ? [] : (ajv.errors ?? [])
  } catch (cause) {
    throw new PluginError(
      'PLUGIN_INVALID',
      `plugin ${plugin.name} has an invalid options schema: ${(cause as Error).message}`,
      { plugin: plugin.name },
      { cause },
    )
  }
  if (errors.length > 0) throw badOptions(plugin, errors.map(describe))
}

/**
 * Returns the options as a plugin gets them: with variables expanded and defaults applied.
 *
 * @throws PluginError PLUGIN_BAD_OPTIONS
 */
export function effectiveOptions(plugin: Plugin<PluginKind, never>, given: Options): Options {
  const { value, problems } = expandVariables(given, plugin.options)
  if (problems.length === 0) return withDefaults(plugin.options, value)
  throw badOptions(
    plugin,
    problems.map(({ path, message }) => `${pathText(['options', ...path])} ${message}`),
  )
}

function badOptions(plugin: Plugin<PluginKind, never>, problems: readonly string[]): PluginError {
  return new PluginError('PLUGIN_BAD_OPTIONS', `options of plugin ${plugin.name}: ${problems.join('; ')}`, {
    plugin: plugin.name,
    problems,
  })
}

/**
 * Returns the options with the schema's `default` for each missing property, at any depth. It follows `properties`,
 * `additionalProperties`, `items`, `allOf` and local `$ref`s. The argument is not modified, and class instances in it are not copied.
 */
export function withDefaults(root: OptionsSchema | undefined, options: Options): Options {
  const fill = (value: unknown, schema: unknown): unknown =>
    [...applicableSchemas(schema, root, ['allOf'])].reduce(fillFrom, value)
  const fillFrom = (value: unknown, schema: Options): unknown => {
    if (value === undefined) return schema.default === undefined ? undefined : fillFrom(structuredClone(schema.default), schema)
    if (Array.isArray(value) && schema.items !== undefined) return value.map((item) => fill(item, schema.items))
    if (!isPlainObject(value)) return value
    const properties = isPlainObject(schema.properties) ? schema.properties : {}
    const changes = [...new Set([...Object.keys(value), ...Object.keys(properties)])]
      .map((name) => {
        const property = Object.hasOwn(properties, name) ? properties[name] : schema.additionalProperties
        return [name, fill(value[name], property)] as const
      })
      .filter(([name, filled]) => filled !== value[name])
    return changes.length === 0 ? value : { ...value, ...Object.fromEntries(changes) }
  }
  return fill(options, root) as Options
}

function describe(error: ErrorObject): string {
  const at = `options${error.instancePath.replaceAll('/', '.')}`
  if (error.keyword !== 'additionalProperties') return `${at} ${error.message ?? 'is wrong'}`
  const name = String((error.params as { additionalProperty?: unknown }).additionalProperty)
  const known = Object.keys((error.parentSchema as { properties?: object } | undefined)?.properties ?? {})
  return `${at}.${name} is unknown${suggestion(name, known)}`
}
