import { CryptoError, IdentityError } from '@heddle/api/identity'
import { overload } from '@heddle/api/internal/transport/overload'
import { Oid } from '../msp/certificate-fields.ts'
import { issuerKeyCost } from '../msp/check-cost.ts'
import { certificateOutline, extensionsOf, parsePublicKey } from '../msp/fast-certificate-parser.ts'
import { checkImportable } from '../msp/importable-key.ts'
import { COSTLY_TLS_CHAIN_SHARE, MAX_TLS_CHAIN_MS, ORDINARY_TLS_CHAIN_MS } from '../msp/limits.ts'

// The work of OpenSSL 3.5, in milliseconds. It is counted in bytes and not in ASN.1 elements, because OpenSSL also reads lax encodings,
// in which elements could hide from a count. The densest input takes about three times as long, but such prices would refuse honest chains.

/** Parsing a byte. */
const BYTE_MS = 4e-4
/** Comparing every name with every name constraint, for each pair of their bytes. */
const CONSTRAINT_MS = 2e-6
/** Copying the issuer's name for every CRL distribution point that is relative to it, for each pair of their bytes. */
const DISTRIBUTION_POINT_MS = 2e-5

/**
 * Checks that OpenSSL can load and verify the DER certificates of a TLS handshake quickly. This does not decide whether they are trusted.
 *
 * @returns the estimated work, in milliseconds
 * @throws CryptoError CRYPTO_BAD_DER, CRYPTO_BAD_KEY; IdentityError IDENTITY_TOO_EXPENSIVE
 */
export function checkChain(certificates: Iterable<Uint8Array>): number {
  let [costMs, ownCosts, nameBytes, constraintBytes] = [0, 0, 0, 0]
  for (const certificate of certificates) {
    const outline = certificateOutline(certificate)
    if (outline === undefined) throw new CryptoError('CRYPTO_BAD_DER', "the remote side's TLS certificate is malformed", {})
    const key = parsePublicKey(outline.spki)
    if (key === undefined)
      throw new CryptoError(
        'CRYPTO_BAD_KEY',
        "a key in the remote side's TLS certificates is malformed or has explicit parameters",
        {},
      )
    checkImportable(key)
    const extensions = extensionsOf(outline.rest)
    // If the extensions are in an unusual form, any of them might fill the whole field.
    const bytesOf = (id: string): number =>
      extensions === undefined ? outline.rest.length : (extensions.get(id)?.value.length ?? 0)
    ownCosts += issuerKeyCost(key) + BYTE_MS * certificate.length
    ownCosts += DISTRIBUTION_POINT_MS * bytesOf(Oid.CRL_DISTRIBUTION_POINTS) * outline.issuer.length
    nameBytes += outline.subject.length + bytesOf(Oid.SUBJECT_ALT_NAME)
    constraintBytes += bytesOf(Oid.NAME_CONSTRAINTS)
    costMs = Math.ceil(ownCosts + CONSTRAINT_MS * nameBytes * constraintBytes)
    if (costMs > MAX_TLS_CHAIN_MS)
      throw new IdentityError(
        'IDENTITY_TOO_EXPENSIVE',
        "the remote side's TLS certificates would take too long to check; it needs a shorter chain, faster keys or fewer names",
        { costMs, limitMs: MAX_TLS_CHAIN_MS, contributor: 'the TLS certificates' },
      )
  }
  return costMs
}

let nextCostlyChainAt = 0

/**
 * Sheds the handshakes of clients with costly certificates while the event loop is late. Ordinary ones always pass, and so do a few
 * costly ones each second.
 *
 * @throws IdentityError IDENTITY_OVERLOADED
 */
export function admitChain(costMs: number): void {
  overload.monitor?.poll()
  if (costMs <= ORDINARY_TLS_CHAIN_MS || overload.pressure.delay === 0) return
  if (performance.now() < nextCostlyChainAt) {
    overload.monitor?.countClosedConnection()
    throw new IdentityError('IDENTITY_OVERLOADED', 'the node is too busy to check costly TLS certificates now', { costMs })
  }
  nextCostlyChainAt = performance.now() + costMs / COSTLY_TLS_CHAIN_SHARE
}
