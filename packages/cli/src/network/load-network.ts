import type { PluginKind, PluginReference } from '@heddle/api/utilities'
import { loadConfigFile, loadPlugin, type NetworkConfig, PluginError } from '@heddle/sdk'
import { pluginSpecifiers } from '@heddle/sdk/host'

/** The plugins bundled with the CLI, which a project can use without installing them. */
const PROVIDED: Readonly<Record<string, () => Promise<{ readonly default: unknown }>>> = {
  '@heddle/consensus-solo': () => import('@heddle/consensus-solo'),
  '@heddle/consensus-raft': () => import('@heddle/consensus-raft'),
  '@heddle/consensus-kafka': () => import('@heddle/consensus-kafka'),
  '@heddle/consensus-bft': () => import('@heddle/consensus-bft'),
  '@heddle/chaincode-sandbox': () => import('@heddle/chaincode-sandbox'),
  '@heddle/explorer': () => import('@heddle/explorer'),
  '@heddle/rest': () => import('@heddle/rest'),
  '@heddle/transport-tcp': () => import('@heddle/transport-tcp'),
  '@heddle/gossip': () => import('@heddle/gossip'),
  '@heddle/batched-signatures': () => import('@heddle/batched-signatures'),
  '@heddle/ca': () => import('@heddle/ca'),
  '@heddle/statedb-couchdb': () => import('@heddle/statedb-couchdb'),
  '@heddle/statedb-postgres': () => import('@heddle/statedb-postgres'),
}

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

/** Replaces a reference to a bundled plugin that the project has not installed. */
export async function orBundled(
  kind: PluginKind,
  reference: PluginReference,
  base: string | undefined,
): Promise<PluginReference> {
  const { use, options } = reference
  const [name = ''] = typeof use === 'string' ? pluginSpecifiers(kind, use) : []
  if (!Object.hasOwn(PROVIDED, name)) return reference
  try {
    await loadPlugin(kind, reference, base)
    return reference
  } catch (error) {
    if (!(error instanceof PluginError) || error.code !== 'PLUGIN_NOT_FOUND') throw error
    return { use: (await PROVIDED[name]!()).default as never, options }
  }
}
