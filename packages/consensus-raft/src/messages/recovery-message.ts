import { type ByteReader, type ByteWriter, MalformedError } from '@heddle/api/utilities'
import type { Snapshot } from '../core/types.ts'
import { readSnapshot, writeSnapshot } from './raft-message.ts'

/** A recovering node asks another orderer for its state. */
export interface StateRequest {
  readonly kind: 'state-request'
  /** Echoed in the report, so that the sender can ignore reports from before its start. */
  readonly nonce: number
}

/** What a participating consenter knows. */
export interface LogReport {
  readonly id: number
  readonly term: number
  /** The position of the last entry. */
  readonly lastIndex: number
  readonly lastTerm: number
  /** The voters and learners as of the last entry. */
  readonly members: readonly number[]
  /** The incarnation by which this consenter knows the node that asked, or 0. */
  readonly incarnation: number
  /** A snapshot of the applied entries, unless there are none. */
  readonly applied: Snapshot | undefined
}

/** The response to a {@link StateRequest}. */
export interface StateReport {
  readonly kind: 'state'
  readonly nonce: number
  /** Identifies the sender's last block and the consenter ids with which it would accept a new log of the receiver, or is 0. */
  readonly fingerprint: number
  readonly hasLeader: boolean
  /** Whether the sender runs with an empty log and has never seen an election. */
  readonly isNew: boolean
  readonly log: LogReport | undefined
}

/** Tells an orderer that the channel was recovered without it. */
export interface Excluded {
  readonly kind: 'excluded'
  /** The sender's next unused consenter id. A receiver with this or a higher id has been added again since. */
  readonly nextId: number
}

const HAS_LEADER = 1
const IS_NEW = 2
const HAS_LOG = 4
const HAS_SNAPSHOT = 8

export function writeStateReport(writer: ByteWriter, { nonce, fingerprint, hasLeader, isNew, log }: StateReport): void {
  const flags = (hasLeader ? HAS_LEADER : 0) | (isNew ? IS_NEW : 0) | (log ? HAS_LOG : 0) | (log?.applied ? HAS_SNAPSHOT : 0)
  writer.u8(flags).varint(nonce).varint(fingerprint)
  if (log === undefined) return
  const { id, term, lastIndex, lastTerm, incarnation, members, applied } = log
  for (const number of [id, term, lastIndex, lastTerm, incarnation, members.length, ...members]) writer.varint(number)
  if (applied !== undefined) writeSnapshot(writer, applied)
}

/** @throws MalformedError */
export function readStateReport(reader: ByteReader): StateReport {
  const flags = reader.u8()
  if (flags >= 2 * HAS_SNAPSHOT) throw new MalformedError('unknown flags')
  const readLog = (): LogReport => ({
    id: reader.varint(),
    term: reader.varint(),
    lastIndex: reader.varint(),
    lastTerm: reader.varint(),
    incarnation: reader.varint(),
    members: Array.from({ length: reader.count() }, () => reader.varint()),
    applied: (flags & HAS_SNAPSHOT) === 0 ? undefined : readSnapshot(reader),
  })
  return {
    kind: 'state',
    nonce: reader.varint(),
    fingerprint: reader.varint(),
    hasLeader: (flags & HAS_LEADER) !== 0,
    isNew: (flags & IS_NEW) !== 0,
    log: (flags & HAS_LOG) === 0 ? undefined : readLog(),
  }
}
