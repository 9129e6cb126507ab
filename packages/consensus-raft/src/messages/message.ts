import { ByteReader, ByteWriter, MalformedError } from '@heddle/core/plugin'
import type { Message } from '../core/types.ts'
import { readRaftMessage, sizeOfMessage, writeRaftMessage } from './raft-message.ts'
import { type Excluded, readStateReport, type StateReport, type StateRequest, writeStateReport } from './recovery-message.ts'

/** An envelope that a follower forwards to the leader. */
export interface ForwardedEnvelope {
  readonly bytes: Uint8Array
  readonly isConfig: boolean
  /** Sequence of the configuration against which it was validated. */
  readonly configSequence: number
}

/** Envelopes for the leader, numbered consecutively within a session so that duplicates are ignored. */
export interface Forward {
  readonly kind: 'forward'
  /** The leader's term. A leader of another term drops the message. */
  readonly term: number
  readonly session: number
  /** Sequence number of the first envelope, starting at 1. */
  readonly first: number
  /** Number of rejections that the sender has received in this session. */
  readonly rejectionsSeen: number
  readonly envelopes: readonly ForwardedEnvelope[]
}

/** The leader's rejection of a forwarded envelope. */
export interface Rejection {
  readonly number: number
  readonly code: string
  readonly message: string
}

/** The leader's response to a {@link Forward}. */
export interface ForwardAck {
  readonly kind: 'forward-ack'
  readonly term: number
  readonly session: number
  /** All envelopes up to this sequence number were accepted. */
  readonly upTo: number
  /** Asks the sender to resend everything after `upTo`, because some of it was lost or the queue has room again. */
  readonly resend: boolean
  /** Zero-based position of the first of `rejections` among all rejections of the session. */
  readonly firstRejection: number
  readonly rejections: readonly Rejection[]
}

/** Requests a node's chain height. Sent by nodes that are not consenters or have no leader, and to test a link. */
export interface HeightRequest {
  readonly kind: 'height-request'
}

/** The number of durable blocks that the sender has. */
export interface HeightResponse {
  readonly kind: 'height'
  readonly height: number
}

/** The messages that consenters exchange to order envelopes. */
export type ConsensusMessage = { readonly kind: 'raft'; readonly message: Message } | Forward | ForwardAck

/** Asks a consenter to pass a message on to another. */
export interface Relay {
  readonly kind: 'relay'
  readonly to: number
  readonly message: ConsensusMessage
}

/** A message that the sender passes on for another consenter. */
export interface Relayed {
  readonly kind: 'relayed'
  readonly from: number
  readonly message: ConsensusMessage
}

/** A message between the ordering nodes of a channel. */
export type WireMessage =
  | ConsensusMessage
  | Relay
  | Relayed
  | HeightRequest
  | HeightResponse
  | StateRequest
  | StateReport
  | Excluded

/** Why a message could not be decoded. */
export type DecodeFailure = 'malformed' | 'oversized' | 'unknown-version' | 'foreign-channel'

const VERSION = 2
/** The index is the kind's number on the wire. Never reorder; only append. */
const KINDS: readonly WireMessage['kind'][] = [
  'raft',
  'forward',
  'forward-ack',
  'height-request',
  'height',
  'relay',
  'relayed',
  'state-request',
  'state',
  'excluded',
]
/** Every message carries this many bytes of the genesis hash, which separates networks that use the same names. */
const CLUSTER_ID_BYTES = 16
const MAX_CODE_BYTES = 64
const MAX_TEXT_BYTES = 4096

export function encodeMessage(genesisHash: Uint8Array, message: WireMessage): Uint8Array {
  const writer = new ByteWriter(sizeOf(message) + CLUSTER_ID_BYTES)
  write(writer.u8(VERSION).raw(genesisHash.subarray(0, CLUSTER_ID_BYTES)), message)
  return writer.done()
}

function sizeOf(message: WireMessage): number {
  if (message.kind === 'relay' || message.kind === 'relayed') return sizeOf(message.message) + 16
  return message.kind === 'raft' ? sizeOfMessage(message.message) : message.kind === 'forward' ? sizeOfForward(message) : 256
}

function write(writer: ByteWriter, message: WireMessage): void {
  writer.u8(KINDS.indexOf(message.kind))
  if (message.kind === 'raft') writeRaftMessage(writer, message.message)
  else if (message.kind === 'forward') writeForward(writer, message)
  else if (message.kind === 'forward-ack') writeForwardAck(writer, message)
  else if (message.kind === 'height') writer.varint(message.height)
  else if (message.kind === 'relay') write(writer.varint(message.to), message.message)
  else if (message.kind === 'relayed') write(writer.varint(message.from), message.message)
  else if (message.kind === 'state-request') writer.varint(message.nonce)
  else if (message.kind === 'state') writeStateReport(writer, message)
  else if (message.kind === 'excluded') writer.varint(message.nextId)
}

/** Decodes a message of at most `limit` bytes. Returns the reason instead of throwing if it is invalid. */
export function decodeMessage(genesisHash: Uint8Array, bytes: Uint8Array, limit: number): WireMessage | DecodeFailure {
  if (bytes.length > limit) return 'oversized'
  try {
    const reader = new ByteReader(bytes)
    if (reader.u8() !== VERSION) return 'unknown-version'
    if (Buffer.compare(reader.raw(CLUSTER_ID_BYTES), genesisHash.subarray(0, CLUSTER_ID_BYTES)) !== 0) return 'foreign-channel'
    const message = read(KINDS[reader.u8()], reader)
    reader.end()
    return message
  } catch (error) {
    if (error instanceof MalformedError) return 'malformed'
    throw error
  }
}

function read(kind: WireMessage['kind'] | undefined, reader: ByteReader): WireMessage {
  switch (kind) {
    case 'height-request':
      return { kind }
    case 'height':
      return { kind, height: reader.varint() }
    case 'relay':
      return { kind, to: reader.varint(), message: readConsensusMessage(KINDS[reader.u8()], reader) }
    case 'relayed':
      return { kind, from: reader.varint(), message: readConsensusMessage(KINDS[reader.u8()], reader) }
    case 'state-request':
      return { kind, nonce: reader.varint() }
    case 'state':
      return readStateReport(reader)
    case 'excluded':
      return { kind, nextId: reader.varint() }
    default:
      return readConsensusMessage(kind, reader)
  }
}

function readConsensusMessage(kind: WireMessage['kind'] | undefined, reader: ByteReader): ConsensusMessage {
  if (kind === 'raft') return { kind, message: readRaftMessage(reader) }
  if (kind === 'forward') return readForward(reader)
  if (kind === 'forward-ack') return readForwardAck(reader)
  throw new MalformedError('unknown message kind')
}

function sizeOfForward({ envelopes }: Forward): number {
  let size = 64
  for (const { bytes } of envelopes) size += bytes.length + 16
  return size
}

function writeForward(writer: ByteWriter, { term, session, first, rejectionsSeen, envelopes }: Forward): void {
  writer.varint(term).varint(session).varint(first).varint(rejectionsSeen).varint(envelopes.length)
  for (const { bytes, isConfig, configSequence } of envelopes)
    writer
      .u8(isConfig ? 1 : 0)
      .varint(configSequence)
      .bytes(bytes)
}

function readForward(reader: ByteReader): Forward {
  const [term, session, first, rejectionsSeen] = [reader.varint(), reader.varint(), reader.varint(), reader.varint()]
  const envelopes = Array.from({ length: reader.count() }, () => {
    const flag = reader.u8()
    if (flag > 1) throw new MalformedError('unknown flag')
    return { isConfig: flag === 1, configSequence: reader.varint(), bytes: reader.bytes() }
  })
  return { kind: 'forward', term, session, first, rejectionsSeen, envelopes }
}

function writeForwardAck(writer: ByteWriter, { term, session, upTo, resend, firstRejection, rejections }: ForwardAck): void {
  writer
    .varint(term)
    .varint(session)
    .varint(upTo)
    .u8(resend ? 1 : 0)
    .varint(firstRejection)
    .varint(rejections.length)
  for (const { number, code, message } of rejections) writer.varint(number).text(code).text(truncate(message))
}

function readForwardAck(reader: ByteReader): ForwardAck {
  const [term, session, upTo, flag, firstRejection] = [
    reader.varint(),
    reader.varint(),
    reader.varint(),
    reader.u8(),
    reader.varint(),
  ]
  if (flag > 1) throw new MalformedError('unknown flag')
  const rejections = Array.from({ length: reader.count() }, () => ({
    number: reader.varint(),
    code: reader.text(MAX_CODE_BYTES),
    message: reader.text(MAX_TEXT_BYTES),
  }))
  return { kind: 'forward-ack', term, session, upTo, resend: flag === 1, firstRejection, rejections }
}

const truncate = (text: string): string => (text.length > MAX_TEXT_BYTES / 4 ? text.slice(0, MAX_TEXT_BYTES / 4) : text)
