// Every component of an orderer's channel, in one list.

import { Tokens } from '@heddle/core'
import { Context } from '@heddle/core/internal/compose/context'
import { ORDERER_CHANNEL_PROVIDERS } from '@heddle/core/internal/compose/orderer'
import { pluginStep } from '@heddle/core/internal/compose/plugins/plugin-step'
import type { Provider } from '@heddle/core/internal/compose/provider'
import { useFactory, useStep, whenOpen } from '@heddle/core/internal/compose/provider'
import { OrdererNodeToken } from '@heddle/core/internal/node/orderer-node'
import { OrderingOptionsToken } from '@heddle/core/internal/order/orderer-set'
import { OrderingHostToken } from '@heddle/core/internal/order/ordering-host'
import { ordererNames } from '../compose/plugins/ordering-setup.ts'
import { ProcessContext } from '../compose/process-context.ts'
import { FABRIC_CHANNELS } from '../features/fabric-channels/providers.ts'
import { MIGRATION } from '../features/migration/providers.ts'
import { RECOVERY } from '../features/recovery/providers.ts'
import { ORDERER_STATUS } from '../features/status/providers.ts'
import { TRACING } from '../features/tracing/providers.ts'
import { ORDERER_UPKEEP } from '../features/upkeep/providers.ts'
import { withdrawBroadcast } from '../rpc/broadcaster.ts'
import { serveBroadcast } from '../rpc/orderer-over-transport.ts'
import { ConsenterSetToken } from './consenter-set.ts'
import { ConfigChainToken, NodeDepsToken, SupervisionToken } from './node-deps.ts'
import { ServedChannelToken, storedIdentity } from './served-channel.ts'
import { SYNC_DIRECTORY } from './sync-directory.ts'

// The tokens have the names under which the factories take them.
const { ChannelName: channel } = Tokens
const { Setups: setups } = ProcessContext
const served = ServedChannelToken
const host = OrderingHostToken

/** What the pipeline needs to know of the configuration and of other nodes. */
const SETTINGS = useFactory(
  OrderingOptionsToken,
  { channel, served, setups, consenters: ConsenterSetToken, network: NodeDepsToken },
  ({ channel, served: { record, onConfig }, setups, consenters, network }) => {
    const { directory } = network
    return {
      // The configured orderers remain members after a handover drops them from the config, because they may alone have its block.
      members: () => [...new Set([...record.orderers, ...directory.orderers(channel).map(({ name }) => name)])],
      capabilitiesOf: (consensusType) => consenters.capabilitiesOf(consensusType),
      peers(config) {
        // Another node may have proved a newer config than this orderer's chain has.
        const members = config && (directory.config(channel) ?? config).organizations.application
        return directory
          .peers(channel)
          .flatMap(({ name, mspId }) => ((members?.some((each) => each.mspId === mspId) ?? true) ? name : []))
      },
      // An orderer in another process may follow the chain without this process knowing.
      acceptsMessagesFrom: (node) => ordererNames(setups).includes(node),
      identityOf: (member) => directory.identityOf(member, channel) ?? storedIdentity(network, member),
      tlsKeyOf: network.tlsKeyOf,
      onConfig,
    }
  },
)

/** Connects the pipeline to the other nodes, in this order. */
const SERVING: readonly Provider[] = [
  useStep(
    'Supervise',
    { host, supervision: SupervisionToken },
    ({ host, supervision }) => void host.failed.catch(supervision.halted),
  ),
  useStep('AdoptClusterKey', { served, host }, ({ served, host }) => served.adoptClusterKey(host.config)),
  // The transport must know the members before the channel serves any request.
  useStep('FollowMembers', { served, host }, ({ served, host }) => served.onConfig(host.config)),
  useStep('Order', { node: OrdererNodeToken, host, setups, context: Context.PluginContext }, ({ node, host, setups, context }) =>
    pluginStep(setups.preferred, context, () => node.join(host)),
  ),
  useStep('ServeBroadcast', { transport: Tokens.Transport, channel, host }, ({ transport, channel, host }) => {
    serveBroadcast(transport, host)
    return () => withdrawBroadcast(transport, channel)
  }),
  useFactory(ConfigChainToken, { host }, ({ host }) => ({
    config: () => host.config,
    height: () => host.height,
    block: (at) => host.block(at),
  })),
]

/** A feature comes after the kernel, whose defaults for the extension points it replaces. */
export const ORDERER_CHANNEL: readonly Provider[] = [
  SETTINGS,
  ...ORDERER_CHANNEL_PROVIDERS,
  ...FABRIC_CHANNELS,
  ...TRACING,
  ...whenOpen(...SERVING),
  ...RECOVERY,
  ...ORDERER_STATUS,
  ...MIGRATION,
  ...whenOpen(SYNC_DIRECTORY),
  ...ORDERER_UPKEEP,
]
