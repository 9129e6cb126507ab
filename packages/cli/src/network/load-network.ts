import type { PluginKind, PluginReference } from '@heddle/api/utilities'
import { loadConfigFile, loadPlugin, type NetworkConfig, PluginError } from '@heddle/sdk'
import { pluginSpecifiers } from '@heddle/sdk/host'
import { PACKAGES } from '../packages/catalog.ts'
import { loadIfInstalled } from '../packages/load.ts'

const SLOTS = [
  'ordering',
  'stateDb',
  'identity',
  'dissemination',
  'chaincodeRuntime',
  'transport',
  'certificateAuthority',
] as const

/**
 * Loads a network file. A plugin that the project has installed takes precedence over the bundled one.
 *
 * @param withCaPlugin resolves the CA plugin even if no CA service is configured, since an earlier one may have left a
 * registry
 * @throws ConfigError, PluginError
 */
export async function loadNetwork(file: string, { withCaPlugin = false } = {}): Promise<NetworkConfig> {
  const config = await loadConfigFile(file)
  const found: Partial<Record<(typeof SLOTS)[number], PluginReference>> = {}
  for (const slot of SLOTS) {
    if (slot === 'certificateAuthority' && config.authorities.length === 0 && !withCaPlugin) continue
    if (slot === 'transport' && config.nodes.length === 0) continue
    found[slot] = await orBundled(slot, config[slot], config.base)
  }
  const stateDbByPeer: Record<string, PluginReference> = {}
  for (const [peer, each] of Object.entries(config.stateDbByPeer))
    stateDbByPeer[peer] = await orBundled('stateDb', each, config.base)
  const peerServices = await Promise.all(
    config.peerServices.map(async (each) => ({ ...each, ...(await orBundled('service', each, config.base)) })),
  )
  return { ...config, ...found, stateDbByPeer, peerServices } as NetworkConfig
}

/** Replaces a reference to a plugin that is installed with this command, but not in the project. */
export async function orBundled(
  kind: PluginKind,
  reference: PluginReference,
  base: string | undefined,
): Promise<PluginReference> {
  const { use, options } = reference
  const [name = ''] = typeof use === 'string' ? pluginSpecifiers(kind, use) : []
  if (!Object.hasOwn(PACKAGES, name)) return reference
  try {
    await loadPlugin(kind, reference, base)
    return reference
  } catch (error) {
    if (!(error instanceof PluginError) || error.code !== 'PLUGIN_NOT_FOUND') throw error
    const bundled = await loadIfInstalled<{ readonly default: never }>(name)
    // A command may not need the plugin. If it does, the SDK says how to add it.
    return bundled === undefined ? reference : { use: bundled.default, options }
  }
}
