import { formatAddress, isWildcardAddress } from '../../model/address.ts'
import { Block } from '../../model/block.ts'
import type { Config, ConfigGroup } from '../../model/messages/configtx.ts'
import { ConfigEnvelope } from '../../model/messages/configtx.ts'
import { type NodeEntry, OrdererList, PeerList } from '../../model/messages/node-list.ts'
import { decoded } from '../../model/protobuf/errors.ts'
import { ChannelError } from '../errors.ts'
import type { AnchorPeerAddress, ListedNode } from './channel-config.ts'

type ListValue = 'AnchorPeers' | 'Endpoints'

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
export function readListedNodes(group: ConfigGroup, value: ListValue): readonly ListedNode[] {
  const entries = entriesIn(group, value)?.slice(0, MAX_LISTED_NODES) ?? []
  return entries
    .filter((_, index) => problemAt(entries, index) === undefined)
    .map(({ name, address, certificate, service }) => ({
      name,
      address: { ...address! },
      certificate,
      ...(service && { service: { ...service } }),
    }))
}

/** Returns, for each organization whose list readers do not use in full, the first reason. */
export function listProblems({ channelGroup }: Config): { readonly organization: string; readonly problem: string }[] {
  const sections = [
    ['Application', 'AnchorPeers'],
    ['Orderer', 'Endpoints'],
  ] as const
  return sections.flatMap(([section, value]) =>
    [...(channelGroup?.groups.get(section)?.groups ?? [])].flatMap(([organization, group]) => {
      const entries = entriesIn(group, value)
      const problem = entries === undefined ? 'the list cannot be decoded' : firstProblem(entries)
      return problem === undefined ? [] : { organization, problem }
    }),
  )
}

/**
 * Returns the entries for a list of nodes.
 *
 * @throws ChannelError CHANNEL_BAD_DEFINITION for a node that readers would skip
 */
export function nodeEntries(nodes: readonly ListedNode[]): NodeEntry[] {
  const entries = nodes.map(({ name, address, certificate, service }) => ({ name, address, certificate, service }))
  const problem = firstProblem(entries)
  if (problem === undefined) return entries
  throw new ChannelError('CHANNEL_BAD_DEFINITION', problem)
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

/** Returns undefined if the list is malformed. */
function entriesIn(group: ConfigGroup, value: ListValue): readonly NodeEntry[] | undefined {
  const bytes = group.values.get(value)?.value ?? new Uint8Array(0)
  return decoded(() => (value === 'AnchorPeers' ? PeerList : OrdererList).decode(bytes).nodes)
}

function firstProblem(entries: readonly NodeEntry[]): string | undefined {
  const index = entries.findIndex((_, at) => problemAt(entries, at) !== undefined)
  return index < 0
    ? undefined
    : `the node ${JSON.stringify(String(entries[index]!.name).slice(0, 200))} ${problemAt(entries, index)}`
}

function problemAt(entries: readonly NodeEntry[], index: number): string | undefined {
  const { name, address, certificate, service } = entries[index]!
  if (index >= MAX_LISTED_NODES) return `exceeds the limit of ${MAX_LISTED_NODES} nodes for one organization`
  if (entries.findIndex((each) => each.name === name) < index) return 'is listed twice'
  if (!isNodeName(name)) return "needs a name of letters, digits, '.', '-' and '_'"
  if (!isAddress(address) || (service !== undefined && !isAddress(service))) return 'has an invalid address'
  if (typeof certificate !== 'string' || certificate.length > MAX_CERTIFICATE_CHARS)
    return `needs a PEM certificate of at most ${MAX_CERTIFICATE_CHARS} characters`
  return undefined
}

/** Returns whether an address has a well-formed host and port. */
export function isAddress(address: AnchorPeerAddress | undefined): boolean {
  return (
    address !== undefined &&
    HOST.test(address.host) &&
    Number.isInteger(address.port) &&
    address.port > 0 &&
    address.port < 65_536
  )
}

/** Returns whether a genesis block lists no orderer, which every consortium that Heddle founds does. */
export function isFoundedByFabric(genesis: Block): boolean {
  const groups = ConfigEnvelope.decode(genesis.envelope(0).data).config?.channelGroup?.groups.get('Orderer')?.groups
  return [...(groups?.values() ?? [])].every((group) => readListedNodes(group, 'Endpoints').length === 0)
}
