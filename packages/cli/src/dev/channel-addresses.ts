import { isDeepStrictEqual } from 'node:util'
import { Capabilities, type Config, OrdererAddresses } from '@heddle/api/model'
import { type ChannelConfig, type Network } from '@heddle/sdk'
import { configEdits } from '@heddle/sdk/admin'
import { formatAddress, tlsAuthoritiesOf } from '@heddle/sdk/host'
import type { Address } from '@heddle/sdk/types'

/** The node of an organization, as clients reach it. */
export interface AdvertisedNode {
  readonly mspId: string
  readonly address: Address
  /** PEM. */
  readonly tlsRoot: string
}

/**
 * Updates a channel whose config lacks the address or the TLS root of a node. Free ports are unknown when the genesis block is
 * created, and a channel that is kept has those of an earlier run.
 */
export async function advertiseNodes(network: Network, name: string, nodes: readonly AdvertisedNode[]): Promise<void> {
  const channel = network.channel(name)
  const edit = (config: Config, current: ChannelConfig) => nodes.reduce((each, node) => withNode(each, current, node), config)
  const current = channel.config
  if (edit(current.config, current) !== current.config) await channel.update(edit)
}

/** Replaces only the first address of a list, because Fabric's tools append theirs. */
function withNode(config: Config, current: ChannelConfig, { mspId, address, tlsRoot }: AdvertisedNode): Config {
  const [peers, orderers] = [
    current.organizations.application.find((each) => each.mspId === mspId),
    current.organizations.orderer.find((each) => each.mspId === mspId),
  ]
  let edited = config
  if (peers !== undefined && !peers.anchorPeers.some((each) => isDeepStrictEqual(each, address)))
    edited = configEdits.setAnchorPeers(edited, peers.name, [address, ...peers.anchorPeers.slice(1)])
  if (orderers !== undefined && !orderers.endpoints.includes(formatAddress(address)))
    edited = configEdits.setEndpoints(edited, orderers.name, [formatAddress(address), ...orderers.endpoints.slice(1)])
  if (orderers !== undefined) edited = withGlobalAddress(edited, formatAddress(address))
  if ((peers ?? orderers) !== undefined && tlsAuthoritiesOf(current, mspId).length === 0)
    edited = configEdits.renewAuthorities(edited, mspId, { roots: [], tlsRoots: [Buffer.from(tlsRoot)] })
  return edited
}

/** Fabric's SDK for Go reads only this older list of orderers, which the test network also has. The capability V3_0 forbids it. */
function withGlobalAddress(config: Config, address: string): Config {
  const root = config.channelGroup!
  const bytesOf = (name: string) => root.values.get(name)?.value ?? new Uint8Array(0)
  const { addresses } = OrdererAddresses.decode(bytesOf('OrdererAddresses'))
  if (addresses.includes(address) || Capabilities.decode(bytesOf('Capabilities')).capabilities.has('V3_0')) return config
  const entry = root.values.get('OrdererAddresses') ?? { version: 0n, modPolicy: '/Channel/Orderer/Admins' }
  const value = OrdererAddresses.encode({ addresses: [address, ...addresses.slice(1)] })
  return { ...config, channelGroup: { ...root, values: new Map(root.values).set('OrdererAddresses', { ...entry, value }) } }
}
