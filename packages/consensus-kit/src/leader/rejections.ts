import { OrderError } from '@heddle/api/ordering-service'

/** Error codes that a leader may return. Each means that the envelope was not and will not be ordered. */
const REJECTION_CODES = [
  'ORDER_EMPTY_ENVELOPE',
  'ORDER_MALFORMED_ENVELOPE',
  'ORDER_WRONG_CHANNEL',
  'ORDER_UNSUPPORTED_TYPE',
  'ORDER_FOREIGN_TRANSACTION_ID',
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
