import { crc32 } from 'node:zlib'
import { LevelFailure } from './level-failure.ts'

/*
 * LevelDB verifies its checksums only on request, and classic-level cannot request it. A flipped bit could therefore hide an entry, or
 * uncover an older or deleted one, and a compaction would give the result a valid checksum. So each entry has a witness, which is written
 * in the same batch and read under the same snapshot. A read fails unless the two agree.
 *
 *   KEY       an entry; the first byte of its key is ASCII
 *   0xfe      the filler
 *   0xff KEY  its witness: the checksum of its value
 *
 * One flipped bit must not reach both. It cannot move a first byte into the other's place in the order, the filler keeps the two out of one
 * block, and `SharedTables` verifies the remaining parts of a table that has both.
 */

export type LevelKey = string | Uint8Array

export const FILLER_KEY = Buffer.of(0xfe)
/** LevelDB ends a block after the entry with which it reaches this size. */
export const FILLER = Buffer.alloc(4096)
export const WITNESS_PREFIX = Buffer.of(0xff)

const scratch = Buffer.alloc(4096, WITNESS_PREFIX)

export function witnessKey(key: LevelKey): Buffer {
  return Buffer.concat([WITNESS_PREFIX, typeof key === 'string' ? Buffer.from(key) : key])
}

/** Like `witnessKey`, but the result is valid only until the next call. */
export function borrowWitnessKey(key: LevelKey): Buffer {
  // A UTF-16 code unit takes up to three bytes.
  if (3 * key.length >= scratch.length) return witnessKey(key)
  if (typeof key === 'string') return scratch.subarray(0, 1 + scratch.write(key, 1))
  scratch.set(key, 1)
  return scratch.subarray(0, 1 + key.length)
}

/** Returns the value of a witness. It is five ASCII characters, because classic-level creates a string much faster than a buffer. */
export function witnessOf(value: Uint8Array): string {
  const end = value.length
  // Values that end with a CRC-32 of their own can all have the same CRC-32, so the last four bytes count a second time.
  const last = end < 4 ? 0 : value[end - 4]! | (value[end - 3]! << 8) | (value[end - 2]! << 16) | (value[end - 1]! << 24)
  const sum = end === 0 ? 0 : crc32(value) ^ last
  return String.fromCharCode(sum & 0x7f, (sum >>> 7) & 0x7f, (sum >>> 14) & 0x7f, (sum >>> 21) & 0x7f, sum >>> 28)
}

/** Returns whether both are absent, or the witness is that of the value. */
export function agree(value: Uint8Array | undefined, witness: string | undefined): boolean {
  return witness === (value && witnessOf(value))
}

/** The message names no key, because it is kept on disk, where no purge would reach it. */
export function disagreement(): LevelFailure {
  return new LevelFailure('corrupt', 'an entry does not match its witness')
}
