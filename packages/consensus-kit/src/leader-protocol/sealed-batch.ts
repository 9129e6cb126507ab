// The opaque batches that a protocol agrees on. Each names its term and block, so that the host can tell one that is out of place.

import { crc32 } from 'node:zlib'
import { ByteReader, ByteWriter, MalformedError } from '@heddle/api/utilities'

const VERSION = 1
const CHECKSUM_BYTES = 4

/** A batch without envelopes starts a term, and has no block. */
export interface OpenBatch {
  readonly term: number
  /** The number of its block, or 0. */
  readonly number: number
  readonly isConfig: boolean
  readonly envelopes: readonly Uint8Array[]
}

export function sealBatch(genesisHash: Uint8Array, { term, number, isConfig, envelopes }: OpenBatch): Uint8Array {
  const writer = new ByteWriter(envelopes.reduce((size, { length }) => size + length + 8, 32))
  writer.u8(VERSION).varint(term).varint(number).u8(Number(isConfig)).varint(envelopes.length)
  for (const envelope of envelopes) writer.bytes(envelope)
  return seal(genesisHash, writer)
}

/** Returns undefined if the bytes are not a batch of this chain. The envelopes are views. */
export function openBatch(genesisHash: Uint8Array, bytes: Uint8Array): OpenBatch | undefined {
  return unseal(genesisHash, bytes, (reader) => {
    if (reader.u8() !== VERSION) throw new MalformedError('unknown version')
    const [term, number, isConfig] = [reader.varint(), reader.varint(), reader.u8() === 1]
    return { term, number, isConfig, envelopes: Array.from({ length: reader.count() }, () => reader.bytes()) }
  })
}

/** Returns what was written, followed by a checksum that also covers the genesis hash. It detects accidents, not forgeries. */
export function seal(genesisHash: Uint8Array, writer: ByteWriter): Uint8Array {
  return writer.raw(checksum(genesisHash, writer.done())).done()
}

/** Reads the result of `seal`. Returns undefined if the checksum is wrong or `read` throws MalformedError. */
export function unseal<T>(genesisHash: Uint8Array, bytes: Uint8Array, read: (reader: ByteReader) => T): T | undefined {
  const body = bytes.subarray(0, -CHECKSUM_BYTES)
  if (Buffer.compare(checksum(genesisHash, body), bytes.subarray(body.length)) !== 0) return undefined
  try {
    return read(new ByteReader(body))
  } catch (error) {
    if (error instanceof MalformedError) return undefined
    throw error
  }
}

function checksum(genesisHash: Uint8Array, body: Uint8Array): Uint8Array {
  const bytes = Buffer.allocUnsafe(CHECKSUM_BYTES)
  bytes.writeUInt32BE(crc32(body, crc32(genesisHash)))
  return bytes
}
