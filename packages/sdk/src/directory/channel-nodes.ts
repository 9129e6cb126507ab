import { Buffer } from 'node:buffer'
import { HeddleError } from '@heddle/api'
import type { Address } from '@heddle/api/internal/model/address'
import { formatAddress, parseAddress } from '@heddle/api/internal/model/address'
import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import { SerializedIdentity } from '@heddle/api/model'
import { acceptsBlocksOf } from '@heddle/core/internal/channel/block/block-signers'
import type { ChannelConfig, ListedNode, OrdererOrganization } from '@heddle/core/internal/channel/config/channel-config'
import { isAddress, isNodeName, MAX_LISTED_NODES } from '@heddle/core/internal/channel/config/listed-nodes'
import { keyFingerprint, type RaftEntry, raftConsenters } from '@heddle/core/internal/channel/config/raft-consenters'
import { memberOf } from '@heddle/core/internal/channel/policy/signed-data'
import { presentedCertificate } from '@heddle/identity-x509/internal/ca/presented-certificate'
import { tlsAuthoritiesOf } from '../channel-config/tls-authorities.ts'

/** A peer or orderer as a channel config describes it. */
export interface LedgerNode {
  /** The name that its organization lists, followed by `@MSPID` if it ends in the name of another organization. */
  readonly name: string
  readonly mspId: string
  readonly role: 'peer' | 'orderer'
  /** The common name in its certificate. Together with the MSP and the role, it identifies the node. */
  readonly commonName: string
  /** Its SerializedIdentity. For a consenter, this is the one that the consensus knows. */
  readonly identity: Uint8Array
  /** Where other nodes reach it. */
  readonly address: Address
  /** Where it serves Fabric's gRPC protocols, if its organization says so. */
  readonly service?: Address | undefined
  /** Whether it is among the consenters of a Raft or BFT channel. */
  readonly isConsenter: boolean
  /** Set for a Raft consenter if the config does not show which of several organizations has it. Each of them then has the node. */
  readonly isDisputed?: true
  /** The fingerprint of a key that identifies the node, where its common name is not known or not unique. */
  readonly key?: string | undefined
  /** Set if `identity` has a TLS certificate. It then has the enrollment identity, if the node's organization lists the node. */
  readonly enrollment?: { readonly identity?: Uint8Array }
  /** Set if its organization does not list it. */
  readonly isUnlisted?: true
  /** Whether peers get blocks from it although it is not a consenter. */
  readonly isBlockSource?: boolean
}

interface Organization {
  readonly name: string
  readonly mspId: string
  readonly nodes: readonly ListedNode[]
}

/** Returns the nodes that the organizations of a channel list, and the consenters that they do not list. */
export function nodesOf(config: ChannelConfig): readonly LedgerNode[] {
  if (!cache.has(config)) cache.set(config, readNodes(config))
  return cache.get(config)!
}

const cache = new WeakMap<ChannelConfig, readonly LedgerNode[]>()

function readNodes(config: ChannelConfig): readonly LedgerNode[] {
  const { application, orderer } = config.organizations
  const all = [...application, ...orderer]
  const nodes = new Map<string, LedgerNode>()
  const add = (node: LedgerNode): void => {
    // Node names end in their organization's name, so no organization gets a name that looks like another's.
    const owners = all.filter((each) => endsWithName(node.name, each))
    const isForeign = owners.length > 0 && !owners.some(({ mspId }) => mspId === node.mspId)
    if (!nodes.has(nodeKey(node))) nodes.set(nodeKey(node), isForeign ? { ...node, name: qualifiedName(node) } : node)
  }
  const addListed = (role: LedgerNode['role'], { mspId, nodes: listed }: Organization): void => {
    for (const { certificate, ...node } of listed) {
      const commonName = commonNameOf(certificate) ?? node.name
      add({ ...node, mspId, role, commonName, identity: serializeIdentity(mspId, certificate), isConsenter: false })
    }
  }
  for (const organization of application) addListed('peer', organization)
  for (const organization of orderer) addListed('orderer', organization)
  const consenters = consentersIn(config)
  // Raft knows a consenter by its key alone, so another organization that lists the certificate would be sent its messages.
  const owners = Map.groupBy(consenters, ({ identity }) => publicKeyOf(identity))
  for (const [key, { role, identity, mspId }] of nodes)
    if (role === 'orderer' && owners.get(publicKeyOf(identity))?.every((each) => each.mspId !== mspId)) nodes.delete(key)
  const listedNodes = [...nodes.values()]
  const hasList = ({ mspId }: LedgerNode): boolean => orderer.some((each) => each.mspId === mspId && each.nodes.length > 0)
  for (const [i, distinct] of withDistinctNames(consenters).entries()) {
    const consenter = hasList(distinct) && distinct.enrollment === undefined ? consenters[i]! : distinct
    const listed = sameNodeIn(listedNodes, consenter)
    const enrollment = listed && consenter.enrollment && { enrollment: { identity: listed.identity } }
    if (listed === undefined) add({ ...consenter, isUnlisted: true, service: endpointOf(config, consenter, consenters) })
    else nodes.set(nodeKey(listed), { ...consenter, ...listed, ...enrollment, identity: consenter.identity, isConsenter: true })
  }
  return [...nodes.values()]
}

/** Returns another description of a node: one with its common name or, if a key identifies the node, with its address. */
export function sameNodeIn<
  T extends Pick<LedgerNode, 'role' | 'mspId' | 'commonName' | 'service'> & { readonly address?: Address | undefined },
>(others: readonly T[], node: LedgerNode): T | undefined {
  const siblings = others.filter(({ role, mspId }) => role === node.role && mspId === node.mspId)
  const isThere = ({ address, service }: T) =>
    [address, service].some((each) => each && formatAddress(each) === formatAddress(node.address))
  return (
    siblings.find(({ commonName }) => commonName === node.commonName) ??
    (node.key === undefined ? undefined : siblings.find(isThere))
  )
}

/** Fabric lets an organization enroll all its nodes under one name. Each is then identified by its key. */
export function withDistinctNames(nodes: readonly LedgerNode[]): LedgerNode[] {
  const alike = Map.groupBy(nodes, nodeKey)
  return nodes.map((node) => {
    if (alike.get(nodeKey(node))!.length === 1) return node
    const { host, port } = node.address
    const key = keyFingerprint(SerializedIdentity.decode(node.identity).idBytes)
    return { ...node, key, name: `${host}-${port}`.replace(/[^\w.-]/g, '_'), commonName: `${node.commonName} at ${host}:${port}` }
  })
}

/** Fabric's config does not say which endpoint a consenter serves. Each gets the most similar one, and equals are handed out in order. */
function endpointOf(config: ChannelConfig, node: LedgerNode, consenters: readonly LedgerNode[]): Address | undefined {
  const own = config.organizations.orderer.find(({ mspId }) => mspId === node.mspId)?.endpoints ?? []
  const endpoints = (own.length > 0 ? own : config.ordererAddresses)
    .slice(0, MAX_LISTED_NODES)
    .map(parseAddress)
    .filter(isAddress)
  const { host, port } = node.address
  const onHost = endpoints.filter((each) => each.host === host)
  const free = (onHost.length > 0 ? onHost : endpoints).filter(
    (each) => !consenters.some(({ address }) => formatAddress(address) === formatAddress(each)),
  )
  const position = consenters.filter(({ mspId }) => mspId === node.mspId).findIndex(({ address }) => address === node.address)
  return onHost.find((each) => each.port === port) ?? free[position % free.length]
}

/** Returns what identifies a node across channels and renewals of its certificate. */
export function nodeKey({ role, mspId, commonName }: Pick<LedgerNode, 'role' | 'mspId' | 'commonName'>): string {
  return JSON.stringify([role, mspId, commonName])
}

/** Returns the name of a node whose own name belongs to another node. */
export function qualifiedName({ name, mspId }: Pick<LedgerNode, 'name' | 'mspId'>): string {
  // Only the names of clients have a slash.
  return `${name}@${encodeURIComponent(mspId)}`
}

/** Returns the common name in a PEM certificate, or undefined if it is not one. */
export function commonNameOf(certificate: string): string | undefined {
  return readable(certificate)?.commonName
}

/** Returns the MSPs whose definition is at version 0, which only the update that adds an organization can write. */
function unchangedMsps({ config, organizations }: ChannelConfig): string[] {
  const sections = { Application: organizations.application, Orderer: organizations.orderer }
  return Object.entries(sections).flatMap(([section, members]) => {
    const groups = config.channelGroup?.groups.get(section)?.groups
    return members.flatMap(({ name, mspId }) => (groups?.get(name)?.values.get('MSP')?.version === 0 ? mspId : []))
  })
}

/** Returns the certificate in a SerializedIdentity, or undefined if it has none. */
export function certificateIn(identity: Uint8Array): ReturnType<typeof readable> {
  return readable(Buffer.from(SerializedIdentity.decode(identity).idBytes).toString())
}

function publicKeyOf(identity: Uint8Array): string | undefined {
  return certificateIn(identity)?.publicKey
}

function readable(certificate: string): ReturnType<typeof presentedCertificate> | undefined {
  try {
    return presentedCertificate(certificate)
  } catch (error) {
    if (error instanceof HeddleError) return undefined
    throw error
  }
}

function consentersIn(config: ChannelConfig): LedgerNode[] {
  const raftEntries = raftConsenters(config.ordering).flatMap((consenter) => {
    const { address, certificate, key } = consenter
    const byTls = tlsIdentities(config, consenter)
    const identities = byTls.length > 0 ? byTls : raftIdentities(config, certificate)
    const flags = {
      ...(byTls.length > 0 && { key, enrollment: {} }),
      ...(identities.length > 1 && { isDisputed: true as const }),
    }
    return identities.map((identity) => ({ address, identity, ...flags }))
  })
  const mapped = config.ordering.consenters.map(({ host, port, identity }) => ({ address: { host, port }, identity }))
  return [...raftEntries, ...mapped].flatMap((entry) => {
    const { mspid: mspId, idBytes } = SerializedIdentity.decode(entry.identity)
    const commonName = commonNameOf(Buffer.from(idBytes).toString())
    if (commonName === undefined) return []
    return {
      ...entry,
      name: isNodeName(commonName) ? commonName : 'orderer',
      mspId,
      role: 'orderer',
      commonName,
      isConsenter: true,
    }
  })
}

/** Like `raftIdentities`, for a TLS certificate. Organizations may share a TLS CA, and their endpoints then tell them apart. */
function tlsIdentities(config: ChannelConfig, { certificate, address, key }: RaftEntry): Uint8Array[] {
  const { orderer } = config.organizations
  const parsed = readable(certificate)
  const identityIn = ({ mspId }: Organization): Uint8Array => serializeIdentity(mspId, certificate)
  const isIssuer = (pem: string): boolean => readable(pem) !== undefined && parsed?.isIssuedBy(pem) === true
  const issuers = orderer.filter(({ mspId }) => tlsAuthoritiesOf(config, mspId).some(isIssuer))
  // One CA may issue both kinds of certificate, and a member may add another's enrollment CA to its own TLS roots.
  const isEnrolled = (each: OrdererOrganization): boolean =>
    memberOf(config.membership, identityIn(each)) !== undefined &&
    (!issuers.includes(each) || each.nodes.some((node) => keyFingerprint(node.certificate) === key))
  if (issuers.length === 0 || orderer.some(isEnrolled)) return []
  return narrowed(issuers, [
    ({ endpoints }) => endpoints.some((each) => parseAddress(each).host === address.host),
    ({ endpoints }) => endpoints.includes(formatAddress(address)),
    ({ mspId }) => unchangedMsps(config).includes(mspId),
  ]).map(identityIn)
}

/** Applies each preference in turn, unless it would leave no candidate. */
function narrowed<T>(all: readonly T[], preferences: readonly ((each: T) => boolean)[]): readonly T[] {
  return preferences.reduce(
    (left, isPreferred) => (left.length > 1 && left.some(isPreferred) ? left.filter(isPreferred) : left),
    all,
  )
}

/**
 * Raft's metadata names no MSP, so a consenter belongs to the orderer organization that accepts its certificate. An organization can add
 * another's root to its own MSP and list any node, so what it cannot write alone decides among several. Returns the consenter's identity in
 * each organization that remains.
 */
function raftIdentities(config: ChannelConfig, certificate: string): Uint8Array[] {
  const commonName = commonNameOf(certificate) ?? ''
  const identityIn = ({ mspId }: Organization): Uint8Array => serializeIdentity(mspId, certificate)
  const accepts = (each: Organization): boolean => memberOf(config.membership, identityIn(each)) !== undefined
  const isNamed = (each: Organization): boolean => endsWithName(commonName, each)
  const isInDomain = ({ name }: Organization): boolean => `${commonName}.`.toLowerCase().includes(`.${name.toLowerCase()}.`)
  const lists = ({ nodes }: Organization): boolean => nodes.some((node) => commonNameOf(node.certificate) === commonName)
  const maySign = (each: Organization): boolean => acceptsBlocksOf(config, [identityIn(each)])
  const isUnchanged = ({ mspId }: Organization): boolean => unchangedMsps(config).includes(mspId)
  // No MSP accepts a certificate that was revoked after a renewal.
  const candidates = config.organizations.orderer.filter((each) => accepts(each) || isNamed(each) || lists(each))
  return narrowed(candidates, [maySign, accepts, isNamed, isInDomain, lists, isUnchanged]).map(identityIn)
}

function endsWithName(node: string, { name }: Organization): boolean {
  return node.toLowerCase().endsWith(`.${name.toLowerCase()}`)
}
