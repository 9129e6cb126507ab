import { canonicalEnvelopeSize } from '../../../model/canonical-envelope.ts'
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

/** Wraps an envelope that another orderer has already validated. Returns undefined for one that would make peers refuse its block. */
export function forwardedSubmission(bytes: Uint8Array, configSequence: number): Submission | undefined {
  const size = canonicalEnvelopeSize(bytes)
  return size === undefined ? undefined : { envelope: new EnvelopeView(bytes), size, configSequence }
}
