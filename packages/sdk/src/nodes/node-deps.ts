import type { Token } from '@heddle/api/internal/ports/tokens'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { Overrides } from '@heddle/core'
import { Tokens } from '@heddle/core'
import { Context } from '@heddle/core/internal/compose/context'
import type { Provider } from '@heddle/core/internal/compose/provider'
import { useStep } from '@heddle/core/internal/compose/provider'
import type { Scope } from '@heddle/core/internal/compose/scope'
import type { OrganizationConfig } from '@heddle/core/internal/config/definition'
import type { FabricChannelConfig } from '@heddle/core/internal/config/fabric-channel'
import type { ChannelRecord } from '@heddle/core/internal/node/channel-record'
import { addressOf } from '../config/node-address.ts'
import type { NetworkDirectory } from '../directory/network-directory.ts'
import type { OrganizationIdentities } from '../pki/identities.ts'
import type { DirectorySyncDeps } from '../rpc/directory-sync.ts'

/** What a node needs from its network. */
export interface NodeDeps {
  /** The network's scope, which is the parent of the node's. */
  readonly scope: Scope
  readonly overrides: Overrides
  readonly organizations: ReadonlyMap<string, OrganizationIdentities>
  /** The channels known in this process. A node adds those that it joins at run time. */
  readonly channels: Map<string, ChannelRecord>
  readonly directory: NetworkDirectory
  /** Returns the settings of a peer organization, which may have been added at run time. */
  readonly organizationOf: (mspId: string) => OrganizationConfig | undefined
  /** Returns whether a node belongs to this process. */
  isLocal(node: string): boolean
  /** Returns the `tlsKey` of an orderer in this process. */
  tlsKeyOf(node: string): string | undefined
  /** Returns the settings of a channel that is shared with Fabric; undefined for any other. */
  fabricOf(channel: string): FabricChannelConfig | undefined
}

export const NodeDepsToken = coreToken<NodeDeps>('NodeDeps')

/**
 * Provides the exchange of addresses and config blocks with the channel's nodes in other processes.
 *
 * @param depsOf returns the node's chain and its listener, given the component of `token`
 */
export function useDirectorySync<T>(
  token: Token<T>,
  depsOf: (component: T) => Pick<DirectorySyncDeps, 'chain' | 'onUnlistedPeer'>,
): Provider {
  const { NodeName, ChannelName, Environment, IdentityProvider } = Tokens
  return useStep(
    'DirectorySync',
    [token, NodeDepsToken, Context.Config, NodeName, ChannelName, Environment, IdentityProvider],
    async (component, deps, config, node, channel, environment, provider) => {
      const address = addressOf(config, node)
      // A follower may have the identity of a real peer, and must not take over its address.
      if (address === undefined || deps.fabricOf(channel)?.follow === true) return
      const { DirectorySync } = await import('../rpc/directory-sync.ts')
      const sync = new DirectorySync({ ...deps, channel, environment, provider, address, ...depsOf(component) })
      sync.start()
      return () => sync.stop()
    },
  )
}
