import { sha256 } from '@heddle/api/model'
import { ByteReader, ByteWriter } from '@heddle/api/utilities'
import type { ConsenterIds } from './entry-payload.ts'

/** The chain position stored in a snapshot. The blocks themselves are pulled separately. */
export interface SnapshotData {
  /** Number of the last block that the snapshot covers. */
  readonly number: number
  readonly headerHash: Uint8Array
  readonly consenterMetadata: Uint8Array
}

const VERSION = 1

export function encodeSnapshotData({ number, headerHash, consenterMetadata }: SnapshotData): Uint8Array {
  return new ByteWriter().u8(VERSION).varint(number).bytes(headerHash).bytes(consenterMetadata).done().slice()
}

/**
 * Returns a number by which nodes check that they continue from the same block with the same consenters. It never matches that of release
 * 0.3, which leaves out `next` and assigns other ids.
 */
export function fingerprintOf({ headerHash }: Pick<SnapshotData, 'headerHash'>, { ids, next }: ConsenterIds): number {
  return Buffer.from(sha256(Buffer.concat([headerHash, Buffer.from(`${ids};${next}`)]))).readUIntBE(0, 6)
}

/** Returns undefined if the bytes are malformed. */
export function decodeSnapshotData(bytes: Uint8Array): SnapshotData | undefined {
  return ByteReader.parse(bytes, (reader) => {
    if (reader.u8() !== VERSION) return undefined
    return { number: reader.varint(), headerHash: reader.bytes(), consenterMetadata: reader.bytes() }
  })
}
