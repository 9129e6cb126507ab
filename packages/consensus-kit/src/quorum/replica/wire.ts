// The frame of all messages between orderers, and the messages that belong to the host. Numbers are varints, and every input has at most
// one valid encoding.
//
//   version u8  start of the genesis hash  config sequence  type code u8  body

import { asBuffer, ByteReader, ByteWriter, MalformedError } from '@heddle/api/utilities'
import { isSeal } from '../agreement/height.ts'
import type { AtHeight, BlockValue, Envelopes, Seal, ValueWithBatch } from '../agreement/types.ts'

/** A signature of `signer` over `statement`. */
export interface SignedStatement {
  readonly signer: number
  readonly statement: Uint8Array
  readonly signature: Uint8Array
}

/** How a protocol's messages and records are encoded, and what in them the host must sign and verify. */
export interface MessageFormat<Message, VoteRecord> {
  /** Writes a type code of one byte, followed by the body. The codes 3, 6 and 7 are the host's. */
  write(writer: ByteWriter, body: Message | VoteRecord): void
  /** @throws MalformedError, also for a batch of more than `maxEnvelopes` */
  readMessage(code: number, reader: ByteReader, maxEnvelopes: number): Message
  readRecord(code: number, reader: ByteReader): VoteRecord
  /**
   * Returns the bytes that the sender signs, or undefined if the message has no signature. They must state the type, height and round. The
   * host binds them to the channel and its configuration, and keeps the result in the message's `signature`.
   */
  statementOf(message: Message): Uint8Array | undefined
  /** Returns the signatures of other messages that a message quotes. */
  quotedIn(message: Message): readonly SignedStatement[]
  /** Returns the batch that a message or record carries, with the value that it claims to match. */
  payloadOf(body: Message | VoteRecord): ValueWithBatch | undefined
}

/** `height` is the number of blocks that the sender can serve. */
export interface Heartbeat {
  readonly type: 'heartbeat'
  readonly height: number
}

/** Envelopes that have been waiting at the sender. */
export interface ForwardedEnvelopes {
  readonly type: 'forward'
  readonly envelopes: Envelopes
}

export type WireMessage<Message> = Message | Seal | Heartbeat | ForwardedEnvelopes

/** The chain and the configuration to which a message belongs. */
export interface Scope {
  readonly genesisHash: Uint8Array
  readonly sequence: number
}

const VERSION = 1
const [SEAL, HEARTBEAT, FORWARD] = [3, 6, 7]
/** A message starts with this much of the genesis hash. Signatures cover all of it. */
const CHAIN_TAG_BYTES = 8
const DIGEST_BYTES = 32

export const isForward = (message: { readonly type: string }): message is ForwardedEnvelopes => message.type === 'forward'
export const isHeartbeat = (message: { readonly type: string }): message is Heartbeat => message.type === 'heartbeat'

/** Reads a message from another node. It takes the limit for signatures through a protocol's `MessageFormat` to `readSignature`. */
class MessageReader extends ByteReader {
  readonly maxSignatureBytes: number

  constructor(bytes: Uint8Array, maxSignatureBytes: number) {
    super(bytes)
    this.maxSignatureBytes = maxSignatureBytes
  }
}

/** Encodes and decodes the messages and records of one protocol. */
export class Codec<Message extends AtHeight, VoteRecord extends AtHeight> {
  readonly format: MessageFormat<Message, VoteRecord>

  constructor(format: MessageFormat<Message, VoteRecord>) {
    this.format = format
  }

  /** Returns the envelopes that a message carries. */
  envelopesOf(message: WireMessage<Message>): Envelopes {
    if (isForward(message)) return message.envelopes
    return isHeartbeat(message) || isSeal(message) ? [] : (this.format.payloadOf(message)?.batch ?? [])
  }

  encodeMessage({ genesisHash, sequence }: Scope, message: WireMessage<Message>): Uint8Array {
    const writer = writerFor(this.envelopesOf(message))
    writer.u8(VERSION).raw(genesisHash.subarray(0, CHAIN_TAG_BYTES)).varint(sequence)
    if (isForward(message)) writeBatch(writer.u8(FORWARD), message.envelopes)
    else if (isHeartbeat(message)) writer.u8(HEARTBEAT).varint(message.height)
    else if (isSeal(message))
      writeValue(writer.u8(SEAL).varint(message.height), message.value).bytes(message.nonce).bytes(message.signature)
    else this.format.write(writer, message)
    return writer.done()
  }

  /**
   * Decodes a message, or returns why it cannot be used. The envelopes in the result are views of `bytes`.
   *
   * @param maxEnvelopes the largest number of envelopes in a batch
   * @param maxSignatureBytes bounds signatures and nonces, and so what a stored or quoted vote costs
   */
  decodeMessage(
    genesisHash: Uint8Array,
    bytes: Uint8Array,
    maxEnvelopes = Number.POSITIVE_INFINITY,
    maxSignatureBytes = Number.POSITIVE_INFINITY,
  ): { readonly sequence: number; readonly message: WireMessage<Message> } | 'malformed' | 'wrong-version' | 'wrong-chain' {
    try {
      const reader = new MessageReader(bytes, maxSignatureBytes)
      if (reader.u8() !== VERSION) return 'wrong-version'
      if (Buffer.compare(reader.raw(CHAIN_TAG_BYTES), genesisHash.subarray(0, CHAIN_TAG_BYTES)) !== 0) return 'wrong-chain'
      const sequence = reader.varint()
      const message = this.readBody(reader, maxEnvelopes)
      reader.end()
      return { sequence, message }
    } catch (error) {
      if (error instanceof MalformedError) return 'malformed'
      throw error
    }
  }

  encodeRecord(record: VoteRecord): Uint8Array {
    const writer = writerFor(this.format.payloadOf(record)?.batch ?? [])
    this.format.write(writer, record)
    return writer.done()
  }

  /** Decodes the output of `encodeRecord`, which a checksum has protected. */
  decodeRecord(bytes: Uint8Array): VoteRecord {
    const reader = new ByteReader(bytes)
    return this.format.readRecord(reader.u8(), reader)
  }

  private readBody(reader: ByteReader, maxEnvelopes: number): WireMessage<Message> {
    const code = reader.u8()
    if (code === FORWARD) return { type: 'forward', envelopes: readBatch(reader, maxEnvelopes) }
    if (code === HEARTBEAT) return { type: 'heartbeat', height: reader.varint() }
    if (code !== SEAL) return this.format.readMessage(code, reader, maxEnvelopes)
    const [height, value] = [reader.varint(), readValue(reader)]
    return { type: 'seal', height, value, nonce: readSignature(reader), signature: readSignature(reader) }
  }
}

/** Returns a writer that is large enough for the batch, so that the envelopes are copied once. */
function writerFor(batch: Envelopes): ByteWriter {
  return new ByteWriter(batch.reduce((sum, envelope) => sum + envelope.length + 4, batch.length > 0 ? 2048 : 256))
}

export function writeValue(writer: ByteWriter, { digest, proposer, isConfig }: BlockValue): ByteWriter {
  return writer.raw(Buffer.from(digest, 'hex')).varint(proposer).u8(Number(isConfig))
}

export function readValue(reader: ByteReader): BlockValue {
  return { digest: asBuffer(reader.raw(DIGEST_BYTES)).toString('hex'), proposer: reader.varint(), isConfig: readFlag(reader) }
}

/** Returns a copy, because a stored signature must not keep a large message in memory. */
export function readSignature(reader: ByteReader): Uint8Array {
  const signature = reader.bytes()
  if (reader instanceof MessageReader && signature.length > reader.maxSignatureBytes)
    throw new MalformedError('signature is too long')
  return new Uint8Array(signature)
}

export function writeBatch(writer: ByteWriter, batch: Envelopes): ByteWriter {
  writer.varint(batch.length)
  for (const envelope of batch) writer.bytes(envelope)
  return writer
}

export function readBatch(reader: ByteReader, maxEnvelopes: number): Envelopes {
  return readList(reader, maxEnvelopes, () => reader.bytes())
}

export function writeOptional<T>(
  writer: ByteWriter,
  value: T | undefined,
  write: (writer: ByteWriter, value: T) => ByteWriter,
): ByteWriter {
  return value === undefined ? writer.u8(0) : write(writer.u8(1), value)
}

export function readOptional<T>(reader: ByteReader, read: (reader: ByteReader) => T): T | undefined {
  return readFlag(reader) ? read(reader) : undefined
}

export function readList<T>(reader: ByteReader, limit: number, read: () => T): T[] {
  const length = reader.count()
  if (length > limit) throw new MalformedError('list is too long')
  return Array.from({ length }, read)
}

function readFlag(reader: ByteReader): boolean {
  const flag = reader.u8()
  if (flag > 1) throw new MalformedError('flag is neither 0 nor 1')
  return flag === 1
}

/** Writers and readers for the fields that every `MessageFormat` needs. Each reader throws MalformedError. */
export const wireFields = {
  writeValue,
  readValue,
  readSignature,
  writeBatch,
  readBatch,
  writeOptional,
  readOptional,
  readList,
}
