import { join } from 'node:path'
import type { IdentityProvider } from '@heddle/api'
import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import { type Config, ConsensusType, EtcdRaftConfigMetadata } from '@heddle/api/model'
import { addRaftConsenter } from '@heddle/consensus-kit'
import type { ChannelConfig, ListedNode } from '@heddle/core/internal/channel/config/channel-config'
import { endpointsOf } from '@heddle/core/internal/channel/config/listed-nodes'
import type { NetworkConfig, OrdererOrganizationConfig } from '@heddle/core/internal/config/definition'
import { mspConfig } from '@heddle/identity-x509/internal/ca/msp-definition'
import { readChannelConfig } from '../admin/read-channel-config.ts'
import {
  addOrdererOrganization,
  addOrganization,
  readConsenterMapping,
  renewAuthorities,
  setNodes,
} from '../channel-config/edit-config.ts'
import { groupNameOf } from '../channel-config/msp-ids.ts'
import { nodesOnChannel } from '../config/channel-nodes.ts'
import { channelAddresses, listedNodes } from '../network/channels/channel-definition.ts'
import { nodeListEdit } from '../network/consortium/node-list-edit.ts'
import { readMspFolder } from '../pki/msp-folder.ts'
import { type OrganizationKind, organizationPath } from '../pki/organization-path.ts'
import { badEdit } from './bad-edit.ts'
import { withBftConsenter } from './bft-consenters.ts'
import { channelMembers, mspBytesOf } from './channel-members.ts'
import { ordererCertificate } from './local-orderers.ts'

/**
 * Adds an organization or orderer from network.yaml, using its certificates from the data folder.
 *
 * @throws NetworkError NETWORK_BAD_ARGUMENT
 */
export async function withMember(
  config: Config,
  name: string,
  current: ChannelConfig,
  network: NetworkConfig,
  provider: IdentityProvider,
): Promise<Config> {
  const organization = network.organizations.find((each) => each.name === name)
  if (organization !== undefined) {
    const { group, mspId } = organization
    if (groupNameOf(config, 'Application', organization) !== undefined) throw badEdit('add', name, 'it is already a member')
    const maker = network.nodes.length > 0 ? '`heddle node prepare`' : 'the next start of the network'
    const { definition } = await storedMsp(network, 'peer', { name, mspId }).catch((cause: Error) =>
      Promise.reject(badEdit('add', name, `${cause.message}; ${maker} creates its certificates`, cause)),
    )
    const added = addOrganization(config, { name: group, mspConfig: mspConfig(definition) })
    return withAddressesOf(added, name, current, network)
  }
  const owner = network.orderers.find(({ nodes }) => nodes.includes(name))
  if (owner === undefined) {
    const names = [...network.organizations.map((each) => each.name), ...network.orderers.flatMap(({ nodes }) => nodes)]
    throw badEdit('add', name, `expected a bundle file, or one of ${names.join(', ')}`)
  }
  const certificate = await ordererCertificate(network, owner.name, name)
  const listing = listedNodes(network, owner.name, 'orderer', () => certificate).find((each) => each.name === name)
  const listed =
    listing === undefined ? config : withListing(readChannelConfig(current.channel, config, provider, current), owner, listing)
  if (readConsenterMapping(config).length > 0) return withBftConsenter(listed, 'add', name, network)
  const identity = serializeIdentity(owner.mspId, certificate)
  return addRaftConsenter(listed, { name, mspId: owner.mspId, identity, ...(listing && { address: listing.address }) })
}

/** Lists an orderer among its organization's nodes. With its first orderer, a member that has had only peers becomes an orderer organization. */
function withListing(channel: ChannelConfig, { group, mspId }: OrdererOrganizationConfig, orderer: ListedNode): Config {
  const { config } = channel
  const entries = channelMembers(channel).filter((each) => each.mspId === mspId)
  const ordering = entries.find(({ section }) => section === 'orderer')
  if (ordering === undefined && entries[0] !== undefined)
    return addOrdererOrganization(config, {
      name: group,
      mspConfig: mspBytesOf(channel, entries[0]),
      nodes: [orderer],
    })
  // A list with only this node would hide the orderers of an organization that has not published them.
  if (ordering === undefined || ordering.nodes.length === 0 || ordering.nodes.some(({ name }) => name === orderer.name))
    return config
  return setNodes(config, 'orderer', ordering.name, [...ordering.nodes, orderer], ordering.nodes)
}

/**
 * Rejects removing and re-adding an unchanged consenter in one update, because it would keep the Raft ID of the log
 * that it lost.
 *
 * @throws NetworkError NETWORK_BAD_ARGUMENT
 */
export function checkReplaced(before: Config, after: Config, names: readonly string[]): void {
  if (names.length === 0) return
  if (readConsenterMapping(before).length > 0)
    throw badEdit('add', names[0]!, `a BFT consenter keeps its ID; run \`--recertify ${names[0]}\` to apply its new certificate`)
  const old = raftConsenters(before)
  const now = raftConsenters(after)
  if (old.size !== now.size || ![...old].every((each) => now.has(each))) return
  const [name] = names
  const why = `it has the same key and address as before and would keep its ID; run \`--remove ${name}\` first, then \`--add ${name}\` in another update`
  throw badEdit('add', name!, why)
}

/** Returns the Raft consenters of a configuration in a form that can be compared. */
function raftConsenters(config: Config): ReadonlySet<string> {
  const value = config.channelGroup?.groups.get('Orderer')?.values.get('ConsensusType')?.value
  const { metadata } = ConsensusType.decode(value ?? new Uint8Array(0))
  return new Set(EtcdRaftConfigMetadata.decode(metadata).consenters.map((each) => JSON.stringify(each)))
}

/**
 * Applies an organization's current CA certificates, as written by `ca renew-authority`.
 *
 * @throws NetworkError NETWORK_BAD_ARGUMENT
 */
export async function withAuthorityOf(config: Config, name: string, network: NetworkConfig): Promise<Config> {
  const { organizations, orderers } = network
  const found = [...organizations, ...orderers].find((each) => each.name === name)
  const names = [...organizations, ...orderers].map((each) => each.name)
  if (found === undefined) throw badEdit('authority', name, `expected one of ${names.join(', ')}`)
  const kind = orderers.some((each) => each.name === name) ? 'orderer' : 'peer'
  const { definition } = await storedMsp(network, kind, found).catch((cause: Error) =>
    Promise.reject(badEdit('authority', name, cause.message, cause)),
  )
  const bytes = (pems: readonly string[] = []) => pems.map((each) => Buffer.from(each))
  return renewAuthorities(config, found.mspId, {
    roots: bytes(definition.roots),
    tlsRoots: bytes(definition.tlsRoots),
  })
}

/**
 * Publishes an organization's peers and orderers as network.yaml has them.
 *
 * @throws NetworkError
 */
export async function withAddressesOf(
  config: Config,
  name: string,
  current: ChannelConfig,
  network: NetworkConfig,
): Promise<Config> {
  const all = [...network.organizations, ...network.orderers]
  const names = all.map((each) => each.name)
  const found = names.includes(name) ? name : all.find(({ mspId }) => mspId === name)?.name
  if (found === undefined) throw badEdit('addresses', name, `expected one of ${[...new Set(names)].join(', ')}`)
  return (await nodeListEdit(network, current.channel, found))(config, current)
}

/** Returns the orderer organizations whose addresses in the channel differ from those in network.yaml. */
export function outdatedOrdererAddresses({ channel, organizations }: ChannelConfig, network: NetworkConfig): readonly string[] {
  const isOutdated = ({ name, mspId }: OrdererOrganizationConfig): boolean => {
    const { endpoints: published, nodes = [] } = organizations.orderer.find((each) => each.mspId === mspId) ?? {}
    // The endpoints in a config from Fabric may include orderers that this folder does not have.
    if (network.consortium && nodes.length === 0) return false
    // Another tool may have edited the endpoints, so only the list shows what was published from this file.
    const own = nodes.length > 0 ? endpointsOf(nodes) : published
    return own !== undefined && own.join() !== channelAddresses(nodesOnChannel(network, channel), name).endpoints.join()
  }
  return network.orderers.filter(isOutdated).map(({ name }) => name)
}

/** Reads an organization's MSP from the data folder. */
function storedMsp(
  { folder = '' }: NetworkConfig,
  kind: OrganizationKind,
  { name, mspId }: { readonly name: string; readonly mspId: string },
) {
  return readMspFolder(join(organizationPath(folder, kind, name), 'msp'), mspId)
}
