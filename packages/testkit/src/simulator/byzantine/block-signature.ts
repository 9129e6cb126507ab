import type { Block } from '@heddle/api/ledger'

/** The bytes that a block signature covers, in their three parts. */
export interface SignedBlock {
  /** The OrdererBlockMetadata. */
  readonly value: Uint8Array
  /** The IdentifierHeader or SignatureHeader. */
  readonly signer: Uint8Array
  /** The block header in DER. */
  readonly der: Uint8Array
  readonly header: Block['header']
}

const HASH_BYTES = 32
/** Two DER octet strings of one hash each. */
const HASHES_BYTES = 2 * (2 + HASH_BYTES)
const MAX_NUMBER_BYTES = 6

/**
 * Splits signed bytes as a peer would join them, or returns undefined if they cannot pass for a block signature. It looks
 * only at the bytes, so it also recognizes a vote that a plugin signs in this form by mistake.
 */
export function parseSignedBlock(message: Uint8Array): SignedBlock | undefined {
  const bytes = Buffer.from(message.buffer, message.byteOffset, message.length)
  const hashes = bytes.length - HASHES_BYTES
  if (bytes[hashes] !== 0x04 || bytes[hashes + 1] !== HASH_BYTES) return undefined
  for (let digits = 1; digits <= MAX_NUMBER_BYTES; digits++) {
    const start = hashes - digits - 4
    if (start < 0 || !bytes.subarray(start, start + 4).equals(Uint8Array.of(0x30, 2 + digits + HASHES_BYTES, 0x02, digits)))
      continue
    const split = lastFirstField(bytes.subarray(0, start))
    if (split === undefined) return undefined
    return {
      value: bytes.subarray(0, split),
      signer: bytes.subarray(split, start),
      der: bytes.subarray(start),
      header: {
        number: bytes.readUIntBE(start + 4, digits),
        previousHash: bytes.subarray(hashes + 2, hashes + 2 + HASH_BYTES),
        dataHash: bytes.subarray(bytes.length - HASH_BYTES),
      },
    }
  }
  return undefined
}

/** Returns the offset of the last protobuf field with number 1, where either kind of signer header starts. */
function lastFirstField(bytes: Uint8Array): number | undefined {
  let found: number | undefined
  let at = 0
  const varint = (): number => {
    let value = 0
    for (let scale = 1; at < bytes.length; scale *= 128) {
      value += (bytes[at]! & 0x7f) * scale
      if (bytes[at++]! < 0x80) break
    }
    return value
  }
  while (at < bytes.length) {
    if (bytes[at]! >> 3 === 1) found = at
    const wireType = varint() % 8
    if (wireType !== 0 && wireType !== 2) return undefined
    const value = varint()
    if (wireType === 2) at += value
  }
  return at === bytes.length ? found : undefined
}
