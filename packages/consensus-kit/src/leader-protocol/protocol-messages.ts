import { ByteReader, ByteWriter } from '@heddle/api/utilities'
import { type PipelineMessage, pipelineMessages } from '../leader/pipeline-messages.ts'
import { readPlainData, writePlainData } from '../plain-data.ts'
import { MAX_NAME_BYTES } from './member-list.ts'
import { type BatchPosition, readPosition, writePosition } from './position.ts'

/** A member's response to a node that has no state. See `BootstrapProbe`. */
export interface ProbeResponse {
  readonly kind: 'probe-response'
  /** The ids of the requester's state file and of the sender's. */
  readonly requester: number
  readonly id: number
  readonly isBootstrapped: boolean
  /** Whether the sender recorded that id of the requester when it completed its own probe. */
  readonly knowsRequester: boolean
  /** The number of the sender's last block, or of the last one when it completed its probe. */
  readonly block: number
  readonly excluded: readonly string[]
}

/** A message between the orderers of a protocol that uses the host's formats. */
export type ProtocolMessage =
  /** See `Abridger`. */
  | { readonly kind: 'protocol' | 'abridged'; readonly data: unknown }
  | { readonly kind: 'position-request' }
  | { readonly kind: 'position'; readonly position: BatchPosition }
  | { readonly kind: 'probe-request'; readonly id: number }
  | ProbeResponse
  /** The answer to a member that a recovery has excluded. */
  | { readonly kind: 'excluded' }
  | PipelineMessage

const VERSION = 1
/** The index is the kind's number on the wire. Never reorder; only append. */
const KINDS = [
  'protocol',
  'forward',
  'forward-ack',
  'height-request',
  'height',
  'position-request',
  'position',
  'probe-request',
  'probe-response',
  'excluded',
  'abridged',
] as const
/** Every message carries this many bytes of the genesis hash, which separates networks that use the same names. */
const CHAIN_ID_BYTES = 16

/** @throws TypeError if the protocol's message is not plain data */
export function encodeMessage(genesisHash: Uint8Array, message: ProtocolMessage): Uint8Array {
  const writer = new ByteWriter(message.kind === 'forward' ? pipelineMessages.sizeOf(message) : undefined)
  writer.u8(VERSION).raw(genesisHash.subarray(0, CHAIN_ID_BYTES)).u8(KINDS.indexOf(message.kind))
  if ('data' in message) writePlainData(writer, message.data)
  else if (message.kind === 'position') writePosition(writer, message.position)
  else if (message.kind === 'probe-request') writer.varint(message.id)
  else if (message.kind === 'probe-response') writeProbeResponse(writer, message)
  else if (message.kind !== 'position-request' && message.kind !== 'excluded') pipelineMessages.write(writer, message)
  return writer.done()
}

/** Returns undefined if the bytes are not a message of this chain. */
export function decodeMessage(genesisHash: Uint8Array, bytes: Uint8Array): ProtocolMessage | undefined {
  return ByteReader.parse(bytes, (reader) => {
    if (reader.u8() !== VERSION) return undefined
    if (Buffer.compare(reader.raw(CHAIN_ID_BYTES), genesisHash.subarray(0, CHAIN_ID_BYTES)) !== 0) return undefined
    return read(KINDS[reader.u8()], reader)
  })
}

function read(kind: ProtocolMessage['kind'] | undefined, reader: ByteReader): ProtocolMessage | undefined {
  if (kind === undefined) return undefined
  if (kind === 'protocol' || kind === 'abridged') return { kind, data: readPlainData(reader) }
  if (kind === 'position') return { kind, position: readPosition(reader) }
  if (kind === 'probe-request') return { kind, id: reader.varint() }
  if (kind === 'probe-response') return readProbeResponse(reader)
  return kind === 'position-request' || kind === 'excluded' ? { kind } : pipelineMessages.read(kind, reader)
}

function writeProbeResponse(
  writer: ByteWriter,
  { requester, id, isBootstrapped, knowsRequester, block, excluded }: ProbeResponse,
): void {
  writer.varint(requester).varint(id).u8(Number(isBootstrapped)).u8(Number(knowsRequester)).varint(block).varint(excluded.length)
  for (const name of excluded) writer.text(name)
}

function readProbeResponse(reader: ByteReader): ProbeResponse {
  const [requester, id, isBootstrapped, knowsRequester, block] = [
    reader.varint(),
    reader.varint(),
    reader.u8() === 1,
    reader.u8() === 1,
    reader.varint(),
  ]
  const excluded = Array.from({ length: reader.count() }, () => reader.text(MAX_NAME_BYTES))
  return { kind: 'probe-response', requester, id, isBootstrapped, knowsRequester, block, excluded }
}
