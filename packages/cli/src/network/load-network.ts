import { loadConfigFile, loadPlugin, type NetworkConfig, PluginError } from '@heddle/core'
import { pluginSpecifiers } from '@heddle/core/host'

/** The plugins bundled with the CLI, which a project can use without installing them. */
const PROVIDED: Readonly<Record<string, () => Promise<{ readonly default: unknown }>>> = {
  '@heddle/consensus-solo': () => import('@heddle/consensus-solo'),
  '@heddle/consensus-raft': () => import('@heddle/consensus-raft'),
  '@heddle/consensus-kafka': () => import('@heddle/consensus-kafka'),
  '@heddle/consensus-bft': () => import('@heddle/consensus-bft'),
  '@heddle/chaincode-sandbox': () => import('@heddle/chaincode-sandbox'),
  '@heddle/gossip': () => import('@heddle/gossip'),
  '@heddle/ca': () => import('@heddle/ca'),
}

const SLOTS = ['ordering', 'dissemination', 'chaincodeRuntime', 'certificateAuthority'] as const

/**
 * Loads a network file. A plugin that the project has installed takes precedence over the bundled one.
 *
 * @param withCaPlugin resolves the CA plugin even if no CA service is configured, since an earlier one may have left a
 * registry
 * @throws ConfigError, PluginError
 */
export async function loadNetwork(file: string, { withCaPlugin = false } = {}): Promise<NetworkConfig> {
  const config = await loadConfigFile(file)
  const found: Partial<Record<(typeof SLOTS)[number], NetworkConfig[(typeof SLOTS)[number]]>> = {}
  for (const slot of SLOTS) {
    if (slot === 'certificateAuthority' && config.authorities.length === 0 && !withCaPlugin) continue
    const { use, options } = config[slot]
    const [name = ''] = typeof use === 'string' ? pluginSpecifiers(slot, use) : []
    const own = Object.hasOwn(PROVIDED, name) ? PROVIDED[name] : undefined
    if (own === undefined) continue
    try {
      await loadPlugin(slot, config[slot] as never, config.base)
    } catch (error) {
      if (!(error instanceof PluginError) || error.code !== 'PLUGIN_NOT_FOUND') throw error
      found[slot] = { use: (await own()).default as never, options }
    }
  }
  return { ...config, ...found } as NetworkConfig
}
