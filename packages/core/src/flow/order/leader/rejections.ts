import { EnvelopeView } from '../../../model/envelope-view.ts'
import type { Submission } from '../../../ports/ordering-service.ts'
import { OrderError } from '../errors.ts'

/** Error codes that a leader may return. Each means that the envelope was not and will not be ordered. */
const REJECTION_CODES = [
  'ORDER_EMPTY_ENVELOPE',
  'ORDER_MALFORMED_ENVELOPE',
  'ORDER_WRONG_CHANNEL',
  'ORDER_UNSUPPORTED_TYPE',
  'ORDER_TOO_LARGE',
  'ORDER_IDENTITY_EXPIRED',
  'ORDER_FORBIDDEN',
  'ORDER_MAINTENANCE',
  'ORDER_CONFIG_REFUSED',
  'ORDERER_OVERLOADED',
  'ORDER_UNAVAILABLE',
] as const

/** Returns the error that a submitter gets for a leader's rejection. */
export function rejectionError(code: string, message: string): OrderError {
  return new OrderError(REJECTION_CODES.find((known) => known === code) ?? 'ORDER_UNAVAILABLE', message)
}

/** Wraps an envelope that another orderer has already validated. Returns undefined if it does not parse. */
export function forwardedSubmission(bytes: Uint8Array, configSequence: number): Submission | undefined {
  const envelope = new EnvelopeView(bytes)
  try {
    const size = plainSize(bytes) ?? envelope.payload.length + envelope.signature.length
    return { envelope, size, configSequence }
  } catch {
    return undefined
  }
}

/** Returns the size of payload plus signature without parsing them, or undefined if the encoding is not the usual one. */
function plainSize(bytes: Uint8Array): number | undefined {
  const payload = field(bytes, 0, 0x0a)
  if (payload === undefined) return undefined
  const signature = field(bytes, payload.end, 0x12)
  return signature?.end === bytes.length ? payload.size + signature.size : undefined
}

/** Returns the size and end of a bytes field, or undefined if the tag differs or the length is invalid or over four bytes. */
function field(bytes: Uint8Array, start: number, tag: number): { readonly size: number; readonly end: number } | undefined {
  if (bytes[start] !== tag) return undefined
  let size = 0
  for (let i = 0; i < 4; i++) {
    const byte = bytes[start + 1 + i]
    if (byte === undefined) return undefined
    size |= (byte & 0x7f) << (7 * i)
    if (byte < 0x80) {
      const end = start + 2 + i + size
      return end <= bytes.length ? { size, end } : undefined
    }
  }
  return undefined
}
