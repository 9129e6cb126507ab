import { PluginError } from '@heddle/api/internal/ports/network-errors'
import type { LoadedPlugin } from '@heddle/core/internal/compose/plugins/network-plugins'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { loadPlugin } from '../compose/plugins/builtin-plugins.ts'
import { loadPlugins } from '../compose/plugins/load-plugins.ts'
import { OrderingSetups } from '../compose/plugins/ordering-setups.ts'
import type { NodeInConfig } from './stopped-node.ts'

/**
 * Returns the ordering plugins that the channels of a data folder may use, by consensus type. One that cannot be loaded here is left out,
 * since no orderer of this machine runs it.
 *
 * @throws PluginError if the configured plugin cannot be loaded
 */
export async function orderingPlugins(config: NetworkConfig): Promise<ReadonlyMap<string, LoadedPlugin<'ordering'>>> {
  const setups = await OrderingSetups.open(config, await loadPlugin('ordering', config.ordering, config.base))
  const plugins = new Map<string, LoadedPlugin<'ordering'>>()
  for (const setup of setups.all) {
    try {
      plugins.set(setup.consensusType, await setups.load(setup))
    } catch (error) {
      if (!(error instanceof PluginError)) throw error
    }
  }
  return plugins
}

/**
 * Returns the entries of a node's folder that its plugins declare with `nodeFolders`.
 *
 * @throws PluginError
 */
export async function pluginFolders(config: NetworkConfig, { name, role }: NodeInConfig): Promise<readonly string[]> {
  const { stateDbOf, identity, chaincodeRuntime, dissemination, blockStore, services } = await loadPlugins(config)
  const own =
    role === 'orderer'
      ? (await orderingPlugins(config)).values()
      : [stateDbOf(name), chaincodeRuntime, dissemination, ...services.map(({ plugin }) => plugin)]
  return [identity, blockStore, ...own].flatMap((plugin) => plugin.nodeFolders())
}
