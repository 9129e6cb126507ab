import type { PluginContext } from '@heddle/api'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { Block } from '@heddle/api/ledger'
import type { Environment, LocalNodes } from '@heddle/api/utilities'
import type { NetworkConfig } from '../config/definition.ts'
import type { NodeScope } from './container.ts'
import type { NetworkPlugins } from './plugins/network-plugins.ts'

/** Inputs of the default providers. They are not public: an override cannot resolve or replace them. */
export const Context = {
  Config: coreToken<NetworkConfig>('Config'),
  /** The configured plugins, loaded and checked. */
  Plugins: coreToken<NetworkPlugins>('Plugins'),
  /** What the nodes of this process share. */
  LocalNodes: coreToken<LocalNodes>('LocalNodes'),
  /** What a plugin receives when it is created for the network or for a node. */
  PluginContext: coreToken<PluginContext>('PluginContext'),
  Node: coreToken<NodeScope>('Node'),
  /** The SerializedIdentity that the node starts with. */
  Identity: coreToken<Uint8Array>('Identity'),
  /** The clock, randomness, logger and metrics of one node, which exist before its disk and transport. */
  BaseEnvironment: coreToken<Omit<Environment, 'disk' | 'transport'>>('BaseEnvironment'),
  Genesis: coreToken<Block>('Genesis'),
} as const
