import { consenterMapping } from '@heddle/api/internal/channel/consenters'
import { formatAddress, isWildcardAddress } from '@heddle/api/internal/model/address'
import type { GenesisNode } from '@heddle/api/internal/ports/plugin'
import type { ListedNode } from '@heddle/core/internal/channel/config/channel-config'
import {
  type ConsensusDefinition,
  DEFAULT_CAPABILITIES,
  type GenesisDefinition,
} from '@heddle/core/internal/channel/genesis/definition'
import type { LoadedPlugin } from '@heddle/core/internal/compose/plugins/network-plugins'
import type {
  Address,
  BatchDefinition,
  ChannelMembers,
  NetworkConfig,
  PluginReference,
} from '@heddle/core/internal/config/definition'
import { mspConfig } from '@heddle/identity-x509/internal/ca/msp-definition'
import { effectiveOptions } from '../../compose/plugins/loader/plugin-options.ts'
import { nodesOnChannel } from '../../config/channel-nodes.ts'
import { addressOf, peerAddress } from '../../config/node-address.ts'
import type { OrganizationIdentities } from '../../pki/identities.ts'

/** The port that a channel config lists for an orderer without an address, as in Fabric's tools. */
const DEFAULT_ORDERER_PORT = 7050

/**
 * Returns the definition from which the genesis block of a configured channel is built.
 *
 * @param tlsRoots the PEM of each organization's TLS root, if nodes serve clients over TLS. A Fabric peer uses these to
 * authenticate orderers.
 */
export function channelDefinition(
  network: NetworkConfig,
  channel: ChannelMembers,
  batch: BatchDefinition,
  ordering: LoadedPlugin<'ordering'>,
  organizations: ReadonlyMap<string, OrganizationIdentities>,
  tlsRoots: ReadonlyMap<string, string> = new Map(),
): GenesisDefinition {
  const config = nodesOnChannel(network, channel.name)
  const mspOf = (name: string) => mspWithTlsRoot(organizations.get(name)!, tlsRoots.get(name))
  return {
    channel: channel.name,
    consortium: config.name,
    ...(channel.capabilities && { capabilities: { channel: [...DEFAULT_CAPABILITIES.channel, ...channel.capabilities] } }),
    ordering: {
      ...consensusDefinition(config, ordering, organizations, tlsRoots),
      batchSize: {
        ...(batch.maxMessageCount === undefined ? {} : { maxMessageCount: batch.maxMessageCount }),
        ...(batch.preferredMaxBytes === undefined ? {} : { preferredMaxBytes: batch.preferredMaxBytes }),
        ...(batch.absoluteMaxBytes === undefined ? {} : { absoluteMaxBytes: batch.absoluteMaxBytes }),
      },
      ...(batch.timeout === undefined ? {} : { batchTimeout: batch.timeout }),
    },
    application: {
      organizations: channel.organizations.map((name) => ({
        name: config.organizations.find((each) => each.name === name)?.group ?? name,
        mspConfig: mspOf(name),
        anchorPeers: channelAddresses(config, name).anchorPeers,
        nodes: listedNodes(config, name, 'peer', certificatesOf(organizations.get(name)!)),
      })),
      policies: channel.policies,
      acls: channel.acls,
    },
  }
}

/** Returns what a channel config says about `config.ordering` and `config.orderers`, in a genesis block or a handover block. */
export function consensusDefinition(
  config: NetworkConfig,
  plugin: LoadedPlugin<'ordering'>,
  organizations: ReadonlyMap<string, OrganizationIdentities>,
  tlsRoots: ReadonlyMap<string, string>,
): ConsensusDefinition {
  const nodes = config.orderers.flatMap(({ name: organization, mspId, nodes: names }) =>
    names.map((node) => {
      const { identity } = organizations.get(organization)!.member(node, { role: 'orderer' })
      const address = addressOf(config, node)
      return { name: node, mspId, identity, ...(address === undefined ? {} : { address }) }
    }),
  )
  return {
    ...consensusOf(nodes, plugin, config.ordering.options),
    organizations: config.orderers.map(({ name: organization, group }) => ({
      name: group,
      mspConfig: mspWithTlsRoot(organizations.get(organization)!, tlsRoots.get(organization)),
      endpoints: channelAddresses(config, organization).endpoints,
      nodes: listedNodes(config, organization, 'orderer', certificatesOf(organizations.get(organization)!)),
    })),
  }
}

/** Returns the type, the metadata, the block signers and the consenter mapping with which some nodes run a plugin. */
export function consensusOf(
  nodes: readonly GenesisNode[],
  { name, plugin, capabilities }: LoadedPlugin<'ordering'>,
  options: PluginReference['options'],
): Omit<ConsensusDefinition, 'organizations'> {
  return {
    type: capabilities.consensusType ?? name,
    orderers: nodes.map(({ identity }) => identity),
    ...(plugin.genesisMetadata === undefined
      ? {}
      : { metadata: plugin.genesisMetadata(nodes, effectiveOptions(plugin, options) as never) }),
    ...(capabilities.faultModel === 'byzantine' ? { consenters: consenterMapping(nodes) } : {}),
  }
}

function certificatesOf(identities: OrganizationIdentities): (node: string) => string {
  return (node) => identities.find(node)?.certificate ?? ''
}

function mspWithTlsRoot(identities: OrganizationIdentities, root: string | undefined): Uint8Array {
  const definition = identities.mspDefinition()
  return mspConfig(root === undefined ? definition : { ...definition, tlsRoots: [root] })
}

/**
 * Returns the peers or orderers of an organization as a channel config lists them. A network in one process has none to list.
 *
 * @param certificateOf returns a node's certificate in PEM
 */
export function listedNodes(
  config: NetworkConfig,
  organization: string,
  role: 'peer' | 'orderer',
  certificateOf: (node: string) => string,
): readonly ListedNode[] {
  const matches = ({ name }: { readonly name: string }): boolean => name === organization
  const names = role === 'peer' ? config.organizations.find(matches)?.peers : config.orderers.find(matches)?.nodes
  return (names ?? []).flatMap((name) => {
    const address = addressOf(config, name)
    return address === undefined ? [] : { name, address, certificate: certificateOf(name), service: serviceOf(config, name) }
  })
}

function serviceOf({ services }: NetworkConfig, node: string): Address | undefined {
  return services.find(({ name, address }) => name === node && address.port > 0)?.address
}

/** Returns the anchor peers and orderer endpoints that a channel config lists for an organization. */
export function channelAddresses(
  config: NetworkConfig,
  organization: string,
): { readonly anchorPeers: readonly Address[]; readonly endpoints: readonly string[] } {
  const matches = ({ name }: { readonly name: string }): boolean => name === organization
  return {
    anchorPeers: config.organizations
      .filter(matches)
      .flatMap(({ peers }) => peers.slice(0, 1).map((node) => peerAddress(config, node))),
    endpoints: config.orderers.filter(matches).flatMap(({ nodes }) => nodes.map((node) => ordererEndpoint(config, node))),
  }
}

/**
 * Returns the address at which an orderer serves Fabric peers and clients, or else its transport address, or else a
 * placeholder.
 */
function ordererEndpoint(config: NetworkConfig, node: string): string {
  const { host, port } = serviceOf(config, node) ?? addressOf(config, node) ?? { host: node, port: DEFAULT_ORDERER_PORT }
  return formatAddress({ host: isWildcardAddress(host) ? node : host, port })
}
