// The encoding of QBFT's messages, of its vote log records, and of the statements that its votes sign. Numbers are varints, and every
// input has at most one valid encoding.

import { type ByteReader, ByteWriter, MalformedError } from '@heddle/api/utilities'
import { MAX_CONSENTERS, type MessageFormat, type SignedStatement, wireFields } from '@heddle/consensus-kit/quorum'
import type { Certificate, Lock, Message, Proposal, Signed, VoteRecord } from './types.ts'

const { readBatch, readList, readOptional, readSignature, readValue, writeBatch, writeOptional, writeValue } = wireFields

const VERSION = 1
/** The position of a type is its code. The gaps are the host's seal, heartbeat and forwarded envelopes. */
const TYPES = [
  'proposal',
  'prepare',
  'commit',
  undefined,
  'complaint',
  'round-change',
  undefined,
  undefined,
  'round',
  'lock',
] as const

export const format: MessageFormat<Message, VoteRecord> = {
  write: writeBody,
  readMessage(code, reader, maxEnvelopes) {
    const body = readBody(code, reader, maxEnvelopes)
    if (body.type === 'round' || body.type === 'lock') throw new MalformedError('a record is not a message')
    return body
  },
  readRecord: (code, reader) => readBody(code, reader, Number.POSITIVE_INFINITY) as VoteRecord,
  statementOf(message) {
    if (message.type === 'proposal' || message.type === 'prepare') return prepareStatement(message.height, message)
    if (message.type !== 'round-change') return undefined
    return roundChangeStatement(message.height, message.round, message.prepared?.certificate)
  },
  quotedIn(message) {
    const { height, round } = message
    if (message.type === 'round-change') return preparesOf(height, message.prepared?.certificate)
    if (message.type !== 'proposal') return []
    const reports = message.reports.map((report) => ({ ...report, statement: roundChangeStatement(height, round, report.lock) }))
    return [...reports, ...preparesOf(height, message.certificate)]
  },
  payloadOf(body) {
    if (body.type === 'proposal') return body
    const prepared = body.type === 'round-change' ? body.prepared : undefined
    return prepared && { value: prepared.certificate.value, batch: prepared.batch }
  },
}

function preparesOf(height: number, certificate: Certificate | undefined): SignedStatement[] {
  return certificate?.prepares.map((prepare) => ({ ...prepare, statement: prepareStatement(height, certificate) })) ?? []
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

function writeBody(writer: ByteWriter, body: Message | VoteRecord): ByteWriter {
  writer.u8(TYPES.indexOf(body.type)).varint(body.height)
  switch (body.type) {
    case 'complaint':
    case 'round':
      return writer.varint(body.round)
    case 'commit':
      return writeLock(writer, body)
    case 'prepare':
      return writeLock(writer, body).bytes(body.signature)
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

function readBody(code: number, reader: ByteReader, maxEnvelopes: number): Message | VoteRecord {
  const type = TYPES[code]
  if (type === undefined) throw new MalformedError('unknown type')
  const height = reader.varint()
  switch (type) {
    case 'complaint':
    case 'round':
      return { type, height, round: reader.varint() }
    case 'commit':
      return { type, height, ...readLock(reader) }
    case 'prepare':
      return { type, height, ...readLock(reader), signature: readSignature(reader) }
    case 'lock':
      return { type, height, certificate: readCertificate(reader) }
    case 'round-change': {
      const [round, signature] = [reader.varint(), readSignature(reader)]
      const prepared = readOptional(reader, () => ({
        certificate: readCertificate(reader),
        batch: readBatch(reader, maxEnvelopes),
      }))
      return { type, height, round, signature, prepared }
    }
    case 'proposal':
      return { ...readProposalHead(reader, height), batch: readBatch(reader, maxEnvelopes) }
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
      lock: readOptional(reader, readLock),
    })),
    certificate: readOptional(reader, readCertificate),
  }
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

function writeCertificate(writer: ByteWriter, certificate: Certificate): ByteWriter {
  writeLock(writer, certificate).varint(certificate.prepares.length)
  for (const prepare of certificate.prepares) writeSigned(writer, prepare)
  return writer
}

function readCertificate(reader: ByteReader): Certificate {
  return { ...readLock(reader), prepares: readList(reader, MAX_CONSENTERS, () => readSigned(reader)) }
}
