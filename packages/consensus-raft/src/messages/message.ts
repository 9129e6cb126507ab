import { ByteReader, ByteWriter, MalformedError } from '@heddle/api/utilities'
import { type PipelineMessage, pipelineMessages } from '@heddle/consensus-kit'
import type { Message } from '../core/types.ts'
import { readRaftMessage, sizeOfMessage, writeRaftMessage } from './raft-message.ts'
import { type Excluded, readStateReport, type StateReport, type StateRequest, writeStateReport } from './recovery-message.ts'

/** The messages that consenters exchange to order envelopes. */
export type ConsensusMessage =
  | { readonly kind: 'raft'; readonly message: Message }
  | Extract<PipelineMessage, { kind: 'forward' | 'forward-ack' }>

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
export type WireMessage = ConsensusMessage | Relay | Relayed | PipelineMessage | StateRequest | StateReport | Excluded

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

export function encodeMessage(genesisHash: Uint8Array, message: WireMessage): Uint8Array {
  const writer = new ByteWriter(sizeOf(message) + CLUSTER_ID_BYTES)
  write(writer.u8(VERSION).raw(genesisHash.subarray(0, CLUSTER_ID_BYTES)), message)
  return writer.done()
}

function sizeOf(message: WireMessage): number {
  if (message.kind === 'relay' || message.kind === 'relayed') return sizeOf(message.message) + 16
  return message.kind === 'raft'
    ? sizeOfMessage(message.message)
    : message.kind === 'forward'
      ? pipelineMessages.sizeOf(message)
      : 256
}

function write(writer: ByteWriter, message: WireMessage): void {
  writer.u8(KINDS.indexOf(message.kind))
  if (message.kind === 'raft') writeRaftMessage(writer, message.message)
  else if (message.kind === 'relay') write(writer.varint(message.to), message.message)
  else if (message.kind === 'relayed') write(writer.varint(message.from), message.message)
  else if (message.kind === 'state-request') writer.varint(message.nonce)
  else if (message.kind === 'state') writeStateReport(writer, message)
  else if (message.kind === 'excluded') writer.varint(message.nextId)
  else pipelineMessages.write(writer, message)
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
    case 'height':
      return pipelineMessages.read(kind, reader)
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
  if (kind === 'forward' || kind === 'forward-ack') return pipelineMessages.read(kind, reader) as ConsensusMessage
  throw new MalformedError('unknown message kind')
}
