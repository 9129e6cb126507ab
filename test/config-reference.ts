import { globSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import type { Schema } from '../packages/api/src/config/check-shape.ts'
import { editorSchema } from '../packages/sdk/src/config/editor-schema.ts'
import { root } from './source-tree.ts'

const INTRODUCTION = `# Configuration

This page lists every key of network.yaml, and [the options of every plugin](#plugin-options). \`createNetwork\` accepts the same keys.
For an introduction, read [Configure and run a network](../guides/configure-and-run.md).

In the path of a key, \`NAME\` stands for a name that you choose, and \`[]\` stands for an item of a list. A required key is required only if you write
the object that contains it. A key that selects a plugin takes the plugin's [name](../guides/configure-and-run.md#name-a-plugin), or an object with that name as
\`use\` and the plugin's own options as \`options\`.

\`npm run docs:reference\` generates this page from the schemas that check a configuration.`

const PLUGIN_INTRODUCTION = `## Plugin options

Write these keys under \`options\`, as in \`ordering: { use: raft, options: { electionTimeout: 500 } }\`.`

const alternatives = (schema: Schema & { oneOf?: Schema[] }): Schema[] =>
  (schema.anyOf ?? schema.oneOf)?.flatMap(alternatives) ?? [schema]

function typeOf(schema: Schema): string {
  const names = alternatives(schema).flatMap(({ type = 'any value', enum: values, items, minimum, maximum }) => {
    if (values !== undefined) return values.map((value) => `\`${value}\``)
    if (type === 'array') return items === undefined ? 'list' : `list of ${typeOf(items)}`
    if (minimum === undefined) return type
    const upper = maximum === undefined || maximum === Number.MAX_SAFE_INTEGER ? '' : ` to ${maximum.toLocaleString('en-US')}`
    return `${type} from ${minimum.toLocaleString('en-US')}${upper}`
  })
  return [...new Set(names)].join(' or ')
}

/** The section that is being written, and links to the groups of keys that the page has listed so far. */
interface Place {
  readonly heading: string
  readonly listed: Map<string, string>
}

/** A smaller group of keys is repeated, because a link would be no shorter. */
const MIN_LINKED_KEYS = 3

/** Returns a link to an equal group of keys earlier on the page. If there is none, it remembers this group. */
function earlierKeys(path: string, schema: Schema, place: Place): string | undefined {
  const keys = entriesBelow('', schema)
  if (keys.length < MIN_LINKED_KEYS) return undefined
  const earlier = place.listed.get(keys.join())
  const anchor = place.heading.toLowerCase().replace(':', '').replace(' ', '-')
  if (earlier === undefined) place.listed.set(keys.join(), `[\`${path || place.heading}\`](#${anchor})`)
  return earlier
}

/** Returns a list item for a key, followed by those for the keys below it. Without a `place`, it lists repeated keys too. */
function entries(path: string, schema: Schema, isRequired = false, place?: Place): string[] {
  const earlier = place && earlierKeys(path, schema, place)
  const text = [
    schema.description,
    schema.default !== undefined && `Default: \`${JSON.stringify(schema.default)}\`.`,
    earlier && `It has the same keys as ${earlier}.`,
  ].filter(Boolean)
  return [
    [`- \`${path}\` (${typeOf(schema)}${isRequired ? ', required' : ''}):`, ...text].join(' '),
    ...(earlier ? [] : entriesBelow(path, schema, place)),
  ]
}

function entriesBelow(path: string, schema: Schema, place?: Place): string[] {
  // The description of a secret already names its forms, `{ file: PATH }` and `{ env: NAME }`.
  if (alternatives(schema).some(({ required }) => required?.includes('env'))) return []
  // The introduction describes the keys with which every plugin is selected.
  if (alternatives(schema).some(({ properties = {} }) => Object.keys(properties).join() === 'use,options')) return []
  // If a key takes either one object or a list of such objects, their keys are listed once.
  const takesObject = alternatives(schema).some(({ properties }) => properties !== undefined)
  return alternatives(schema).flatMap(({ properties = {}, required, additionalProperties, items }) => [
    ...Object.entries(properties).flatMap(([key, each]) =>
      entries(path === '' ? key : `${path}.${key}`, each, required?.includes(key), place),
    ),
    ...(additionalProperties ? entriesBelow(`${path}.NAME`, additionalProperties, place) : []),
    ...(items === undefined || takesObject ? [] : entriesBelow(`${path}[]`, items, place)),
  ])
}

/** Finds the plugins by their shape, among the default exports of the built packages. */
function pluginSections(listed: Place['listed']): string[] {
  const load = createRequire(import.meta.url)
  const specifiers = globSync('packages/*/package.json', { cwd: root }).flatMap((path) => {
    const { name, exports = {} } = JSON.parse(readFileSync(join(root, path), 'utf8'))
    const hasDefault = (file: string) =>
      /\bexport default\b|\bdefault(,| \})/.test(readFileSync(join(root, dirname(path), file), 'utf8'))
    return Object.entries<{ types?: string }>(exports)
      .filter(([entry, { types }]) => types !== undefined && !entry.includes('*') && hasDefault(types))
      .map(([entry]) => name + entry.slice(1))
  })
  // The built-in plugin `deliver` has no public entry.
  return [...specifiers, '@heddle/core/internal/deliver/peer/plugin']
    .flatMap((specifier) => {
      const plugin = load(specifier).default as { name: string; provides?: string; options?: Schema } | undefined
      if (plugin?.provides === undefined) return []
      const source = `[\`${specifier.replace(/\/internal\/.*/, '')}\`](../../packages/${specifier.split('/')[1]}/README.md)`
      return { heading: `${plugin.provides}: ${plugin.name.split('/').at(-1)}`, source, schema: plugin.options ?? {} }
    })
    .sort((a, b) => (a.heading < b.heading ? -1 : 1))
    .map(({ heading, source, schema }) => {
      const earlier = earlierKeys('', schema, { heading, listed })
      const options = earlier
        ? `It has the same options as ${earlier}.`
        : entriesBelow('', schema, { heading, listed }).join('\n')
      return `### ${heading}\n\nThis plugin is part of ${source}.\n\n${options || 'It has no options.'}`
    })
}

/** Renders docs/reference/configuration.md from the schemas of the network and the plugins. */
export function renderConfigReference(): string {
  const { properties = {}, required } = editorSchema() as Schema
  const listed = new Map<string, string>()
  const keys = Object.entries(properties).map(
    ([key, schema]) => `### ${key}\n\n${entries(key, schema, required?.includes(key), { heading: key, listed }).join('\n')}`,
  )
  return `${[INTRODUCTION, '## Network keys', ...keys, PLUGIN_INTRODUCTION, ...pluginSections(listed)].join('\n\n')}\n`
}
