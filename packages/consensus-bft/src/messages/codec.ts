// The encoding of messages between orderers, of vote log records, and of the statements that votes sign. Numbers are
// varints, and every input has at most one valid encoding.

import { asBuffer, ByteReader, ByteWriter, MalformedError } from '@heddle/api/utilities'
import type { Batch, Certificate, Lock, Message, Proposal, Signed, Value, VoteRecord } from '../core/types.ts'

/** A heartbeat. `height` is the number of blocks that the sender can serve. */
interface Heartbeat {
  readonly type: 'heartbeat'
  readonly height: number
}

/** Envelopes that have been waiting at the sender. */
interface Forward {
  readonly type: 'forward'
  readonly envelopes: Batch
}

export type WireMessage = Message | Heartbeat | Forward

/** The chain and the configuration to which a message belongs. */
export interface Scope {
  readonly genesisHash: Uint8Array
  readonly sequence: number
}

const VERSION = 1
const TYPES = [
  'proposal',
  'prepare',
  'commit',
  'seal',
  'complaint',
  'round-change',
  'heartbeat',
  'forward',
  'round',
  'lock',
] as const
/** A message starts with this much of the genesis hash. Signatures cover all of it. */
const CHAIN_TAG_BYTES = 8
const DIGEST_BYTES = 32
/** Bounds signatures and nonces, and so what a stored vote costs. */
const MAX_SIGNATURE_BYTES = 1024
/** Bounds the signatures in a certificate or a justification. */
export const MAX_CONSENTERS = 256

export function encodeMessage({ genesisHash, sequence }: Scope, message: WireMessage): Uint8Array {
  const writer = writerFor(message).u8(VERSION).raw(genesisHash.subarray(0, CHAIN_TAG_BYTES)).varint(sequence)
  return writeBody(writer, message).done()
}

/**
 * Decodes a message, or returns why it cannot be used. Byte strings in the result are views of `bytes`.
 *
 * @param maxEnvelopes the largest number of envelopes in a batch
 */
export function decodeMessage(
  genesisHash: Uint8Array,
  bytes: Uint8Array,
  maxEnvelopes = Number.POSITIVE_INFINITY,
): { readonly sequence: number; readonly message: WireMessage } | 'malformed' | 'wrong-version' | 'wrong-chain' {
  try {
    const reader = new ByteReader(bytes)
    if (reader.u8() !== VERSION) return 'wrong-version'
    if (Buffer.compare(reader.raw(CHAIN_TAG_BYTES), genesisHash.subarray(0, CHAIN_TAG_BYTES)) !== 0) return 'wrong-chain'
    const sequence = reader.varint()
    const message = readBody(reader, maxEnvelopes)
    reader.end()
    return message.type === 'round' || message.type === 'lock' ? 'malformed' : { sequence, message }
  } catch (error) {
    if (error instanceof MalformedError) return 'malformed'
    throw error
  }
}

export function encodeRecord(record: VoteRecord): Uint8Array {
  return writeBody(writerFor(record), record).done()
}

/** Decodes the output of `encodeRecord`, which a checksum has protected. */
export function decodeRecord(bytes: Uint8Array): VoteRecord {
  return readBody(new ByteReader(bytes), Number.POSITIVE_INFINITY) as VoteRecord
}

/** Returns the bytes that a prepare vote signs. A proposal signs the same bytes. */
export function prepareStatement(height: number, { round, value }: Lock): Uint8Array {
  return writeValue(statement('prepare', height, round), value).done()
}

/** Returns the bytes that a round change signs. */
export function roundChangeStatement(height: number, round: number, lock: Lock | undefined): Uint8Array {
  return writeOptional(statement('round-change', height, round), lock, writeLock).done()
}

/** The host adds the genesis hash, the config sequence and the signer. */
function statement(type: Message['type'], height: number, round: number): ByteWriter {
  return new ByteWriter().text(`heddle-bft/${VERSION}/${type}`).varint(height).varint(round)
}

/** Returns a writer that is large enough for the batch, so that the envelopes are copied once. */
function writerFor(body: WireMessage | VoteRecord): ByteWriter {
  const batch = body.type === 'proposal' ? body.batch : body.type === 'forward' ? body.envelopes : []
  return new ByteWriter(batch.reduce((sum, envelope) => sum + envelope.length + 4, batch.length > 0 ? 2048 : 256))
}

function writeBody(writer: ByteWriter, body: WireMessage | VoteRecord): ByteWriter {
  writer.u8(TYPES.indexOf(body.type))
  if (body.type === 'forward') return writeBatch(writer, body.envelopes)
  writer.varint(body.height)
  switch (body.type) {
    case 'heartbeat':
      return writer
    case 'complaint':
    case 'round':
      return writer.varint(body.round)
    case 'commit':
      return writeLock(writer, body)
    case 'prepare':
      return writeLock(writer, body).bytes(body.signature)
    case 'seal':
      return writeValue(writer, body.value).bytes(body.nonce).bytes(body.signature)
    case 'lock':
      return writeCertificate(writer, body.certificate)
    case 'round-change':
      writer.varint(body.round).bytes(body.signature)
      return writeOptional(writer, body.prepared, (_, { certificate, batch }) =>
        writeBatch(writeCertificate(writer, certificate), batch),
      )
    case 'proposal':
      writeLock(writer, body).bytes(body.signature).varint(body.reports.length)
      for (const report of body.reports) writeOptional(writeSigned(writer, report), report.lock, writeLock)
      return writeBatch(writeOptional(writer, body.certificate, writeCertificate), body.batch)
  }
}

function readBody(reader: ByteReader, maxEnvelopes: number): WireMessage | VoteRecord {
  const type = TYPES[reader.u8()]
  if (type === undefined) throw new MalformedError('unknown type')
  const readBatch = (): Batch => readList(reader, maxEnvelopes, () => reader.bytes())
  if (type === 'forward') return { type, envelopes: readBatch() }
  const height = reader.varint()
  switch (type) {
    case 'heartbeat':
      return { type, height }
    case 'complaint':
    case 'round':
      return { type, height, round: reader.varint() }
    case 'commit':
      return { type, height, ...readLock(reader) }
    case 'prepare':
      return { type, height, ...readLock(reader), signature: readSignature(reader) }
    case 'seal':
      return { type, height, value: readValue(reader), nonce: readSignature(reader), signature: readSignature(reader) }
    case 'lock':
      return { type, height, certificate: readCertificate(reader) }
    case 'round-change': {
      const [round, signature] = [reader.varint(), readSignature(reader)]
      const prepared = readFlag(reader) ? { certificate: readCertificate(reader), batch: readBatch() } : undefined
      return { type, height, round, signature, prepared }
    }
    case 'proposal':
      return { ...readProposalHead(reader, height), batch: readBatch() }
  }
}

function readProposalHead(reader: ByteReader, height: number): Omit<Proposal, 'batch'> {
  return {
    type: 'proposal',
    height,
    ...readLock(reader),
    signature: readSignature(reader),
    reports: readList(reader, MAX_CONSENTERS, () => ({
      ...readSigned(reader),
      lock: readFlag(reader) ? readLock(reader) : undefined,
    })),
    certificate: readFlag(reader) ? readCertificate(reader) : undefined,
  }
}

function writeValue(writer: ByteWriter, { digest, proposer, isConfig }: Value): ByteWriter {
  return writer.raw(Buffer.from(digest, 'hex')).varint(proposer).u8(Number(isConfig))
}

function readValue(reader: ByteReader): Value {
  return { digest: asBuffer(reader.raw(DIGEST_BYTES)).toString('hex'), proposer: reader.varint(), isConfig: readFlag(reader) }
}

function writeLock(writer: ByteWriter, { round, value }: Lock): ByteWriter {
  return writeValue(writer.varint(round), value)
}

function readLock(reader: ByteReader): Lock {
  return { round: reader.varint(), value: readValue(reader) }
}

function writeSigned(writer: ByteWriter, { signer, signature }: Signed): ByteWriter {
  return writer.varint(signer).bytes(signature)
}

function readSigned(reader: ByteReader): Signed {
  return { signer: reader.varint(), signature: readSignature(reader) }
}

/** Returns a copy, because a stored signature must not keep a large message in memory. */
function readSignature(reader: ByteReader): Uint8Array {
  const signature = reader.bytes()
  if (signature.length > MAX_SIGNATURE_BYTES) throw new MalformedError('signature is too long')
  return new Uint8Array(signature)
}

function writeCertificate(writer: ByteWriter, certificate: Certificate): ByteWriter {
  writeLock(writer, certificate).varint(certificate.prepares.length)
  for (const prepare of certificate.prepares) writeSigned(writer, prepare)
  return writer
}

function readCertificate(reader: ByteReader): Certificate {
  return { ...readLock(reader), prepares: readList(reader, MAX_CONSENTERS, () => readSigned(reader)) }
}

function writeBatch(writer: ByteWriter, batch: Batch): ByteWriter {
  writer.varint(batch.length)
  for (const envelope of batch) writer.bytes(envelope)
  return writer
}

function writeOptional<T>(
  writer: ByteWriter,
  value: T | undefined,
  write: (writer: ByteWriter, value: T) => ByteWriter,
): ByteWriter {
  return value === undefined ? writer.u8(0) : write(writer.u8(1), value)
}

function readFlag(reader: ByteReader): boolean {
  const flag = reader.u8()
  if (flag > 1) throw new MalformedError('flag is neither 0 nor 1')
  return flag === 1
}

function readList<T>(reader: ByteReader, limit: number, read: () => T): T[] {
  const length = reader.count()
  if (length > limit) throw new MalformedError('list is too long')
  return Array.from({ length }, read)
}
