// In a consortium no configuration lists all orderers, so a migration changes the plugin and keeps the nodes that the ledger names.

import type { MigrationGoal } from '../../admin/migration/plan-steps.ts'
import type { MigrateOptions } from '../../admin/migration/types.ts'
import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import { checkOrderers } from '../../compose/plugins/network-plugins.ts'
import type { OrderingSetup } from '../../compose/plugins/ordering-setup.ts'
import type { OrderingSetups } from '../../compose/plugins/ordering-setups.ts'
import { resolveOrdering } from '../../config/resolve-config.ts'
import { ConfigUpdate } from '../../model/messages/configtx.ts'
import { ConsensusType } from '../../model/messages/orderer-configuration.ts'
import { type LedgerNode, nodesOf } from '../../node/channel-nodes.ts'
import { NetworkError } from '../../ports/network-errors.ts'
import { consensusOf } from '../channel-definition.ts'

/** Returns the setup that the options name, or else the one that the signed updates hand over to, or else the configured one. */
export async function consortiumTarget(
  setups: OrderingSetups,
  { ordering, orderers, signatures }: MigrateOptions,
): Promise<OrderingSetup> {
  if (orderers !== undefined)
    throw new NetworkError('NETWORK_BAD_ARGUMENT', "a migration in a consortium keeps the channel's consenters; omit 'orderers'")
  if (ordering !== undefined) {
    const named = await setups.resolve(resolveOrdering({ ordering, orderers: 1 }, []))
    const known = setups.get(named.consensusType)
    return known !== undefined && Object.keys(named.reference.options ?? {}).length === 0 ? known : named
  }
  const handover = signatures?.find(({ step }) => step === 'hand-over')
  const written = handover && ConfigUpdate.decode(handover.update).writeSet?.groups.get('Orderer')?.values.get('ConsensusType')
  if (written === undefined) return setups.preferred
  const { type } = ConsensusType.decode(written.value)
  const setup = setups.get(type)
  if (setup !== undefined) return setup
  throw new NetworkError('NETWORK_BAD_ARGUMENT', `the signed updates move to ${type}; name its plugin under 'ordering'`, { type })
}

/** Returns the goal of running a plugin on the channel's current orderers. @throws PluginError PLUGIN_NOT_SUITED */
export async function consortiumGoal(setups: OrderingSetups, to: OrderingSetup, current: ChannelConfig): Promise<MigrationGoal> {
  const plugin = await setups.load(to)
  const nodes = orderingNodes(current)
  checkOrderers({ orderers: [{ nodes: nodes.map(({ name }) => name) }] }, plugin, 'the channel')
  return { consensus: { ...consensusOf(nodes, plugin, to.reference.options!), organizations: [] }, leaving: [] }
}

/** Returns the consenters, or all listed orderers if the consensus has no consenter set. */
function orderingNodes(config: ChannelConfig): readonly LedgerNode[] {
  const orderers = nodesOf(config).filter(({ role }) => role === 'orderer')
  return orderers.some(({ isConsenter }) => isConsenter) ? orderers.filter(({ isConsenter }) => isConsenter) : orderers
}
