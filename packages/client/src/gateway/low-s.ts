import type { IdentityProvider } from '@heddle/api'
import { fromBase64, toHex } from '@heddle/api/internal/model/bytes'
import { isLowS, isStrictSignature, toLowS } from '@heddle/api/internal/model/der-signature'
import { SPKI } from '@heddle/api/internal/model/p256'
import { utf8Text } from '@heddle/api/internal/model/utf8'
import { GatewayError } from './errors.ts'

/**
 * Normalizes an ECDSA P-256 signature to low S, and returns any other signature unchanged. Half of the signatures from
 * HSMs and OpenSSL have a high S, which peers reject, as in Fabric.
 *
 * @param provider tells such a signature from one of another scheme that looks the same, such as ECDSA on another curve
 * @throws GatewayError GATEWAY_BAD_ARGUMENT for a signature in WebCrypto's form
 */
export function withLowS(signature: Uint8Array, identity: Uint8Array, provider: IdentityProvider | undefined): Uint8Array {
  if (!isStrictSignature(signature)) {
    // A signature of Ed25519 has that length too.
    if (signature.length !== 64 || !hasP256Key(identity)) return signature
    const message =
      "the signature is in WebCrypto's raw form (r and s in 64 bytes), but peers need DER; sign with webCryptoSigner(key)"
    throw new GatewayError('GATEWAY_BAD_ARGUMENT', message)
  }
  if (isLowS(signature)) return signature
  const low = toLowS(signature)
  if (provider === undefined) return low
  const key = provider.keyOf(identity)
  const isCanonical = (each: Uint8Array): boolean => key === undefined || provider.isCanonicalSignature?.(key, each) !== false
  return !isCanonical(signature) && isCanonical(low) ? low : signature
}

/** Caches the result for each identity, because every signature of an Ed25519 identity needs it. */
const p256Identities = new WeakMap<Uint8Array, boolean>()

/** Looks for the key's prefix in the certificate, because a browser has no parser for it. */
function hasP256Key(identity: Uint8Array): boolean {
  if (!p256Identities.has(identity)) {
    const base64 = /CERTIFICATE-----([^-]*)/.exec(utf8Text(identity))?.[1]?.replace(/[^A-Za-z0-9+/]/g, '') ?? ''
    // Whole groups of four characters always decode.
    const certificate = fromBase64(base64.slice(0, base64.length & ~3))
    p256Identities.set(identity, toHex(certificate).includes(toHex(SPKI)))
  }
  return p256Identities.get(identity)!
}
