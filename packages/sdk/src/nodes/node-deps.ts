import type { DeliverEndpoint, NodeDirectory } from '@heddle/api/dissemination'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { Transport } from '@heddle/api/transport'
import type { Overrides } from '@heddle/core'
import type { ConfigChain } from '@heddle/core/internal/channel/config/config-history'
import type { Scope } from '@heddle/core/internal/compose/scope'
import type { OrganizationConfig } from '@heddle/core/internal/config/definition'
import type { FabricChannelConfig } from '@heddle/core/internal/config/fabric-channel'
import type { ConsenterLookup } from '@heddle/core/internal/gateway/broadcast/broadcast-endpoint'
import type { ChannelRecord } from '../directory/channel-record.ts'
import type { NetworkDirectory } from '../directory/network-directory.ts'
import type { OrganizationIdentities } from '../pki/identities.ts'
import type { RemoteNodes } from '../rpc/remote-nodes.ts'
import type { HostedService } from './service-plugins/hosted-service.ts'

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

/** What the components of a channel may ask of their node's supervisor. All of it applies to the start in which the channel was opened. */
export interface Supervision {
  /** Restarts the node, whose next start repairs what it can. */
  restart(): void
  /** Reports that the channel has halted. The node restarts if that may help. */
  halted(error: unknown): void
  /**
   * Says what the node is doing to start.
   *
   * @throws NetworkError NETWORK_STOPPED if the node is stopping
   */
  report(activity: string): void
}

export const SupervisionToken = coreToken<Supervision>('Supervision')
/** The channel's configs and blocks, on either kind of node. */
export const ConfigChainToken = coreToken<ConfigChain>('ConfigChain')

/** How a peer reaches the other nodes. */
export interface OtherNodes {
  /** Where the dissemination plugins of this process listen. */
  readonly listeners: NodeDirectory
  /** Returns the running orderers of a channel in this process. */
  localOrderers(channel: string): readonly DeliverEndpoint[]
  readonly consentersOf: ConsenterLookup
  /** Returns the nodes of other processes as reached over a transport; undefined if there are none. */
  remoteNodes(via: () => Transport): RemoteNodes | undefined
}

export const OtherNodesToken = coreToken<OtherNodes>('OtherNodes')
export const HostedServicesToken = coreToken<readonly HostedService[]>('HostedServices')
