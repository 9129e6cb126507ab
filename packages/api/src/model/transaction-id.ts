import type { EnvelopeView } from './envelope-view.ts'
import { decoded } from './protobuf/errors.ts'
import { sha256Hex } from './sha256.ts'

/**
 * The longest transaction ID that is indexed. A valid ID has 64 hexadecimal digits, so a longer one never names a valid
 * transaction.
 */
export const MAX_ID_LENGTH = 128

/** Computes a transaction ID, which is the SHA-256 of nonce and creator in lowercase hex. */
export function transactionId(nonce: Uint8Array, creator: Uint8Array): string {
  return sha256Hex(nonce, creator)
}

/**
 * Returns the ID under which a ledger indexes an envelope, valid or not: the ID in its header or, if that is empty, the
 * one computed from nonce and creator. Returns undefined if the headers are malformed or the ID is longer than {@link
 * MAX_ID_LENGTH}.
 *
 * Fabric: protoutil/txutils.go, GetOrComputeTxIDFromEnvelope.
 */
export function ledgerTransactionId(view: EnvelopeView): string | undefined {
  return decoded(() => {
    if (!view.hasHeader || view.txId.length > MAX_ID_LENGTH) return undefined
    return view.txId === '' ? transactionId(view.nonce, view.creator) : view.txId
  })
}
