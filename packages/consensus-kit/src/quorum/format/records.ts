// The records of the vote log. Their encoding is that of release 0.4, and only chained protocols add links.

import { ByteReader, ByteWriter } from '@heddle/api/utilities'
import { writePlainData } from '../../plain-data.ts'
import { BftError } from '../errors.ts'
import type { Value, Vote } from '../protocol/ports.ts'
import {
  readList,
  readNumber,
  readOptional,
  readProof,
  readStatement,
  readValue,
  type Statement,
  writeList,
  writeNumber,
  writeOptional,
  writeProof,
  writeStatement,
  writeValue,
} from './fields.ts'
import { type Link, readLink, writeLink } from './links.ts'
import { type NamedBatch, namedBatch } from './values.ts'

/** A vote of this consenter, without its signature. */
export interface OwnVote extends Statement {
  readonly type: 'own-vote'
  readonly height: number
  readonly proof: readonly Vote[]
  readonly to: number | undefined
}

/** What a consenter must remember after a crash. `height` is the first one of a span. The links and batches of a value precede the first vote for it. */
export type VoteRecord =
  | OwnVote
  | { readonly type: 'batch'; readonly height: number; readonly value: Value; readonly batch: NamedBatch }
  | { readonly type: 'link'; readonly height: number; readonly link: Link }
  | { readonly type: 'round'; readonly height: number; readonly round: number }
  | { readonly type: 'state'; readonly height: number; readonly state: Uint8Array }

/** What a record of release 0.4 says, which a plugin with a `driver` wrote in a format of its own. */
export interface FormerRecord<Step extends string = string, State = unknown> {
  readonly height: number
  /** The round that the consenter was in. */
  readonly round: number
  /** A vote that it cast in that round. The host casts it again. The first vote for a value has the serialized envelopes. */
  readonly vote?: { readonly step: Step; readonly value: Value; readonly envelopes?: readonly Uint8Array[] }
  /** Replaces the saved state. */
  readonly state?: State
}

const CODES = { batch: 66, 'own-vote': 67, round: 68, state: 69, link: 70 } as const
/** Lower codes were those of plugins with a `driver`. */
const FIRST_RECORD_CODE = 64

export function encodeRecord(record: VoteRecord): Uint8Array {
  const envelopes = record.type === 'batch' ? record.batch.envelopes : []
  // With enough room, the envelopes are copied once.
  const writer = new ByteWriter(envelopes.reduce((sum, { bytes }) => sum + bytes.length + 4, 256))
  writer.u8(CODES[record.type]).varint(record.height)
  if (record.type === 'round') writer.varint(record.round)
  else if (record.type === 'state') writer.bytes(record.state)
  else if (record.type === 'link') writeLink(writer, record.link)
  else if (record.type === 'batch') writeList(writeValue(writer, record.value), envelopes, ({ bytes }) => writer.bytes(bytes))
  else writeOptional(writeProof(writeStatement(writer, record), record.proof), record.to, writeNumber)
  return writer.done()
}

/**
 * Decodes the bytes of one frame of the log, which a checksum has protected.
 *
 * @throws BftError BFT_VOTE_LOG_FORMAT
 */
export function decodeRecords(bytes: Uint8Array, readFormer?: (record: Uint8Array) => FormerRecord): VoteRecord[] {
  const reader = new ByteReader(bytes)
  const code = reader.u8()
  if (code < FIRST_RECORD_CODE && readFormer !== undefined) return upgrade(readFormer(bytes))
  if (!Object.values<number>(CODES).includes(code))
    throw new BftError('BFT_VOTE_LOG_FORMAT', `the vote log has a record of the unknown type ${code}`, { code })
  const height = reader.varint()
  if (code === CODES.round) return [{ type: 'round', height, round: reader.varint() }]
  if (code === CODES.state) return [{ type: 'state', height, state: reader.bytes() }]
  if (code === CODES.link) return [{ type: 'link', height, link: readLink(reader) }]
  if (code === CODES.batch) {
    const [value, envelopes] = [readValue(reader), readList(reader, Number.POSITIVE_INFINITY, () => reader.bytes())]
    return [{ type: 'batch', height, value, batch: namedBatch(value, envelopes) }]
  }
  const vote = { ...readStatement(reader), proof: readProof(reader, Number.POSITIVE_INFINITY) }
  return [{ type: 'own-vote', height, ...vote, to: readOptional(reader, readNumber) }]
}

function upgrade({ height, round, vote, state }: FormerRecord): VoteRecord[] {
  const records: VoteRecord[] = [{ type: 'round', height, round }]
  if (state !== undefined) records.push({ type: 'state', height, state: writePlainData(new ByteWriter(), state).done() })
  if (vote === undefined) return records
  const { step, value, envelopes } = vote
  if (envelopes !== undefined) records.push({ type: 'batch', height, value, batch: namedBatch(value, envelopes) })
  return [...records, { type: 'own-vote', height, step, round, value, lockRound: undefined, proof: [], to: undefined }]
}
