import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import { ConfigUpdate, ConsensusType } from '@heddle/api/model'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import type { ConsensusDefinition } from '@heddle/core/internal/channel/genesis/definition'
import { checkOrderers } from '../../../compose/plugins/load-plugins.ts'
import type { OrderingSetup } from '../../../compose/plugins/ordering-setup.ts'
import { resolveOrdering } from '../../../config/resolve-config.ts'
import type { LedgerNode } from '../../../directory/channel-nodes.ts'
import { nodesOf } from '../../../directory/channel-nodes.ts'
import { consensusOf } from '../../../network/channels/channel-definition.ts'
import type { MigrateOptions } from '../steps/types.ts'
import type { MigrationDeps, MigrationScheme } from './scheme.ts'

/** No configuration of a consortium lists all orderers, so a migration changes the plugin and keeps the nodes that the ledger names. */
export class ConsortiumScheme implements MigrationScheme {
  readonly hasOnlyOwnOrderers = true

  constructor(private readonly deps: MigrationDeps) {}

  orderersOf(_: OrderingSetup, channel: string): readonly string[] {
    return this.allOrderers(channel)
  }

  allOrderers(channel: string): readonly string[] {
    return this.deps.directory.orderingNodes(channel)
  }

  /** Returns the setup that the options name, or else the one that the signed updates hand over to, or else the configured one. */
  async target({ ordering, orderers, configuration, signatures }: MigrateOptions): Promise<OrderingSetup> {
    const { setups } = this.deps
    if ((orderers ?? configuration) !== undefined)
      throw new NetworkError(
        'NETWORK_BAD_ARGUMENT',
        "a migration in a consortium keeps the channel's consenters; omit 'orderers'",
      )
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
    throw new NetworkError('NETWORK_BAD_ARGUMENT', `the signed updates move to ${type}; name its plugin under 'ordering'`, {
      type,
    })
  }

  async consensusOf(to: OrderingSetup, current: ChannelConfig): Promise<ConsensusDefinition> {
    const { channel } = current
    // Nothing shows whether a member still has a peer of Fabric, so the operator must say it.
    if (this.deps.channels.fabricOf(channel) !== undefined) {
      const message = `channel ${channel} is shared with Fabric, whose peers can crash at a migration and never start again; once no member has one, set channels.${channel}.fabric to false`
      throw new NetworkError('NETWORK_BAD_ARGUMENT', message, { channel })
    }
    const plugin = await this.deps.setups.load(to)
    const nodes = orderingNodes(current).map((node) => enrolled(node, channel))
    checkOrderers({ orderers: [{ nodes: nodes.map(({ name }) => name) }] }, plugin, 'the channel')
    return { ...consensusOf(nodes, plugin, to.reference.options!), organizations: [] }
  }

  leaving(): readonly string[] {
    return []
  }

  /** Each organization's orderers already have the plugin. */
  async start(): Promise<boolean> {
    return false
  }

  async retire(): Promise<readonly string[]> {
    return []
  }
}

/** Returns the consenters, or all listed orderers if the consensus has no consenter set. */
function orderingNodes(config: ChannelConfig): readonly LedgerNode[] {
  const orderers = nodesOf(config).filter(({ role }) => role === 'orderer')
  return orderers.some(({ isConsenter }) => isConsenter) ? orderers.filter(({ isConsenter }) => isConsenter) : orderers
}

/** The next consensus knows each orderer by its enrollment certificate. */
function enrolled(node: LedgerNode, channel: string): LedgerNode {
  const { identity } = node.enrollment ?? node
  if (identity !== undefined) return { ...node, identity }
  const message = `channel ${channel} has only the TLS certificate of ${node.name}; ${node.mspId} must run \`heddle channel update --channel ${channel} --addresses ORGANIZATION\` first`
  throw new NetworkError('NETWORK_BAD_ARGUMENT', message, { node: node.name })
}
