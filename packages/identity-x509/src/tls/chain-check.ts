import { CryptoError, IdentityError } from '@heddle/api/identity'
import { issuerKeyCost, parseCost } from '../msp/check-cost.ts'
import { certificateOutline, parsePublicKey } from '../msp/fast-certificate-parser.ts'
import { checkImportable } from '../msp/importable-key.ts'
import { MAX_TLS_CHAIN_MS } from '../msp/limits.ts'

/** OpenSSL parses far faster than the library that `parseCost` estimates, but it also compares each name with each constraint. */
const PARSE_SHARE = 0.25

/**
 * Checks that OpenSSL can load and verify the DER certificates of a TLS handshake quickly. This does not decide whether they are trusted.
 *
 * @throws CryptoError CRYPTO_BAD_DER, CRYPTO_BAD_KEY; IdentityError IDENTITY_TOO_EXPENSIVE
 */
export function checkChain(certificates: Iterable<Uint8Array>): void {
  let costMs = 0
  for (const certificate of certificates) {
    const outline = certificateOutline(certificate)
    if (outline === undefined) throw new CryptoError('CRYPTO_BAD_DER', "the remote side's TLS certificate is not in DER", {})
    const key = parsePublicKey(outline.spki)
    if (key === undefined)
      throw new CryptoError('CRYPTO_BAD_KEY', "a key in the remote side's TLS certificates has parameters of its own", {})
    checkImportable(key)
    costMs += issuerKeyCost(key) + PARSE_SHARE * parseCost(outline, true)
    if (costMs > MAX_TLS_CHAIN_MS)
      throw new IdentityError(
        'IDENTITY_TOO_EXPENSIVE',
        "the remote side's TLS certificates would take too long to check; it needs a shorter chain, faster keys or fewer names",
        { costMs: Math.ceil(costMs), limitMs: MAX_TLS_CHAIN_MS, contributor: 'the TLS certificates' },
      )
  }
}
