import { DecodeError } from './protobuf/errors.ts'
import { Reader } from './protobuf/reader.ts'

/**
 * Whether the bytes are the canonical encoding of an envelope: payload, then signature, each once, non-empty and with
 * the shortest length prefix, and nothing else. An ordering service accepts only such envelopes, because a block's data
 * hash covers their bytes.
 */
export function isCanonicalEnvelope(bytes: Uint8Array): boolean {
  return knownFieldsEnd(bytes) === bytes.length
}

/**
 * Whether Fabric accepts the bytes as an entry of a block. This is like {@link isCanonicalEnvelope}, except that
 * unknown fields may follow the declared ones, because Go preserves unknown fields and writes them last.
 *
 * Fabric: protoutil/blockutils.go, VerifyTransactionsAreWellFormed.
 */
export function isWellFormedBlockEntry(bytes: Uint8Array): boolean {
  const end = knownFieldsEnd(bytes)
  if (end === undefined) return false
  if (end === bytes.length) return true
  try {
    const reader = new Reader(bytes)
    reader.pos = end
    while (reader.pos < reader.end) {
      const start = reader.pos
      const tag = reader.tag()
      // Go preserves the bytes of the value, but re-encodes the tag.
      if (tag === 0x0a || tag === 0x12 || reader.pos - start !== varintSize(tag)) return false
      reader.skip(tag)
    }
    return true
  } catch (error) {
    if (error instanceof DecodeError) return false
    throw error
  }
}

/** Returns the offset after payload and signature, or undefined if they are not in canonical form. */
function knownFieldsEnd(bytes: Uint8Array): number | undefined {
  const payloadEnd = fieldEnd(bytes, 0, 0x0a)
  return payloadEnd === undefined ? undefined : fieldEnd(bytes, payloadEnd, 0x12)
}

/** Returns the end of the field at `pos` if it has this tag, is not empty and has the shortest length prefix. */
function fieldEnd(bytes: Uint8Array, pos: number, tag: number): number | undefined {
  if (bytes[pos] !== tag) return undefined
  let length = 0
  let at = pos + 1
  // A length of four bytes reaches 256 MiB, which is beyond every limit.
  for (let shift = 0; shift < 28; shift += 7) {
    const byte = bytes[at++]
    if (byte === undefined) return undefined
    length |= (byte & 0x7f) << shift
    if (byte > 0x7f) continue
    if (byte === 0) return undefined
    return at + length <= bytes.length ? at + length : undefined
  }
  return undefined
}

function varintSize(value: number): number {
  return value < 0x80 ? 1 : value < 0x4000 ? 2 : value < 0x200000 ? 3 : value < 0x10000000 ? 4 : 5
}
