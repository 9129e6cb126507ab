import { MAX_CHAIN_CERTIFICATES, MAX_CHAIN_SIGNATURE_CHECKS } from '@heddle/api/internal/model/protocol-limits'
import { type Certificate, KeyUsage, Oid } from './certificate.ts'
import type { IssuerSignatures } from './issuer-signatures.ts'
import { allowsNames, hasUnknownConstraints } from './name-constraints.ts'

/** The CA certificates from which chains are built. */
export interface TrustPool {
  readonly roots: readonly Certificate[]
  readonly intermediates: readonly Certificate[]
}

/** Creates a pool without duplicates, which would make a chain appear ambiguous. */
export function trustPool(roots: readonly Certificate[], intermediates: readonly Certificate[]): TrustPool {
  return { roots: distinct(roots), intermediates: distinct(intermediates) }
}

function distinct(certificates: readonly Certificate[]): readonly Certificate[] {
  return [...new Map(certificates.map((each) => [Buffer.from(each.raw).toString('latin1'), each])).values()]
}

/** The supported critical extensions. Any other critical extension makes a certificate unusable (RFC 5280, 4.2). */
const SUPPORTED_CRITICAL_EXTENSIONS: ReadonlySet<string> = new Set([
  Oid.SUBJECT_KEY_ID,
  Oid.KEY_USAGE,
  Oid.SUBJECT_ALT_NAME,
  Oid.BASIC_CONSTRAINTS,
  Oid.CRL_DISTRIBUTION_POINTS,
  Oid.CERTIFICATE_POLICIES,
  Oid.AUTHORITY_KEY_ID,
  Oid.EXTENDED_KEY_USAGE,
  Oid.NAME_CONSTRAINTS,
])

export const sameBytes = (a: Uint8Array, b: Uint8Array): boolean => a === b || Buffer.compare(a, b) === 0

/**
 * Returns all chains from a certificate (first) to a root (last), by the rules of Go's `x509.Verify` with the options
 * of Fabric's MSP:
 *
 * - The verification time is one second after the certificate's notBefore. Expiry therefore never ends trust, but the
 * CAs must have been valid at that time.
 * - An extended key usage, if present, must allow server authentication or any usage.
 * - CAs may constrain the names below them.
 *
 * @param onTooLong called if a chain is given up for its length
 */
export function findChains(
  certificate: Certificate,
  pool: TrustPool,
  signatures: IssuerSignatures,
  onTooLong?: () => void,
): Certificate[][] {
  const time = certificate.notBefore + 1000
  const chains: Certificate[][] = []
  if (pool.roots.some((root) => sameBytes(root.raw, certificate.raw)))
    return isUsable(certificate, time) && allowsUse([certificate]) ? [[certificate]] : []
  let checks = 0

  const extend = (chain: readonly Certificate[]): void => {
    const child = chain.at(-1)!
    for (const [authorities, isRoot] of [
      [pool.roots, true],
      [pool.intermediates, false],
    ] as const) {
      for (const parent of authorities) {
        if (!sameBytes(parent.subject.raw, child.issuer.raw) || !isUsable(parent, time) || !mayIssue(parent, chain.length - 1))
          continue
        if (chain.some((known) => isSameAuthority(known, parent))) continue
        if (++checks > MAX_CHAIN_SIGNATURE_CHECKS || !signatures.verify(child, parent.publicKey)) continue
        const longer = [...chain, parent]
        if (isRoot) chains.push(longer)
        else if (longer.length < MAX_CHAIN_CERTIFICATES) extend(longer)
        else onTooLong?.()
      }
    }
  }
  extend([certificate])
  // Name constraints are slow to parse, so check the certificate's own only after a trusted signature was found.
  if (chains.length === 0 || !isUsable(certificate, time)) return []
  return chains.filter((chain) => allowsUse(chain) && allowsNames(chain))
}

function isUsable(certificate: Certificate, time: number): boolean {
  if (time < certificate.notBefore || time > certificate.notAfter) return false
  if (hasUnknownConstraints(certificate)) return false
  for (const [id, extension] of certificate.extensions)
    if (extension.critical && !SUPPORTED_CRITICAL_EXTENSIONS.has(id)) return false
  return true
}

/** Returns whether a certificate belongs to a CA that may sign certificates. An empty key usage counts as absent. */
export function mayIssue(authority: Certificate, authoritiesBelow = 0): boolean {
  const { isCA, keyUsage = 0 } = authority
  if (!isCA || (keyUsage !== 0 && (keyUsage & KeyUsage.CERT_SIGN) === 0)) return false
  return authority.maxPathLength === undefined || authoritiesBelow <= authority.maxPathLength
}

function isSameAuthority(a: Certificate, b: Certificate): boolean {
  return sameBytes(a.subject.raw, b.subject.raw) && sameBytes(a.publicKey.spki, b.publicKey.spki)
}

function allowsUse(chain: readonly Certificate[]): boolean {
  return chain.every(
    ({ extendedKeyUsage }) =>
      extendedKeyUsage === undefined ||
      extendedKeyUsage.includes(Oid.ANY_EXTENDED_KEY_USAGE) ||
      extendedKeyUsage.includes(Oid.SERVER_AUTH),
  )
}
