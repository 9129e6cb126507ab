// The fields that messages and records share. Numbers are varints, every input has at most one valid encoding, and each reader throws
// MalformedError.

import { asBuffer, type ByteReader, ByteWriter, MalformedError } from '@heddle/api/utilities'
import { MAX_CONSENTERS, MAX_STEP_BYTES, QUOTES_PER_CONSENTER } from '../limits.ts'
import type { Value, Vote } from '../protocol/ports.ts'
import { fromValue, toValue } from './values.ts'

/** The step of a leader's proposal, which names the batch. */
export const PROPOSAL = 'proposal'
/** The step with which the host passes on the certificate that the protocol has decided by. The protocol sees only the quoted votes. */
export const DECISION = 'decision'

export const STEP_NAME = new RegExp(`^[\\w-]{1,${MAX_STEP_BYTES}}$`)
const DIGEST_BYTES = 32

/** What a signature covers, besides the height. */
export type Statement = Pick<Vote, 'step' | 'round' | 'value' | 'lockRound'>

/** Returns the key of a step of a round, in which each consenter has one vote. */
export function slotOf(step: string, round: number): string {
  return `${round} ${step}`
}

/** Returns the bytes that a vote signs. The host adds the genesis hash, the config sequence and the signer. */
export function voteStatement(height: number, vote: Statement): Uint8Array {
  return writeStatement(new ByteWriter().text('heddle-quorum/1').varint(height), vote).done()
}

export const writeNumber = (writer: ByteWriter, number: number): ByteWriter => writer.varint(number)
export const readNumber = (reader: ByteReader): number => reader.varint()

export function writeValue(writer: ByteWriter, value: Value): ByteWriter {
  const { digest, proposer, isConfig } = fromValue(value)
  return writer.raw(Buffer.from(digest, 'hex')).varint(proposer).u8(Number(isConfig))
}

export function readValue(reader: ByteReader): Value {
  const digest = asBuffer(reader.raw(DIGEST_BYTES)).toString('hex')
  return toValue({ digest, proposer: reader.varint(), isConfig: readFlag(reader) })
}

export function writeStatement(writer: ByteWriter, { step, round, value, lockRound }: Statement): ByteWriter {
  return writeOptional(writeOptional(writer.text(step).varint(round), value, writeValue), lockRound, writeNumber)
}

export function readStatement(reader: ByteReader): Statement {
  const [step, round] = [reader.text(MAX_STEP_BYTES), reader.varint()]
  if (!STEP_NAME.test(step)) throw new MalformedError('not the name of a step')
  return { step, round, value: readOptional(reader, readValue), lockRound: readOptional(reader, readNumber) }
}

export function writeProof(writer: ByteWriter, proof: readonly Vote[]): ByteWriter {
  return writeList(writer, proof, (vote) => writeStatement(writer.varint(vote.signer), vote).bytes(vote.signature))
}

export function readProof(reader: ByteReader, maxSignatureBytes: number): Vote[] {
  return readList(reader, QUOTES_PER_CONSENTER * MAX_CONSENTERS, () => ({
    signer: reader.varint(),
    ...readStatement(reader),
    signature: readSignature(reader, maxSignatureBytes),
  }))
}

/** Returns a copy, because a stored signature must not keep a large message in memory. */
export function readSignature(reader: ByteReader, maxBytes: number): Uint8Array {
  const signature = reader.bytes()
  if (signature.length > maxBytes) throw new MalformedError('signature is too long')
  return new Uint8Array(signature)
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

export function writeList<T>(writer: ByteWriter, items: readonly T[], write: (item: T) => unknown): ByteWriter {
  writer.varint(items.length)
  for (const item of items) write(item)
  return writer
}

export function readList<T>(reader: ByteReader, limit: number, read: () => T): T[] {
  const length = reader.count()
  if (length > limit) throw new MalformedError('list is too long')
  const items: T[] = []
  while (items.length < length) items.push(read())
  return items
}

export function readFlag(reader: ByteReader): boolean {
  const flag = reader.u8()
  if (flag > 1) throw new MalformedError('flag is neither 0 nor 1')
  return flag === 1
}
