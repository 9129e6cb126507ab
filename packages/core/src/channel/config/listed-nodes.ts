import { ChannelError } from '@heddle/api/internal/channel/errors'
import { formatAddress, isWildcardAddress } from '@heddle/api/internal/model/address'
import { type NodeEntry, OrdererList, PeerList } from '@heddle/api/internal/model/messages/node-list'
import { Block } from '@heddle/api/ledger'
import { Config, ConfigEnvelope, type ConfigGroup, decoded } from '@heddle/api/model'
import type { AnchorPeerAddress, ListedNode, ListingOrganization } from './channel-config.ts'

type ListValue = 'AnchorPeers' | 'Endpoints'

/** The lists of all organizations under one config. A `ChannelConfig` is one. */
export interface NodeLists {
  readonly sequence: number
  readonly organizations: Readonly<Record<'application' | 'orderer', readonly ListingOrganization[]>>
}

const SECTIONS = [
  ['Application', 'AnchorPeers', 'application'],
  ['Orderer', 'Endpoints', 'orderer'],
] as const

/** The most peers, and the most orderers, that one organization can make other nodes keep track of on a channel. */
export const MAX_LISTED_NODES = 64
const MAX_CERTIFICATE_CHARS = 8192
/** A node name has neither `/` nor `@`, which are reserved for clients and for names that two organizations use. */
const NODE_NAME = /^\w[\w.-]{0,199}$/
const HOST = /^[\w.:%-]{1,253}$/

/**
 * Returns the nodes that one value lists. It never throws: Fabric accepts any bytes in this field, so a node that rejected the
 * config would fork the channel. Invalid, repeated and surplus entries are skipped.
 */
export function readListedNodes(group: ConfigGroup, value: ListValue): readonly ListedNode[] {
  const entries = listIn(group, value)?.nodes.slice(0, MAX_LISTED_NODES) ?? []
  return entries
    .filter((_, index) => problemAt(entries, index) === undefined)
    .map(({ name, address, certificate, service }) => ({
      name,
      address: { ...address! },
      certificate,
      ...(service && { service: { ...service } }),
    }))
}

/** Returns whether a value has a list of its own, even an empty or a malformed one. */
export function hasList(group: ConfigGroup, value: ListValue): boolean {
  const list = listIn(group, value)
  return list === undefined || isWritten(list)
}

/** Returns whether Heddle has written the list of a decoded value. Fabric's tools leave both fields out. */
export function isWritten({ nodes, isEmptied }: ReturnType<typeof listFields>): boolean {
  return isEmptied || nodes.length > 0
}

/** Returns what a group alone says about its organization's list. One that is unchanged since its admission has no earlier list. */
export function readListing(name: string, group: ConfigGroup, value: ListValue): ListingOrganization {
  const isUnchanged = group.version === 0 && (group.values.get(value)?.version ?? 0) === 0
  return { name, nodes: readListedNodes(group, value), ...(!isUnchanged && !hasList(group, value) && { isListUnknown: true }) }
}

/** Returns what a config alone says about the lists. It does not validate the config. */
export function listsIn({ sequence, channelGroup }: Config): NodeLists {
  const [application, orderer] = SECTIONS.map(([section, value]) =>
    [...(channelGroup?.groups.get(section)?.groups ?? [])].map(([name, group]) => readListing(name, group, value)),
  )
  return { sequence: Number(sequence), organizations: { application: application!, orderer: orderer! } }
}

/** Encodes lists as a common.Config that has nothing else, from which `listsIn` reads them. */
export function encodeLists({ sequence, organizations }: NodeLists): Uint8Array {
  const sections = SECTIONS.map(([section, name, key]) => {
    const groups = organizations[key].map(({ name: group, nodes, isListUnknown }) => {
      const value = PeerList.encode(isListUnknown ? {} : listFields(nodes))
      return [group, { version: 1, values: new Map([[name, { value }]]) }] as const
    })
    return [section, { groups: new Map(groups) }] as const
  })
  return Config.encode({ sequence, channelGroup: { groups: new Map(sections) } })
}

/** Returns whether no organization's list is unknown. */
export function hasAllLists({ organizations: { application, orderer } }: NodeLists): boolean {
  return ![...application, ...orderer].some(({ isListUnknown }) => isListUnknown)
}

/**
 * Gives each organization whose list is unknown the one that it had earlier. An organization that was no member then has none, so a
 * readmission does not revive a list.
 *
 * @param isGuess whether other configs may lie between the two. The lists then still count as unknown.
 */
export function withEarlierLists<T extends NodeLists>(config: T, earlier: NodeLists, isGuess = false): T {
  if (hasAllLists(config)) return config
  const [application, orderer] = SECTIONS.map(([, , key]) =>
    config.organizations[key].map(({ isListUnknown, ...organization }) => {
      if (!isListUnknown) return organization
      const before = earlier.organizations[key].find(({ name }) => name === organization.name)
      return { ...organization, nodes: before?.nodes ?? [], ...((isGuess || before?.isListUnknown) && { isListUnknown }) }
    }),
  )
  return Object.freeze({ ...config, organizations: { application, orderer } })
}

/** Returns, for each organization whose list readers do not use in full, the first reason. */
export function listProblems({ channelGroup }: Config): { readonly organization: string; readonly problem: string }[] {
  return SECTIONS.flatMap(([section, value]) =>
    [...(channelGroup?.groups.get(section)?.groups ?? [])].flatMap(([organization, group]) => {
      const entries = listIn(group, value)?.nodes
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

/** Returns the fields of a value that replaces an earlier list. It throws as `nodeEntries` does. */
export function listFields(nodes: readonly ListedNode[]): { nodes: NodeEntry[]; isEmptied: boolean } {
  return { nodes: nodeEntries(nodes), isEmptied: nodes.length === 0 }
}

/**
 * Replaces the anchor peers or endpoints that follow from Heddle's nodes. What another tool has added to them stays, and what it has
 * removed does not come back, unless no address would be left.
 *
 * @param before those that followed from the earlier nodes
 */
export function mergeAddresses<T extends string | AnchorPeerAddress>(
  current: readonly T[],
  before: readonly T[],
  after: readonly T[],
): T[] {
  const text = (address: T): string => (typeof address === 'string' ? address : formatAddress(address))
  const has = (all: readonly T[], address: T): boolean => all.some((each) => text(each) === text(address))
  const kept = current.filter((each) => has(after, each) || !has(before, each))
  const added = after.filter((each) => !has(current, each) && !has(before, each))
  const merged = kept.toSpliced(kept.findLastIndex((each) => has(after, each)) + 1, 0, ...added)
  return merged.length === 0 && current.length > 0 ? [...after] : merged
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
function listIn(group: ConfigGroup, value: ListValue): ReturnType<typeof listFields> | undefined {
  const bytes = group.values.get(value)?.value ?? new Uint8Array(0)
  return decoded(() => (value === 'AnchorPeers' ? PeerList : OrdererList).decode(bytes))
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
