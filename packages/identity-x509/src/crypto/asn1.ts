import { CryptoError } from '@heddle/api/identity'
import { MAX_DER_BYTES, MAX_DER_ELEMENTS } from '@heddle/api/internal/model/protocol-limits'
import { messageOf } from '@heddle/api/utilities'
import { AsnConvert } from '@peculiar/asn1-schema'

/**
 * Parses one DER structure strictly. The underlying library accepts BER, ignores trailing bytes and drops unknown
 * elements, so the result is re-encoded and must match the input. This guarantees a single encoding per certificate, on
 * which identity equality depends.
 *
 * @throws CryptoError CRYPTO_BAD_DER
 */
export function parseDer<T extends object>(
  bytes: Uint8Array,
  type: new () => T,
  what: string,
  maxElements = MAX_DER_ELEMENTS,
): T {
  if (bytes.length > MAX_DER_BYTES) throw badDer(what, 'it is too long')
  let value: T
  let written: Uint8Array
  try {
    value = AsnConvert.parse(bytes, type, { berOptions: { maxNodes: maxElements } })
    written = toDer(value)
  } catch (error) {
    throw badDer(what, messageOf(error), error)
  }
  if (Buffer.compare(written, bytes) !== 0) throw badDer(what, 'it is not canonical DER')
  return value
}

/** Returns the DER encoding of an object of one of the library's types. */
export function toDer(value: object): Uint8Array {
  return new Uint8Array(AsnConvert.serialize(value))
}

/** Normalizes an undecoded field. The library types it as ArrayBuffer but sometimes returns a view. */
export function bytesOf(part: ArrayBuffer | Uint8Array): Uint8Array {
  return part instanceof Uint8Array ? part : new Uint8Array(part)
}

/** Copies bytes into the ArrayBuffer that the library expects. */
export function bufferOf(bytes: Uint8Array): ArrayBuffer {
  return Uint8Array.from(bytes).buffer
}

export function badDer(what: string, reason: string, cause?: unknown): CryptoError {
  return new CryptoError('CRYPTO_BAD_DER', `not a valid ${what}: ${reason}`, { reason }, { cause })
}
