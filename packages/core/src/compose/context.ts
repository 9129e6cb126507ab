import type { InProcessHub } from '../adapters/environment/in-process-transport.ts'
import type { NetworkConfig } from '../config/definition.ts'
import type { Block } from '../model/block.ts'
import type { Wire } from '../node/rpc/wire.ts'
import type { Member } from '../pki/identities.ts'
import type { LocalNodes, PluginContext } from '../ports/plugin.ts'
import { coreToken } from '../ports/tokens.ts'
import type { NodeScope } from './container.ts'
import type { NodeDisks } from './nodes/node-disks.ts'
import type { NetworkPlugins } from './plugins/network-plugins.ts'
import type { OrderingSetups } from './plugins/ordering-setups.ts'

/** What the default `Disk` and `Transport` of a node are made from. All nodes of a process share it. */
export interface ProcessResources {
  readonly disks: NodeDisks
  /** Connects nodes through the transport plugin. Undefined if the configuration gives them no addresses; then the in-process hub connects them. */
  readonly wire: Wire | undefined
  readonly local: LocalNodes
}

/** Inputs of the default providers. They are not public: an override cannot resolve or replace them. */
export const Context = {
  Config: coreToken<NetworkConfig>('Config'),
  /** The configured plugins, loaded and checked. */
  Plugins: coreToken<NetworkPlugins>('Plugins'),
  /** The ordering plugins that channels use or are migrating to. */
  Setups: coreToken<OrderingSetups>('Setups'),
  Hub: coreToken<InProcessHub>('Hub'),
  Resources: coreToken<ProcessResources>('Resources'),
  /** What a plugin receives when it is created for the network or for a node. */
  PluginContext: coreToken<PluginContext>('PluginContext'),
  Node: coreToken<NodeScope>('Node'),
  /** The certificate and key that the node starts with. */
  Member: coreToken<Member>('Member'),
  Genesis: coreToken<Block>('Genesis'),
} as const
