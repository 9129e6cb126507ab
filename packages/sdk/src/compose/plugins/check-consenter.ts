import { PluginError } from '@heddle/api/internal/ports/network-errors'
import type { Consenter, OrderingConfig } from '@heddle/api/ordering-service'
import { inProcessHub } from '@heddle/api/transport'
import { messageOf, noMetrics, seededRandom, silentLogger, systemClock } from '@heddle/api/utilities'
import type { LoadedPlugin } from '@heddle/core/internal/compose/plugins/network-plugins'
import { memoryDisk } from '@heddle/storage/internal/disk/memory-disk'
import { localNodes } from '../../nodes/local-nodes.ts'
import { checkOrderers } from './load-plugins.ts'

/**
 * Checks that a plugin could order a channel from a config, before that config goes into a genesis block or a migration begins. Only a
 * consenter can tell, so this creates one that belongs to no node and is never started.
 *
 * @param orderers the names of the nodes that would run the plugin
 * @throws PluginError PLUGIN_NOT_SUITED
 */
export async function checkCanOrder(
  plugin: LoadedPlugin<'ordering'>,
  { channel, ordering }: { readonly channel: string; readonly ordering: OrderingConfig },
  orderers: readonly string[],
): Promise<void> {
  const consenter = await createDetached(plugin, orderers)
  if (consenter === undefined) return
  try {
    checkNodeCount(plugin, consenter, channel, orderers)
    consenter.validateMetadata(undefined, ordering)
    // After a handover, the new plugin must order the update that ends maintenance.
    if (ordering.maintenance)
      consenter.validateMetadata(ordering, { ...ordering, sequence: ordering.sequence + 1, maintenance: false })
  } catch (cause) {
    if (isNotSuited(cause)) throw cause
    const message = `${plugin.name} refuses the configuration with which it would order channel ${channel}: ${messageOf(cause)}`
    throw new PluginError('PLUGIN_NOT_SUITED', message, { plugin: plugin.name, channel }, { cause })
  } finally {
    // The orderers report a consenter that cannot stop, or never does.
    void Promise.allSettled([(async () => consenter.stop())()])
  }
}

/** @throws PluginError PLUGIN_NOT_SUITED if the plugin or its consenter cannot run on this number of orderers */
export function checkNodeCount(
  { name, capabilities }: Pick<LoadedPlugin<'ordering'>, 'name' | 'capabilities'>,
  { maxNodes = Number.POSITIVE_INFINITY }: Consenter,
  channel: string,
  orderers: readonly string[],
): void {
  const { min, max = Number.POSITIVE_INFINITY } = capabilities.nodes
  const nodes = maxNodes < max ? { min: Math.min(min, maxNodes), max: maxNodes } : capabilities.nodes
  checkOrderers({ orderers: [{ nodes: orderers }] }, { name, capabilities: { ...capabilities, nodes } }, `channel ${channel}`)
}

/** Returns undefined if the plugin cannot be created here. It may need what only its own nodes have, and they report a real failure. */
async function createDetached(plugin: LoadedPlugin<'ordering'>, orderers: readonly string[]): Promise<Consenter | undefined> {
  const [node, identity, disk] = [orderers[0] ?? '', new Uint8Array(0), memoryDisk()]
  const transport = inProcessHub().connect({ name: node, identity })
  const environment = {
    clock: systemClock,
    random: seededRandom(node),
    logger: silentLogger,
    metrics: noMetrics,
    disk,
    transport,
  }
  const local = localNodes(
    () => orderers,
    async () => disk,
  )
  try {
    // Only a consenter that has started has anything to sign or verify.
    return await plugin.create({ node, role: 'orderer', mspId: '', identity, environment, local, signatures: undefined as never })
  } catch (error) {
    if (isNotSuited(error)) throw error
    return undefined
  }
}

function isNotSuited(error: unknown): boolean {
  return error instanceof PluginError && error.code === 'PLUGIN_NOT_SUITED'
}
