// The messages between the orderers of a BFT channel. Every message of a protocol is a signed vote, so the host can count, repeat and check
// them, and the simulator can read and forge them, without knowing what a step means.
//
//   version u8  start of the genesis hash  config sequence  type code u8  body

import { asBuffer, ByteReader, ByteWriter, MalformedError } from '@heddle/api/utilities'
import { MAX_IDS_PER_MESSAGE, MAX_LINKS_PER_MESSAGE } from '../limits.ts'
import type { Value, Vote } from '../protocol/ports.ts'
import {
  PROPOSAL,
  readFlag,
  readList,
  readProof,
  readSignature,
  readStatement,
  readValue,
  type Statement,
  writeList,
  writeProof,
  writeStatement,
  writeValue,
} from './fields.ts'
import { type Link, readLink, writeLink } from './links.ts'
import { ID_BYTES } from './values.ts'

/** A vote on the wire. Its signer is the sender. The step `decision` is the host's, and quotes the votes by which the sender decided. */
export interface VoteMessage extends Statement {
  readonly type: 'vote'
  /** The number of the block that is being decided or, in a chained protocol, of the first block of the span. */
  readonly height: number
  readonly signature: Uint8Array
  readonly proof: readonly Vote[]
  /** The ids of a proposal's envelopes. No other vote has any. */
  readonly ids: readonly string[]
  /** The link that the value of a chained protocol's proposal stands for. */
  readonly links?: readonly Link[]
}

/** A block signature. It states that the value is decided, and therefore has no round. */
export interface Seal {
  readonly type: 'seal'
  readonly height: number
  readonly value: Value
  /** The nonce of the IdentifierHeader that the signature covers. */
  readonly nonce: Uint8Array
  readonly signature: Uint8Array
}

/**
 * A message about one height. A consenter requests a proposal from the round's leader, and the batch of a value from any other. In a chained
 * protocol, the answer also has the `links` of the value and of its ancestors.
 */
export type HeightMessage =
  | VoteMessage
  | Seal
  | { readonly type: 'proposal-request'; readonly height: number; readonly round: number }
  | { readonly type: 'batch-request'; readonly height: number; readonly value: Value }
  | {
      readonly type: 'batch'
      readonly height: number
      readonly value: Value
      readonly ids: readonly string[]
      readonly links?: readonly Link[]
    }

/** A part of an envelope that a consenter asks for. */
export interface PieceRequest {
  readonly id: string
  readonly offset: number
  readonly length: number
}

/** The answer to a `PieceRequest`. Without bytes, it says that the sender does not serve the envelope. */
export interface EnvelopePiece {
  readonly id: string
  readonly offset: number
  readonly bytes: Uint8Array
}

/** A message by which consenters share their envelopes. `have` names some that wait at the sender, which its clients have brought if `isOwn`. */
export type EnvelopeMessage =
  | { readonly type: 'have'; readonly ids: readonly string[]; readonly isOwn: boolean }
  | { readonly type: 'piece-request'; readonly requests: readonly PieceRequest[] }
  | { readonly type: 'pieces'; readonly pieces: readonly EnvelopePiece[] }

/**
 * A message between the orderers of a plugin on `orderingFromQuorum`. All but the votes are the host's own. A `heartbeat` has the number of
 * blocks that its sender can serve, and `leave` says that the sender is stopping. Under a chained protocol, a restored consenter says with
 * `abstain` that it votes in no span that begins below `floor`.
 */
export type QuorumMessage =
  | HeightMessage
  | EnvelopeMessage
  | { readonly type: 'heartbeat'; readonly height: number }
  | { readonly type: 'leave' }
  | { readonly type: 'abstain'; readonly floor: number }

/** The chain and the configuration to which a message belongs. */
export interface MessageScope {
  readonly genesisHash: Uint8Array
  readonly sequence: number
}

/** The signature of a vote that the host has not signed yet. */
export const UNSIGNED: Uint8Array = new Uint8Array(0)

const VERSION = 1
/** Consenters of the previous release read these codes during an upgrade, so a code never changes its meaning. */
const CODES = {
  seal: 3,
  heartbeat: 6,
  leave: 16,
  have: 17,
  'piece-request': 18,
  pieces: 19,
  vote: 20,
  'proposal-request': 21,
  'batch-request': 22,
  batch: 23,
  abstain: 24,
} as const satisfies Record<QuorumMessage['type'], number>
const TYPES = new Map(Object.entries(CODES).map(([type, code]) => [code as number, type as QuorumMessage['type']]))
/** This bit of the code says that links follow the body. Only chained protocols set it. */
const HAS_LINKS = 0x80
/** A message starts with this much of the genesis hash. Signatures cover all of it. */
const CHAIN_TAG_BYTES = 8

export function encodeMessage({ genesisHash, sequence }: MessageScope, message: QuorumMessage): Uint8Array {
  const writer = new ByteWriter().u8(VERSION).raw(genesisHash.subarray(0, CHAIN_TAG_BYTES)).varint(sequence)
  const links = 'links' in message ? message.links : undefined
  writeBody(writer.u8(CODES[message.type] | (links === undefined ? 0 : HAS_LINKS)), message)
  return (links === undefined ? writer : writeList(writer, links, (link) => writeLink(writer, link))).done()
}

/**
 * Decodes a message, or returns why it cannot be used. The pieces in the result are views of `bytes`.
 *
 * @param maxEnvelopes the largest number of envelopes in a batch
 * @param maxSignatureBytes bounds signatures and nonces, and so what a stored or quoted vote costs
 */
export function decodeMessage(
  genesisHash: Uint8Array,
  bytes: Uint8Array,
  maxEnvelopes = Number.POSITIVE_INFINITY,
  maxSignatureBytes = Number.POSITIVE_INFINITY,
): { readonly sequence: number; readonly message: QuorumMessage } | 'malformed' | 'wrong-version' | 'wrong-chain' {
  try {
    const reader = new ByteReader(bytes)
    if (reader.u8() !== VERSION) return 'wrong-version'
    if (Buffer.compare(reader.raw(CHAIN_TAG_BYTES), genesisHash.subarray(0, CHAIN_TAG_BYTES)) !== 0) return 'wrong-chain'
    const sequence = reader.varint()
    const code = reader.u8()
    const type = TYPES.get(code & ~HAS_LINKS)
    if (type === undefined || (code & HAS_LINKS && type !== 'vote' && type !== 'batch')) return 'wrong-version'
    const body = readBody(type, reader, maxEnvelopes, maxSignatureBytes)
    const message = code & HAS_LINKS ? { ...body, links: readList(reader, MAX_LINKS_PER_MESSAGE, () => readLink(reader)) } : body
    reader.end()
    return { sequence, message }
  } catch (error) {
    if (error instanceof MalformedError) return 'malformed'
    throw error
  }
}

function writeBody(writer: ByteWriter, body: QuorumMessage): ByteWriter {
  const writeId = (id: string): ByteWriter => writer.raw(Buffer.from(id, 'hex'))
  const writeIds = (ids: readonly string[]): ByteWriter => writer.varint(ids.length).raw(Buffer.from(ids.join(''), 'hex'))
  if ('height' in body) writer.varint(body.height)
  switch (body.type) {
    case 'heartbeat':
    case 'leave':
      return writer
    case 'abstain':
      return writer.varint(body.floor)
    case 'have':
      writer.u8(Number(body.isOwn))
      return writeIds(body.ids)
    case 'piece-request':
      return writeList(writer, body.requests, ({ id, offset, length }) => writeId(id).varint(offset).varint(length))
    case 'pieces':
      return writeList(writer, body.pieces, ({ id, offset, bytes }) => writeId(id).varint(offset).bytes(bytes))
    case 'seal':
      return writeValue(writer, body.value).bytes(body.nonce).bytes(body.signature)
    case 'vote':
      writeProof(writeStatement(writer, body).bytes(body.signature), body.proof)
      return writeIds(body.ids)
    case 'proposal-request':
      return writer.varint(body.round)
    case 'batch-request':
      return writeValue(writer, body.value)
    case 'batch':
      writeValue(writer, body.value)
      return writeIds(body.ids)
  }
}

function readBody(type: QuorumMessage['type'], reader: ByteReader, maxEnvelopes: number, maxSignature: number): QuorumMessage {
  const readId = (): string => asBuffer(reader.raw(ID_BYTES)).toString('hex')
  const list = <T>(read: () => T): T[] => readList(reader, MAX_IDS_PER_MESSAGE, read)
  const signature = (): Uint8Array => readSignature(reader, maxSignature)
  if (type === 'leave') return { type }
  if (type === 'abstain') return { type, floor: reader.varint() }
  if (type === 'have') return { type, isOwn: readFlag(reader), ids: list(readId) }
  if (type === 'piece-request')
    return { type, requests: list(() => ({ id: readId(), offset: reader.varint(), length: reader.varint() })) }
  if (type === 'pieces') return { type, pieces: list(() => ({ id: readId(), offset: reader.varint(), bytes: reader.bytes() })) }
  const height = reader.varint()
  if (type === 'heartbeat') return { type, height }
  if (type === 'proposal-request') return { type, height, round: reader.varint() }
  if (type === 'batch-request') return { type, height, value: readValue(reader) }
  if (type === 'batch') return { type, height, value: readValue(reader), ids: readList(reader, maxEnvelopes, readId) }
  if (type === 'seal') return { type, height, value: readValue(reader), nonce: signature(), signature: signature() }
  const vote = { ...readStatement(reader), signature: signature(), proof: readProof(reader, maxSignature) }
  const ids = readList(reader, vote.step === PROPOSAL ? maxEnvelopes : 0, readId)
  if (vote.step === PROPOSAL && vote.value === undefined) throw new MalformedError('a proposal has a value')
  return { type, height, ...vote, ids }
}
