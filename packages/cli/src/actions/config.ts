import { HeddleError } from '@heddle/api'
import type { PluginKind } from '@heddle/api/utilities'
import { checkService } from '@heddle/fabric'
import { loadPlugin, type NetworkConfig, PluginError } from '@heddle/sdk'
import { chaincodeModule, DEFAULTS, editorSchema, loadPlugins, type SchemaPlugin } from '@heddle/sdk/host'
import type { LoadedPlugin } from '@heddle/sdk/types'
import { stringify } from 'yaml'
import { withoutCredentials } from '../credentials.ts'
import { loadNetwork } from '../network/load-network.ts'

const SLOTS = [
  'ordering',
  'stateDb',
  'identity',
  'chaincodeRuntime',
  'dissemination',
  'blockStore',
  'transport',
  'certificateAuthority',
] as const satisfies readonly PluginKind[]

/** Returns the plugin slots in use. Those of the transport and the CA need not be installed if nothing is configured for them. */
function slotsOf({ authorities, nodes }: NetworkConfig): readonly (typeof SLOTS)[number][] {
  return SLOTS.filter(
    (slot) => (slot !== 'certificateAuthority' || authorities.length > 0) && (slot !== 'transport' || nodes.length > 0),
  )
}

/** Returns the table of defaults as text or JSON. */
export function configDefaults(json: boolean): string {
  if (json) return `${JSON.stringify(DEFAULTS, undefined, 2)}\n`
  const rows = Object.entries(DEFAULTS).map(([path, { value, reason }]) => ({
    path,
    value: typeof value === 'string' ? value : JSON.stringify(value),
    reason,
  }))
  const width = (key: 'path' | 'value') => Math.max(...rows.map((row) => row[key].length))
  const [path, value] = [width('path'), width('value')]
  return rows.map((row) => `${row.path.padEnd(path)}  ${row.value.padEnd(value)}  ${row.reason}\n`).join('')
}

/** Returns the JSON Schema for editors, including the options of a file's plugins. */
export async function configSchema(file: string | undefined): Promise<string> {
  const plugins: SchemaPlugin[] = []
  if (file !== undefined) {
    const config = await loadNetwork(file)
    for (const slot of slotsOf(config)) {
      const { use } = config[slot]
      if (typeof use === 'string') plugins.push({ slot, use, options: (await pluginOf(config, slot)).plugin.options })
    }
  }
  return `${JSON.stringify(editorSchema(plugins), undefined, 2)}\n`
}

/**
 * Checks a file and its plugins, and returns the resolved configuration.
 *
 * @param warn receives warnings about missing chaincode and secrets, which may not be written yet or may exist only on the nodes' machines
 */
export async function checkConfig(file: string, json: boolean, warn: (line: string) => void): Promise<string> {
  const config = await loadNetwork(file)
  const names: string[] = []
  for (const slot of slotsOf(config)) names.push(`${slot.padEnd(16)}  ${(await pluginOf(config, slot)).name}\n`)
  // Checks the plugins in combination and against the number of nodes.
  const plugins = await loadPlugins(config)
  await checkNodes(config, plugins, warn)
  for (const { name, plugin } of plugins.services) names.push(`${`service ${name}`.padEnd(16)}  ${plugin.name}\n`)
  for (const { name, module } of config.chaincodes) {
    if (module === undefined) continue
    await chaincodeModule(name, module, config.base).catch(({ message }) => warn(`no peer can start here: ${message}`))
  }
  const plain = JSON.parse(JSON.stringify(config, redact)) as object
  if (json) return `${JSON.stringify(plain, undefined, 2)}\n`
  return `${names.join('')}\n${stringify(plain)}`
}

/** Refuses what each node would refuse at its start, before it connects anywhere. */
async function checkNodes(
  config: NetworkConfig,
  plugins: Awaited<ReturnType<typeof loadPlugins>>,
  warn: (line: string) => void,
): Promise<void> {
  const { base, seed, chaincodes, externalChaincode, processChaincode } = config
  const chosen = [
    ...chaincodes.map(({ runtime }) => runtime),
    chaincodes.some(({ server }) => server !== undefined) ? externalChaincode : undefined,
    chaincodes.some(({ project }) => project !== undefined) ? processChaincode : undefined,
  ]
  const runtimes = await Promise.all(chosen.flatMap((each) => (each ? loadPlugin('chaincodeRuntime', each, base) : [])))
  const warnings = new Set<string>()
  const check = (node: string, own: readonly Pick<LoadedPlugin, 'check'>[], peers: readonly string[] = []): void => {
    for (const plugin of [plugins.identity, plugins.blockStore, plugins.transport, ...own])
      try {
        plugin?.check({ node, peers, seeded: seed !== undefined, ...(base !== undefined && { base }) })
      } catch (error) {
        if (!(error instanceof HeddleError) || error.data.missing === undefined) throw error
        warnings.add(`not every node can start here: ${error.message}`)
      }
  }
  for (const node of config.orderers.flatMap(({ nodes }) => nodes)) check(node, [plugins.ordering])
  for (const { peers } of config.organizations)
    for (const node of peers) {
      const services = plugins.services.flatMap((each) => (each.peers?.includes(node) === false ? [] : each.plugin))
      check(node, [plugins.stateDbOf(node), plugins.dissemination, plugins.chaincodeRuntime, ...runtimes, ...services], peers)
    }
  for (const service of config.services) checkService(service, config)
  for (const warning of warnings) warn(warning)
}

/** Redacts secrets, because the output may end up in logs and tickets. */
function redact(key: string, value: unknown): unknown {
  if (typeof value === 'string') return withoutCredentials(key, value)
  // A plugin bundled with the CLI appears as an object. Its name is more useful.
  const { provides, name } = (value ?? {}) as { provides?: unknown; name?: unknown }
  return typeof provides === 'string' ? name : value
}

/** Loads the plugin in a slot. Errors name the slot. */
async function pluginOf(config: NetworkConfig, slot: (typeof SLOTS)[number]): Promise<LoadedPlugin> {
  try {
    return (await loadPlugin(slot, config[slot] as never, config.base)) as LoadedPlugin
  } catch (error) {
    if (error instanceof PluginError)
      throw new PluginError(error.code as 'PLUGIN_INVALID', `${slot}: ${error.message}`, error.data, { cause: error })
    throw error
  }
}
