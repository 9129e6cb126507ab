import { ByteReader, ByteWriter, MalformedError } from '@heddle/api/utilities'
import { membershipOf } from '../core/membership.ts'
import type { Entry, EntryKind, Membership, Message, MessageType, Snapshot } from '../core/types.ts'

/** The index is the type's number on the wire. Never reorder; only append. */
const TYPES: readonly (MessageType | undefined)[] = [
  'append',
  'append-result',
  'heartbeat',
  'heartbeat-result',
  'snapshot',
  'pre-vote',
  'pre-vote-result',
  'vote',
  'vote-result',
  'timeout-now',
  // Numbers 10 and 11 are reserved. No release has sent them.
  undefined,
  undefined,
  'bootstrap-probe',
  'bootstrap-probe-result',
  'disown',
  'restart-probe',
  'restart-probe-result',
]
const NUMBERS = new Map(TYPES.map((type, number) => [type, number]))
const KINDS: readonly EntryKind[] = ['normal', 'config', 'empty']

const REJECT = 1
const HAS_ENTRIES = 2
const HAS_SNAPSHOT = 4
const HAS_MEMBERSHIP = 0x80
/** A generous estimate of a message's size without payloads. */
const OVERHEAD_BYTES = 160
const NO_ENTRIES: readonly Entry[] = []

export function writeRaftMessage(writer: ByteWriter, message: Message): void {
  const { type, from, to, term, incarnation, index, logTerm, commit, hint, context, reject, entries, snapshot } = message
  writer.u8(NUMBERS.get(type)!)
  writer.u8((reject ? REJECT : 0) | (entries.length > 0 ? HAS_ENTRIES : 0) | (snapshot === undefined ? 0 : HAS_SNAPSHOT))
  for (const number of [from, to, term, incarnation, index, logTerm, commit, hint, context]) writer.varint(number)
  if (entries.length > 0) writeEntries(writer, entries)
  if (snapshot !== undefined) writeSnapshot(writer, snapshot)
}

/**
 * Decodes a Raft message, whose values the core validates. Payloads are views of the input.
 *
 * @throws MalformedError
 */
export function readRaftMessage(reader: ByteReader): Message {
  const type = TYPES[reader.u8()]
  if (type === undefined) throw new MalformedError('unknown message type')
  const flags = reader.u8()
  if (flags > (REJECT | HAS_ENTRIES | HAS_SNAPSHOT)) throw new MalformedError('unknown flags')
  return {
    type,
    from: reader.varint(),
    to: reader.varint(),
    term: reader.varint(),
    incarnation: reader.varint(),
    index: reader.varint(),
    logTerm: reader.varint(),
    commit: reader.varint(),
    hint: reader.varint(),
    context: reader.varint(),
    reject: (flags & REJECT) !== 0,
    entries: (flags & HAS_ENTRIES) === 0 ? NO_ENTRIES : readEntries(reader),
    snapshot: (flags & HAS_SNAPSHOT) === 0 ? undefined : readSnapshot(reader),
  }
}

/** Estimates the encoded size of a message in bytes. */
export function sizeOfMessage({ entries, snapshot }: Message): number {
  let size = OVERHEAD_BYTES + (snapshot === undefined ? 0 : snapshot.data.length + OVERHEAD_BYTES)
  for (const { payload } of entries) size += payload.length + 24
  return size
}

function writeEntries(writer: ByteWriter, entries: readonly Entry[]): void {
  writer.varint(entries.length).varint(entries[0]!.index)
  for (const { term, kind, payload, membership } of entries) {
    writer.varint(term).u8(KINDS.indexOf(kind) | (membership === undefined ? 0 : HAS_MEMBERSHIP))
    if (membership !== undefined) writeMembership(writer, membership)
    writer.bytes(payload)
  }
}

function readEntries(reader: ByteReader): Entry[] {
  const count = reader.count()
  if (count === 0) throw new MalformedError('empty entry list')
  const first = reader.varint()
  if (!Number.isSafeInteger(first + count)) throw new MalformedError('index is too large')
  const entries: Entry[] = []
  for (let i = 0; i < count; i++) {
    const term = reader.varint()
    const tag = reader.u8()
    const kind = KINDS[tag & ~HAS_MEMBERSHIP]
    if (kind === undefined) throw new MalformedError('unknown entry kind')
    const membership = (tag & HAS_MEMBERSHIP) === 0 ? undefined : readMembership(reader)
    entries.push({ index: first + i, term, kind, payload: reader.bytes(), membership })
  }
  return entries
}

function writeMembership(writer: ByteWriter, { voters, outgoing, learners, incarnations = [] }: Membership): void {
  for (const ids of [voters, outgoing, learners]) {
    writer.varint(ids.length)
    for (const id of ids) writer.varint(id)
  }
  writer.varint(incarnations.length)
  for (const [id, incarnation] of incarnations) writer.varint(id).varint(incarnation)
}

function readMembership(reader: ByteReader): Membership {
  const ids = (): number[] => Array.from({ length: reader.count() }, () => reader.varint())
  const pairs = (): [number, number][] => Array.from({ length: reader.count() }, () => [reader.varint(), reader.varint()])
  return membershipOf(ids(), ids(), ids(), pairs())
}

export function writeSnapshot(writer: ByteWriter, { index, term, membership, data }: Snapshot): void {
  writer.varint(index).varint(term)
  writeMembership(writer, membership)
  writer.bytes(data)
}

export function readSnapshot(reader: ByteReader): Snapshot {
  return { index: reader.varint(), term: reader.varint(), membership: readMembership(reader), data: reader.bytes().slice() }
}
