import { writeVarint } from '@heddle/api/model'
import type { Height, VersionedValue } from '@heddle/api/state-db'
import { StateError } from '@heddle/api/state-db'
import { valueChecksum } from '../value-checksum.ts'

/*
 * A stored value: varint block number, varint transaction number, varint (0, or 1 + length of the metadata), metadata, value,
 * `valueChecksum` (u32). Varints are little-endian groups of seven bits, as in protobuf.
 */

export const SAVE_POINT_KEY = 'p'

const MAX_VARINT_BYTES = 8
const CHECKSUM_BYTES = 4

/** The maximum size of the three varints. */
const MAX_PREFIX_BYTES = 3 * MAX_VARINT_BYTES
const SCRATCH_BYTES = 4096
const scratch = Buffer.allocUnsafeSlow(SCRATCH_BYTES)

/** Encodes a value. For a small value the result is a view of a scratch buffer, valid only until the next call. */
export function encodeValue(
  namespace: string,
  key: string,
  value: Uint8Array,
  metadata: Uint8Array | undefined,
  version: Height,
): Buffer {
  const metadataLength = metadata === undefined ? 0 : metadata.length
  const maxBytes = MAX_PREFIX_BYTES + metadataLength + value.length + CHECKSUM_BYTES
  const bytes = maxBytes <= SCRATCH_BYTES ? scratch : Buffer.allocUnsafeSlow(maxBytes)
  let at = writeVarint(bytes, 0, version.blockNumber)
  at = writeVarint(bytes, at, version.txNumber)
  at = writeVarint(bytes, at, metadata === undefined ? 0 : metadataLength + 1)
  if (metadata !== undefined) {
    bytes.set(metadata, at)
    at += metadataLength
  }
  bytes.set(value, at)
  return bytes.subarray(0, bytes.writeUInt32LE(valueChecksum(namespace, key, value, metadata, version), at + value.length))
}

/**
 * Decodes a value and verifies its checksum. Value and metadata are views of `bytes`.
 *
 * @throws StateError STATE_DB_CORRUPT
 */
export function decodeValue(namespace: string, key: string, bytes: Buffer): VersionedValue {
  try {
    const end = bytes.length - CHECKSUM_BYTES
    const checksum = bytes.readUInt32LE(end)
    const found = decodeUnchecked(plain(bytes, 0, end))
    if (checksum !== valueChecksum(namespace, key, found.value, found.metadata, found.version))
      throw new RangeError('checksum mismatch')
    return found
  } catch (cause) {
    // The message is kept on disk, where no purge would reach the key of a private value.
    const name = namespace.includes('\u0000') ? 'a key' : JSON.stringify(key.slice(0, 250))
    const message = `the stored value of ${name} in ${JSON.stringify(namespace)} is corrupt`
    throw new StateError('STATE_DB_CORRUPT', message, { namespace, key }, { cause })
  }
}

/** Decodes a value without its checksum. Throws RangeError if the bytes are malformed. */
function decodeUnchecked(bytes: Uint8Array): VersionedValue {
  const cursor = { at: 0 }
  const blockNumber = readVarint(bytes, cursor)
  const txNumber = readVarint(bytes, cursor)
  const marker = readVarint(bytes, cursor)
  const start = cursor.at
  const end = marker === 0 ? start : start + marker - 1
  if (end > bytes.length) throw new RangeError('metadata extends past the end of the stored value')
  return {
    value: plain(bytes, end, bytes.length),
    metadata: marker === 0 ? undefined : plain(bytes, start, end),
    version: { blockNumber, txNumber },
  }
}

/** The save point is stored as the version of an empty value. */
export function encodeSavePoint(height: Height): Buffer {
  return encodeValue('', SAVE_POINT_KEY, new Uint8Array(0), undefined, height)
}

export function decodeSavePoint(bytes: Buffer): Height {
  return decodeValue('', SAVE_POINT_KEY, bytes).version
}

function readVarint(bytes: Uint8Array, cursor: { at: number }): number {
  let value = 0
  let scale = 1
  for (;;) {
    const byte = bytes[cursor.at++]
    if (byte === undefined || scale > 2 ** 49) throw new RangeError('malformed stored value')
    value += (byte & 0x7f) * scale
    if (byte < 0x80) return value
    scale *= 0x80
  }
}

/** Returns a plain Uint8Array, not a Buffer, so that the type that chaincode sees does not depend on the store. */
function plain(bytes: Uint8Array, start: number, end: number): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset + start, end - start)
}
