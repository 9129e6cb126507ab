import type { EnvelopeView } from './envelope-view.ts'
import { decoded } from './protobuf/errors.ts'
import { sha256Hex } from './sha256.ts'

/** An id is 64 hexadecimal digits. What is longer than this names no transaction that could ever be valid, and is not kept. */
export const MAX_ID_LENGTH = 128

/** Identifier of a transaction: SHA-256 of nonce and creator, in lower-case hex. */
export function transactionId(nonce: Uint8Array, creator: Uint8Array): string {
  return sha256Hex(nonce, creator)
}

/**
 * The id under which a ledger knows an envelope, valid or not: that of its header or, when the header states none, the one that nonce and
 * creator give. Undefined when the headers cannot be read, or state one beyond {@link MAX_ID_LENGTH}.
 *
 * Fabric: protoutil/txutils.go, GetOrComputeTxIDFromEnvelope.
 */
export function ledgerTransactionId(view: EnvelopeView): string | undefined {
  return decoded(() => {
    if (!view.hasHeader || view.txId.length > MAX_ID_LENGTH) return undefined
    return view.txId === '' ? transactionId(view.nonce, view.creator) : view.txId
  })
}
