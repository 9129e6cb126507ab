import type { Position } from '@heddle/api/internal/ports/ordered-log'
import { bool, bytes, enumeration, type Infer, message, uint32, uint64 } from '@heddle/api/model'

export const RecordClass = {
  NORMAL: 0,
  CONFIG: 1,
  /** Cuts the pending batch if `blockNumber` is the number of the next block, and is ignored otherwise. */
  TIME_TO_CUT: 2,
} as const

/**
 * The version of the record format. Any other version halts the orderer, because orderers that interpret a log
 * differently would fork.
 */
export const RECORD_VERSION = 1

/** The record that the orderers of a channel write to its log. */
export const LogRecordMessage = message('heddle.LogRecord', {
  version: uint32(1),
  class: enumeration(2),
  /** A random ID that an orderer picks at each start, by which it recognizes its own records. */
  producer: bytes(3),
  /** The producer's sequence number, starting at 1. */
  serial: uint64(4),
  /**
   * The configuration under which the envelope passed the ingress filters. Every orderer skips records of an older
   * configuration.
   */
  configSequence: uint64(5),
  /** Cuts the batch after this record, because its producer had no more records. */
  cutAfter: bool(6),
  envelope: bytes(7),
  /** The number of the producer's next block, or 0 if unknown. A reader that has not reached it has missed records. */
  blockNumber: uint64(8),
  /** The first bytes of the genesis block hash. Every orderer skips records of other chains. */
  chain: bytes(9),
})
export type LogRecordMessage = Infer<typeof LogRecordMessage>

/** The number of bytes of the genesis hash that a record carries. */
const CHAIN_ID_BYTES = 8
/** An upper bound on the bytes that the record and envelope framing add to a payload and signature. */
export const RECORD_OVERHEAD_BYTES = 256

/** Returns the ID by which records name their chain. */
export function chainIdOf(genesisHash: Uint8Array): Uint8Array {
  return genesisHash.subarray(0, CHAIN_ID_BYTES)
}

/** Returns the name of the log for an epoch of a channel. Channel names have no underscore, so it cannot be that of another channel. */
export function logName(channel: string, epoch: number | 'preflight'): string {
  return epoch === 0 ? channel : `${channel}_${epoch}`
}

/** The consenter metadata of a block: the last record consumed when the block was cut. Only `position` is required. */
export const LogMetadata = message('heddle.LogMetadata', {
  position: bytes(1),
  /** The position of the record before it. */
  previous: bytes(2),
  /** The first 16 bytes of the SHA-256 hash of the record. */
  digest: bytes(3),
})

/** Compares two log positions bytewise. Returns -1, 0 or 1. */
export function compareBytes(a: Position, b: Position): number {
  return Buffer.compare(a, b)
}
