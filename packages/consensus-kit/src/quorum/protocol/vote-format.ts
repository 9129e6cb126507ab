// The messages and records of a protocol that leaves its formats to the host. Every message of the protocol is a signed vote, so the host
// can count, repeat and check them, and the simulator can read and forge them, without knowing what a step means.

import { type ByteReader, ByteWriter, MalformedError } from '@heddle/api/utilities'
import type { BlockValue, Envelopes } from '../agreement/types.ts'
import { MAX_CONSENTERS, MAX_STEP_BYTES, QUOTES_PER_CONSENTER } from '../limits.ts'
import {
  type MessageFormat,
  readBatch,
  readList,
  readOptional,
  readSignature,
  readValue,
  writeBatch,
  writeOptional,
  writeValue,
} from '../replica/wire.ts'
import type { Value, Vote } from './ports.ts'

/** The step of a leader's proposal, which carries the batch. */
export const PROPOSAL = 'proposal'
/** The step with which the host passes on the certificate that the protocol has decided by. The protocol sees only the quoted votes. */
export const DECISION = 'decision'

export const STEP_NAME = new RegExp(`^[\\w-]{1,${MAX_STEP_BYTES}}$`)

/** What a signature covers, besides the height. */
export type Statement = Pick<Vote, 'step' | 'round' | 'value' | 'lockRound'>

/** A vote on the wire. Its signer is the sender. The step `decision` is the host's, and quotes the votes by which the sender decided. */
export interface VoteMessage extends Statement {
  readonly type: 'vote'
  readonly height: number
  readonly signature: Uint8Array
  readonly proof: readonly Vote[]
  /** A proposal has one, and no other vote. */
  readonly batch: Envelopes | undefined
}

/** A request for the batch of a value that a consenter must store or propose, and has missed. */
interface BatchRequest {
  readonly type: 'batch-request'
  readonly height: number
  readonly value: Value
}

/** A request to the leader of a round for its proposal. A proposal is too large to be repeated unasked. */
interface ProposalRequest {
  readonly type: 'proposal-request'
  readonly height: number
  readonly round: number
}

/** The answer to a request for a batch. It is also the record that precedes a consenter's first vote for a value. */
interface BatchOfValue {
  readonly type: 'batch'
  readonly height: number
  readonly value: Value
  readonly batch: Envelopes
}

export type VotingMessage = VoteMessage | ProposalRequest | BatchRequest | BatchOfValue

/** A vote of this consenter, without its signature and batch. */
export interface OwnVote extends Statement {
  readonly type: 'own-vote'
  readonly height: number
  readonly proof: readonly Vote[]
  readonly to: number | undefined
}

export type VotingRecord =
  | BatchOfValue
  | OwnVote
  | { readonly type: 'round'; readonly height: number; readonly round: number }
  | { readonly type: 'state'; readonly height: number; readonly state: Uint8Array }

const TYPES = ['vote', 'batch-request', 'batch', 'own-vote', 'round', 'state', 'proposal-request'] as const
/** The code of the first type. Lower codes belong to the host, and to protocols with formats of their own. */
const FIRST_CODE = 64
const VALUE = /^([0-9a-f]{64})\/(0|[1-9]\d{0,15})(\/config)?$/

export const isVotingCode = (code: number): boolean => TYPES[code - FIRST_CODE] !== undefined

export function toValue({ digest, proposer, isConfig }: BlockValue): Value {
  return `${digest}/${proposer}${isConfig ? '/config' : ''}` as Value
}

export function fromValue(value: Value): BlockValue {
  const [, digest, proposer, config] = VALUE.exec(value)!
  return { digest: digest!, proposer: Number(proposer), isConfig: config !== undefined }
}

export function isValue(value: unknown): value is Value {
  return typeof value === 'string' && VALUE.test(value)
}

/** Returns the key of a step of a round, in which each consenter has one vote. */
export function slotOf(step: string, round: number): string {
  return `${round} ${step}`
}

/** Returns the bytes that a vote signs. The host adds the genesis hash, the config sequence and the signer. */
export function voteStatement(height: number, vote: Statement): Uint8Array {
  return writeStatement(new ByteWriter().text('heddle-quorum/1').varint(height), vote).done()
}

export const voteFormat: MessageFormat<VotingMessage, VotingRecord> = {
  write(writer, body) {
    writer.u8(FIRST_CODE + TYPES.indexOf(body.type)).varint(body.height)
    switch (body.type) {
      case 'vote':
        return writeOptional(writeProof(writeStatement(writer, body).bytes(body.signature), body.proof), body.batch, writeBatch)
      case 'own-vote':
        return writeOptional(writeProof(writeStatement(writer, body), body.proof), body.to, writeNumber)
      case 'batch-request':
        return writeId(writer, body.value)
      case 'batch':
        return writeBatch(writeId(writer, body.value), body.batch)
      case 'round':
      case 'proposal-request':
        return writer.varint(body.round)
      case 'state':
        return writer.bytes(body.state)
    }
  },
  readMessage(code, reader, maxEnvelopes) {
    const [type, height] = [TYPES[code - FIRST_CODE], reader.varint()]
    if (type === 'proposal-request') return { type, height, round: reader.varint() }
    if (type === 'batch-request') return { type, height, value: readId(reader) }
    if (type === 'batch') return { type, height, value: readId(reader), batch: readBatch(reader, maxEnvelopes) }
    if (type !== 'vote') throw new MalformedError('unknown type')
    const vote = { ...readStatement(reader), signature: readSignature(reader), proof: readProof(reader) }
    const batch = readOptional(reader, () => readBatch(reader, maxEnvelopes))
    if (vote.step === PROPOSAL ? batch === undefined || vote.value === undefined : batch !== undefined)
      throw new MalformedError('a proposal has a value and a batch, and no other vote has a batch')
    return { type, height, ...vote, batch }
  },
  readRecord(code, reader) {
    const [type, height] = [TYPES[code - FIRST_CODE], reader.varint()]
    if (type === 'round') return { type, height, round: reader.varint() }
    if (type === 'state') return { type, height, state: reader.bytes() }
    if (type === 'batch') return { type, height, value: readId(reader), batch: readBatch(reader, Number.POSITIVE_INFINITY) }
    return { type: 'own-vote', height, ...readStatement(reader), proof: readProof(reader), to: readOptional(reader, readNumber) }
  },
  statementOf: (message) => (message.type === 'vote' ? voteStatement(message.height, message) : undefined),
  quotedIn: (message) =>
    message.type === 'vote' ? message.proof.map((vote) => ({ ...vote, statement: voteStatement(message.height, vote) })) : [],
  payloadOf: (body) =>
    (body.type === 'vote' || body.type === 'batch') && body.batch !== undefined
      ? { value: fromValue(body.value!), batch: body.batch }
      : undefined,
}

const writeNumber = (writer: ByteWriter, number: number): ByteWriter => writer.varint(number)
const readNumber = (reader: ByteReader): number => reader.varint()
const writeId = (writer: ByteWriter, value: Value): ByteWriter => writeValue(writer, fromValue(value))
const readId = (reader: ByteReader): Value => toValue(readValue(reader))

function writeStatement(writer: ByteWriter, { step, round, value, lockRound }: Statement): ByteWriter {
  return writeOptional(writeOptional(writer.text(step).varint(round), value, writeId), lockRound, writeNumber)
}

function readStatement(reader: ByteReader): Statement {
  const [step, round] = [reader.text(MAX_STEP_BYTES), reader.varint()]
  if (!STEP_NAME.test(step)) throw new MalformedError('not the name of a step')
  return { step, round, value: readOptional(reader, readId), lockRound: readOptional(reader, readNumber) }
}

function writeProof(writer: ByteWriter, proof: readonly Vote[]): ByteWriter {
  writer.varint(proof.length)
  for (const vote of proof) writeStatement(writer.varint(vote.signer), vote).bytes(vote.signature)
  return writer
}

function readProof(reader: ByteReader): Vote[] {
  return readList(reader, QUOTES_PER_CONSENTER * MAX_CONSENTERS, () => ({
    signer: reader.varint(),
    ...readStatement(reader),
    signature: readSignature(reader),
  }))
}
