import type { PluginKind } from '@heddle/api'
import { PluginError } from '@heddle/api/internal/ports/network-errors'
import type { Environment } from '@heddle/api/utilities'
import type { LoadedPlugin, NetworkPlugins } from '@heddle/core/internal/compose/plugins/network-plugins'
import { warnIfSlow } from '@heddle/core/internal/concurrency/warn-if-slow'
import type { NetworkConfig, PluginReference } from '@heddle/core/internal/config/definition'
import { nodesOnChannel } from '../../config/channel-nodes.ts'
import { loadPlugin } from './builtin-plugins.ts'

/**
 * Finds and checks the plugins of a network.
 *
 * @param environment if given, a plugin that is slow to load is logged
 * @throws PluginError
 */
export async function loadPlugins(
  config: NetworkConfig,
  environment?: Pick<Environment, 'clock' | 'logger'>,
): Promise<NetworkPlugins> {
  const load = <K extends PluginKind>(kind: K, reference: PluginReference<K>): Promise<LoadedPlugin<K>> => {
    const loading = loadPlugin(kind, reference, config.base)
    const { use } = reference
    return environment === undefined
      ? loading
      : warnIfSlow(environment, `plugin ${typeof use === 'string' ? use : use.name}`, loading)
  }
  const [ordering, stateDb, identity, chaincodeRuntime, dissemination, blockStore, transport] = await Promise.all([
    load('ordering', config.ordering),
    load('stateDb', config.stateDb),
    load('identity', config.identity),
    load('chaincodeRuntime', config.chaincodeRuntime),
    load('dissemination', config.dissemination),
    load('blockStore', config.blockStore),
    config.nodes.length > 0 ? load('transport', config.transport) : undefined,
  ])
  // The other orderers of a consortium belong to other organizations.
  for (const { name, orderers } of config.consortium ? [] : config.channels)
    checkOrderers(nodesOnChannel(config, name), ordering, orderers && `channel ${name}`)
  checkBlockStore(config, blockStore)
  const services = await Promise.all(
    config.peerServices.map(async ({ name, peers, ...reference }) => ({ name, peers, plugin: await load('service', reference) })),
  )
  const byPeer = new Map<string, LoadedPlugin<'stateDb'>>()
  for (const [peer, reference] of Object.entries(config.stateDbByPeer)) byPeer.set(peer, await load('stateDb', reference))
  const stateDbOf = (peer: string) => byPeer.get(peer) ?? stateDb
  return { ordering, stateDb, stateDbOf, identity, chaincodeRuntime, dissemination, blockStore, transport, services }
}

/** @throws PluginError PLUGIN_NOT_SUITED if the plugin cannot run on this number of orderers */
export function checkOrderers(
  config: { readonly orderers: readonly { readonly nodes: readonly string[] }[] },
  { name, capabilities }: Pick<NetworkPlugins['ordering'], 'name' | 'capabilities'>,
  owner = 'the network',
): void {
  const count = config.orderers.reduce((sum, { nodes }) => sum + nodes.length, 0)
  const { min, max = Number.POSITIVE_INFINITY } = capabilities.nodes
  if (count >= min && count <= max) return
  const range = max === min ? `exactly ${min}` : max === Number.POSITIVE_INFINITY ? `at least ${min}` : `${min} to ${max}`
  throw new PluginError(
    'PLUGIN_NOT_SUITED',
    `${name} runs on ${range} ordering node${max === 1 ? '' : 's'}, but ${owner} has ${count}; change 'orderers', or choose another plugin under 'ordering'`,
    { plugin: name, min, max: capabilities.nodes.max, count },
  )
}

/** With a data folder, acknowledged blocks must survive a restart, and the stored state must match them. */
function checkBlockStore({ folder }: NetworkConfig, { name, capabilities }: NetworkPlugins['blockStore']): void {
  if (folder === undefined || capabilities.durable) return
  throw new PluginError('PLUGIN_NOT_SUITED', `${name} does not persist its blocks, but the network has a data folder`, {
    plugin: name,
    folder,
  })
}
