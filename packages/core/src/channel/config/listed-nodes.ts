import { formatAddress, isWildcardAddress } from '../../model/address.ts'
import type { ConfigGroup } from '../../model/messages/configtx.ts'
import { type NodeEntry, OrdererList, PeerList } from '../../model/messages/node-list.ts'
import { decoded } from '../../model/protobuf/errors.ts'
import { ChannelError } from '../errors.ts'
import type { AnchorPeerAddress, ListedNode } from './channel-config.ts'

/** The most peers, and the most orderers, that one organization can make other nodes keep track of on a channel. */
export const MAX_LISTED_NODES = 64
const MAX_CERTIFICATE_CHARS = 8192
/** A node name has neither `/` nor `@`, which are reserved for clients and for names that two organizations use. */
const NODE_NAME = /^\w[\w.-]{0,199}$/
const HOST = /^[\w.:%-]{1,253}$/

/**
 * Returns the nodes that an organization lists. It never throws: Fabric accepts any bytes in this field, so a node that rejected the
 * config would fork the channel. Invalid, repeated and surplus entries are skipped.
 */
export function readListedNodes(group: ConfigGroup, value: 'AnchorPeers' | 'Endpoints'): readonly ListedNode[] {
  const bytes = group.values.get(value)?.value
  const entries = bytes && decoded(() => (value === 'AnchorPeers' ? PeerList : OrdererList).decode(bytes).nodes)
  const byName = new Map<string, ListedNode>()
  for (const entry of entries?.slice(0, MAX_LISTED_NODES) ?? []) {
    if (byName.has(entry.name) || problemOf(entry) !== undefined) continue
    const { name, address, certificate, service } = entry
    byName.set(name, { name, address: { ...address! }, certificate, ...(service && { service: { ...service } }) })
  }
  return [...byName.values()]
}

/** Returns the entries for a list of nodes. @throws ChannelError CHANNEL_BAD_DEFINITION for a node that readers would skip */
export function nodeEntries(nodes: readonly ListedNode[]): NodeEntry[] {
  return nodes.map(({ name, address, certificate, service }, index) => {
    const entry = { name, address, certificate, service }
    let problem = problemOf(entry)
    if (index >= MAX_LISTED_NODES) problem = `exceeds the limit of ${MAX_LISTED_NODES} nodes for one organization`
    if (nodes.findIndex((each) => each.name === name) < index) problem = 'is listed twice'
    if (problem === undefined) return entry
    throw new ChannelError('CHANNEL_BAD_DEFINITION', `the node '${name}' ${problem}`, { name })
  })
}

/** Returns the anchor peers that Fabric's tools see for a list of peers. */
export function anchorPeersOf(nodes: readonly ListedNode[]): AnchorPeerAddress[] {
  return nodes.slice(0, 1).map(({ address }) => address)
}

/** Returns the endpoints at which Fabric's peers and clients reach a list of orderers. */
export function endpointsOf(nodes: readonly ListedNode[]): string[] {
  return nodes.map(({ name, address, service }) => {
    const { host, port } = service ?? address
    return formatAddress({ host: isWildcardAddress(host) ? name : host, port })
  })
}

export function isNodeName(name: unknown): boolean {
  return typeof name === 'string' && NODE_NAME.test(name)
}

function problemOf({ name, address, certificate, service }: NodeEntry): string | undefined {
  if (!isNodeName(name)) return "needs a name of letters, digits, '.', '-' and '_'"
  if (!isAddress(address) || (service !== undefined && !isAddress(service))) return 'has an invalid address'
  if (typeof certificate !== 'string' || certificate.length > MAX_CERTIFICATE_CHARS)
    return `needs a PEM certificate of at most ${MAX_CERTIFICATE_CHARS} characters`
  return undefined
}

export function isAddress(address: AnchorPeerAddress | undefined): boolean {
  return (
    address !== undefined &&
    HOST.test(address.host) &&
    Number.isInteger(address.port) &&
    address.port > 0 &&
    address.port < 65_536
  )
}
