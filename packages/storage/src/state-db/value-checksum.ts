import { crc32 } from 'node:zlib'
import type { Height } from '@heddle/api/state-db'

/**
 * Returns the CRC-32 that a store keeps beside a value and compares when it reads the value. It covers the namespace
 * and key as well, so a value that appears under another key is detected.
 */
export function valueChecksum(
  namespace: string,
  key: string,
  value: Uint8Array,
  metadata: Uint8Array | undefined,
  version: Height,
): number {
  let checksum = crc32(`${namespace}\0${key}\0${version.blockNumber}.${version.txNumber}.${metadata?.length ?? '-'}`)
  // zlib resets the checksum if it is given a null pointer, which an empty array may have.
  if (metadata !== undefined && metadata.length > 0) checksum = crc32(metadata, checksum)
  return value.length > 0 ? crc32(value, checksum) : checksum
}
