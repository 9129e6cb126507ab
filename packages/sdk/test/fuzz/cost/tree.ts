// The search works on messages as trees, in which any field can stand for many occurrences of itself. A tree of a few dozen nodes thus
// describes a transaction of many megabytes, and one mutation can grow a list a thousandfold.

import { Reader } from '@heddle/api/internal/model/protobuf/reader'
import type { Field, MessageType } from '@heddle/api/model'
import * as model from '@heddle/api/model'
import type { CertificatePlan } from './certificates.ts'

/** One field of a message. It has `fields`, `text`, `number` or `certificate`, or else the member computes it when it signs. */
export interface Node {
  /** The declaration's name, such as `kvrwset.KVRWSet.writes`. */
  readonly name: string
  readonly tag: number
  /** The number of occurrences. */
  count: number
  /** Whether each occurrence gets a key, name or certificate of its own. */
  isDistinct: boolean
  fields?: Node[]
  /** The message type of `fields`. */
  type?: string
  /** A byte string in Latin-1, preceded by `padding` times the letter x. */
  text?: string
  padding?: number
  number?: number
  certificate?: CertificatePlan
  /** Whether the content is private, so that the message has only its hash. */
  isHashed?: boolean
}

type Declaration = Pick<MessageType<unknown>, 'name' | 'fields'>

const declarations = new Map<string, Declaration>()
function declare(type: Declaration): string {
  if (declarations.has(type.name)) return type.name
  declarations.set(type.name, type)
  for (const field of Object.values(type.fields)) if (field.type !== undefined) declare(field.type())
  return type.name
}

/** The byte fields that hold a serialized message. */
const NESTED: Readonly<Record<string, Declaration>> = {
  'common.Header.channelHeader': model.ChannelHeader,
  'common.Header.signatureHeader': model.SignatureHeader,
  'common.ChannelHeader.extension': model.ChaincodeHeaderExtension,
  'common.SignatureHeader.creator': model.SerializedIdentity,
  'protos.TransactionAction.payload': model.ChaincodeActionPayload,
  'protos.ChaincodeActionPayload.chaincodeProposalPayload': model.ChaincodeProposalPayload,
  'protos.ChaincodeProposalPayload.input': model.ChaincodeInvocationSpec,
  'protos.ChaincodeEndorsedAction.proposalResponsePayload': model.ProposalResponsePayload,
  'protos.Endorsement.endorser': model.SerializedIdentity,
  'protos.ProposalResponsePayload.extension': model.ChaincodeAction,
  'protos.ChaincodeAction.results': model.TxReadWriteSet,
  'protos.ChaincodeAction.events': model.ChaincodeEvent,
  'rwset.NsReadWriteSet.rwset': model.KVRWSet,
  'rwset.CollectionHashedReadWriteSet.hashedRwset': model.HashedRWSet,
  'kvrwset.KVMetadataEntry.value': model.SignaturePolicyEnvelope,
  'common.ConfigSignature.signatureHeader': model.SignatureHeader,
  'lifecycle.ChaincodeValidationInfo.validationParameter': model.ApplicationPolicy,
  'msp.MSPConfig.config': model.FabricMSPConfig,
}

/** The fields that the member computes from the rest of a message. */
const COMPUTED = /\.(txId|nonce|timestamp|proposalHash|signature|configUpdate)$|TransactionAction\.header$/
const CERTIFICATES = /\.(idBytes|rootCerts|intermediateCerts|admins|tlsRootCerts|tlsIntermediateCerts|certificate)$/

/** Returns the fields of a message type. A map is a list of entries with a key and a value. */
export function fieldsOf(type: string): [name: string, field: Field<unknown>][] {
  return Object.entries(declarations.get(type)!.fields).map(([key, field]) => [`${type}.${key}`, field])
}

function innerType(name: string, field: Field<unknown>): string | undefined {
  if (field.cardinality === 'map') {
    const key = { ...field, number: 1, kind: 'string', cardinality: 'single', type: undefined } as const
    return declare({ name, fields: { key, value: { ...field, number: 2, cardinality: 'single' } } })
  }
  const type = field.type?.() ?? NESTED[name]
  return type && declare(type)
}

/** Returns the smallest occurrence of a field. */
export function emptyNode(name: string, field: Field<unknown>, type = innerType(name, field)): Node {
  const isDelimited = type !== undefined || field.kind === 'bytes' || field.kind === 'string'
  const node = { name, tag: field.number * 8 + (isDelimited ? 2 : 0), count: 1, isDistinct: false }
  if (COMPUTED.test(name)) return node
  if (type !== undefined) return { ...node, type, fields: [] }
  return isDelimited ? { ...node, text: '' } : { ...node, number: 1 }
}

/** Returns the message type of a byte field whose content depends on its place, such as the data of a payload. */
export type Resolver = (name: string, siblings: readonly Node[], path: readonly string[]) => Declaration | undefined

/** Converts an ordinary message into a tree. */
export function parse(type: Declaration, bytes: Uint8Array, resolve: Resolver = () => undefined): Node {
  return {
    name: type.name,
    tag: 0,
    count: 1,
    isDistinct: false,
    type: declare(type),
    fields: parseFields(type.name, bytes, resolve, []),
  }
}

function parseFields(type: string, bytes: Uint8Array, resolve: Resolver, keys: readonly string[]): Node[] {
  const nodes: Node[] = []
  for (const reader = new Reader(bytes); reader.pos < reader.end; ) {
    const tag = reader.tag()
    const [name, field] = fieldsOf(type).find(([, { number }]) => number === tag >>> 3)!
    const resolved = resolve(name, nodes, keys)
    const node = emptyNode(name, field, resolved ? declare(resolved) : innerType(name, field))
    const content = (tag & 7) === 2 ? reader.byteString() : Number(reader.int64())
    const key = nodes.find((each) => each.name.endsWith('.key'))?.text
    if (typeof content === 'number') node.number = content
    else if (node.type !== undefined)
      node.fields = parseFields(node.type, content, resolve, key === undefined ? keys : [...keys, key])
    else if (node.text !== undefined) node.text = Buffer.from(content).toString('latin1')
    if (node.text !== undefined && CERTIFICATES.test(name)) node.certificate = { key: 'original', isForged: false }
    nodes.push(node)
  }
  return nodes
}

/** JSON is a list of fragments, so that repeating one grows an array or an object. The field number 0 stands for no framing. */
const FRAGMENTS = { ...model.ChaincodeInput.fields.args!, number: 0 }

export const isFragment = ({ tag }: Node): boolean => tag >>> 3 === 0

/** Returns what replaces the `text` of a node that holds JSON. */
export function jsonContent(json: string): object {
  const fields = json.split(/(?<=[[,]|:")/).map((text) => ({ ...emptyNode('JSON.fragments', FRAGMENTS), text }))
  return { text: undefined, type: declare({ name: 'JSON', fields: { fragments: FRAGMENTS } }), fields }
}

/** Returns every node below the root, with its parent. */
export function descendants(root: Node): { readonly node: Node; readonly parent: Node }[] {
  return (root.fields ?? []).flatMap((node) => [{ node, parent: root }, ...descendants(node)])
}

export const find = (root: Node, name: string): Node | undefined =>
  descendants(root).find(({ node }) => node.name.endsWith(name))?.node

/** Estimates the size of the encoded tree, and the certificates and signatures that it takes to build it. */
export function measure(node: Node, isDistinct = false): { readonly bytes: number; readonly signed: number } {
  const isVaried = isDistinct || (node.isDistinct && node.count > 1)
  const parts = (node.fields ?? []).map((each) => measure(each, isVaried))
  const content = node.text === undefined ? 0 : node.text.length + (node.padding ?? 0) + (isVaried ? 4 : 0)
  const computed = node.fields === undefined && node.text === undefined && node.number === undefined ? 70 : 0
  const isSigned = node.certificate !== undefined || node.name.endsWith('.signature')
  const signed = parts.reduce((sum, part) => sum + part.signed, isSigned ? 1 : 0)
  const bytes = parts.reduce((sum, part) => sum + part.bytes, 2 + content + computed)
  return { bytes: node.count * bytes, signed: node.isDistinct ? node.count * signed : signed }
}

/** Describes how a tree differs from an ordinary message. */
export function describe(root: Node): string[] {
  return descendants(root).flatMap(({ node }) => {
    const { name, count, isDistinct, padding, certificate } = node
    const traits = [
      count > 1 && `${count} times${isDistinct ? ', distinct' : ''}`,
      count > 1 && node.fields?.length === 0 && 'empty',
      padding && `${padding} more bytes`,
      certificate && certificate.key !== 'original' && `${certificate.isForged ? 'forged ' : ''}${certificate.key}`,
    ].filter(Boolean)
    return traits.length === 0
      ? []
      : `${isFragment(node) ? `JSON ${node.text}` : name.split('.').slice(-2).join('.')}: ${traits.join(', ')}`
  })
}
