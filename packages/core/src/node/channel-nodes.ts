import { Buffer } from 'node:buffer'
import { acceptsBlocksOf } from '../channel/block/block-signers.ts'
import type { ChannelConfig, ListedNode } from '../channel/config/channel-config.ts'
import { consenterIdentity } from '../channel/config/consenters.ts'
import { isNodeName } from '../channel/config/listed-nodes.ts'
import { ETCDRAFT } from '../channel/genesis/consensus-metadata.ts'
import { memberOf } from '../channel/policy/signed-data.ts'
import type { Address } from '../model/address.ts'
import { HeddleError } from '../model/errors.ts'
import { EtcdRaftConfigMetadata } from '../model/messages/etcdraft.ts'
import { SerializedIdentity, serializeIdentity } from '../model/messages/identities.ts'
import { decoded } from '../model/protobuf/errors.ts'
import { presentedCertificate } from '../pki/ca/presented-certificate.ts'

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
}

interface Organization {
  readonly name: string
  readonly mspId: string
  readonly nodes: readonly ListedNode[]
}

/** Returns the nodes that the organizations of a channel list, and the consenters that they do not list. */
export function nodesOf(config: ChannelConfig): readonly LedgerNode[] {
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
  for (const consenter of consenters) {
    const listed = nodes.get(nodeKey(consenter))
    if (listed !== undefined)
      nodes.set(nodeKey(listed), { ...consenter, ...listed, identity: consenter.identity, isConsenter: true })
    else add(consenter)
  }
  return [...nodes.values()]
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
export function unchangedMsps({ config, organizations }: ChannelConfig): string[] {
  const sections = { Application: organizations.application, Orderer: organizations.orderer }
  return Object.entries(sections).flatMap(([section, members]) => {
    const groups = config.channelGroup?.groups.get(section)?.groups
    return members.flatMap(({ name, mspId }) => (groups?.get(name)?.values.get('MSP')?.version === 0 ? mspId : []))
  })
}

function publicKeyOf(identity: Uint8Array): string | undefined {
  return readable(Buffer.from(SerializedIdentity.decode(identity).idBytes).toString())?.publicKey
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
  const { consensusType, consensusMetadata } = config.ordering
  const raft = consensusType === ETCDRAFT ? decoded(() => EtcdRaftConfigMetadata.decode(consensusMetadata)) : undefined
  const raftEntries = (raft?.consenters ?? []).flatMap(({ host, port, clientTlsCert }) =>
    raftIdentities(config, clientTlsCert).map((identity, _, all) => ({ host, port, identity, isDisputed: all.length > 1 })),
  )
  const mapped = config.ordering.quorum > 0 ? config.consenters : []
  const entries = [...raftEntries, ...mapped.map((each) => ({ ...each, identity: consenterIdentity(each), isDisputed: false }))]
  return entries.flatMap(({ identity, host, port, isDisputed }) => {
    const { mspid: mspId, idBytes } = SerializedIdentity.decode(identity)
    const commonName = commonNameOf(Buffer.from(idBytes).toString())
    if (commonName === undefined) return []
    const name = isNodeName(commonName) ? commonName : 'orderer'
    const node = { name, mspId, role: 'orderer' as const, commonName, identity, address: { host, port }, isConsenter: true }
    return isDisputed ? { ...node, isDisputed } : node
  })
}

/**
 * Raft's metadata names no MSP, so a consenter belongs to the orderer organization that accepts its certificate. An organization can add
 * another's root to its own MSP and list any node, so what it cannot write alone decides among several. Returns the consenter's identity in
 * each organization that remains.
 */
function raftIdentities(config: ChannelConfig, bytes: Uint8Array): Uint8Array[] {
  const certificate = Buffer.from(bytes).toString()
  const commonName = commonNameOf(certificate) ?? ''
  const identityIn = ({ mspId }: Organization): Uint8Array => serializeIdentity(mspId, certificate)
  const accepts = (each: Organization): boolean => memberOf(config.membership, identityIn(each)) !== undefined
  const isNamed = (each: Organization): boolean => endsWithName(commonName, each)
  const isInDomain = ({ name }: Organization): boolean => `${commonName}.`.toLowerCase().includes(`.${name.toLowerCase()}.`)
  const lists = ({ nodes }: Organization): boolean => nodes.some((node) => commonNameOf(node.certificate) === commonName)
  const maySign = (each: Organization): boolean => acceptsBlocksOf(config, [identityIn(each)])
  const isUnchanged = ({ mspId }: Organization): boolean => unchangedMsps(config).includes(mspId)
  // No MSP accepts a certificate that was revoked after a renewal.
  let candidates: readonly Organization[] = config.organizations.orderer.filter(
    (each) => accepts(each) || isNamed(each) || lists(each),
  )
  for (const isPreferred of [maySign, accepts, isNamed, isInDomain, lists, isUnchanged])
    if (candidates.length > 1 && candidates.some(isPreferred)) candidates = candidates.filter(isPreferred)
  return candidates.map(identityIn)
}

function endsWithName(node: string, { name }: Organization): boolean {
  return node.toLowerCase().endsWith(`.${name.toLowerCase()}`)
}
