import type { IdentityProvider } from '@heddle/api'
import { isLowS, isStrictSignature, toLowS } from '@heddle/api/internal/model/der-signature'

/**
 * Normalizes an ECDSA P-256 signature to low S, and returns any other signature unchanged. Half of the signatures from
 * HSMs and OpenSSL have a high S, which peers reject, as in Fabric.
 *
 * @param provider tells such a signature from one of another scheme that looks the same, such as ECDSA on another curve
 */
export function withLowS(signature: Uint8Array, identity: Uint8Array, provider: IdentityProvider | undefined): Uint8Array {
  if (!isStrictSignature(signature) || isLowS(signature)) return signature
  const low = toLowS(signature)
  if (provider === undefined) return low
  const key = provider.keyOf(identity)
  const isCanonical = (each: Uint8Array): boolean => key === undefined || provider.isCanonicalSignature?.(key, each) !== false
  return !isCanonical(signature) && isCanonical(low) ? low : signature
}
