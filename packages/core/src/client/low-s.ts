import { toLowS } from '@heddle/api/identity'
import { isStrictSignature } from '@heddle/api/internal/model/der-signature'

/**
 * Normalizes an ECDSA P-256 signature to low S, and returns any other signature unchanged. Half of the signatures from
 * HSMs and OpenSSL have a high S, which peers reject, as in Fabric.
 */
export function withLowS(signature: Uint8Array): Uint8Array {
  return isStrictSignature(signature) ? toLowS(signature) : signature
}
