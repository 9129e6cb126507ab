import { createHash } from 'node:crypto'
import { IdentityError } from '@heddle/api/identity'
import { pemBlock } from '@heddle/api/internal/model/pem'
import type { FabricMSPConfig } from '@heddle/api/model'
import { type Certificate, parseCertificate } from './certificate.ts'
import { isEcdsaSignature, mayHaveSigned, withLowS } from './certificate-signature.ts'
import { findChains, mayIssue, sameBytes, type TrustPool, trustPool } from './chain.ts'
import { constraintCost } from './check-cost.ts'
import { type CertificateOutline, hex } from './fast-certificate-parser.ts'
import type { IssuerSignatures } from './issuer-signatures.ts'
import { parseRevocationList, type RevocationList } from './revocation-list.ts'

/** Maps the values of `identity_identifier_hash_function` to Node's hash names. */
const HASH_FUNCTIONS: Readonly<Record<string, string>> = {
  SHA256: 'sha256',
  SHA384: 'sha384',
  SHA3_256: 'sha3-256',
  SHA3_384: 'sha3-384',
}

export function badConfig(mspId: string, reason: string, cause?: unknown): IdentityError {
  const detail = cause instanceof Error ? `: ${cause.message}` : ''
  return new IdentityError(
    'IDENTITY_BAD_MSP_CONFIG',
    `MSP ${mspId || '(no name)'}: ${reason}${detail}`,
    { mspId, reason },
    { cause },
  )
}

/** A certificate in low-S form with its unique chain, which starts with the certificate itself. */
export interface TrustedCertificate {
  readonly certificate: Certificate
  readonly chain: readonly Certificate[]
}

/**
 * The CAs of one MSP: its roots, intermediates and revocation lists, and the chains that they allow. The rules are
 * those of Fabric's msp/mspimplsetup.go and mspimplvalidate.go.
 */
export class MspAuthorities {
  readonly mspId: string
  readonly signatures: IssuerSignatures
  /** What the name constraints of the CAs add to the check of a certificate, in estimated milliseconds. */
  readonly constraintCost: number
  private readonly pool: TrustPool
  private readonly revocationLists: readonly RevocationList[]
  /** The reason why the MSP rejects every identity, if it does. */
  readonly closed: string | undefined
  /** The CAs that issued another CA. They may not issue member certificates. */
  private readonly internal: readonly Certificate[]
  private readonly hash: string

  /** Throws IdentityError (IDENTITY_BAD_MSP_CONFIG). */
  constructor(config: FabricMSPConfig, signatures: IssuerSignatures) {
    const mspId = config.name
    this.mspId = mspId
    this.signatures = signatures
    const family = config.cryptoConfig?.signatureHashFamily || 'SHA2'
    if (family !== 'SHA2') throw badConfig(mspId, `signature hash family ${family} is not supported, only SHA2`)
    const hashName = config.cryptoConfig?.identityIdentifierHashFunction || 'SHA256'
    const hash = HASH_FUNCTIONS[hashName]
    if (hash === undefined) throw badConfig(mspId, `unknown identity identifier hash function ${hashName}`)
    this.hash = hash

    if (config.rootCerts.length === 0) throw badConfig(mspId, 'it has no root certificate')
    const load = (pem: Uint8Array, what: string): Certificate => parsePem(mspId, pem, what)
    const roots = config.rootCerts.map((pem, i) => load(pem, `root certificate ${i}`))
    const intermediates = config.intermediateCerts.map((pem, i) => load(pem, `intermediate certificate ${i}`))
    // Chains use CA certificates in low-S form. Normalizing them takes a first pass over the original certificates.
    const first = trustPool(roots, intermediates)
    const lowRoots = roots.map((root, i) => {
      // Roots are trusted as given. Only an ECDSA signature must be the root's own, because it is normalized to low S.
      if (!mayIssue(root) || (isEcdsaSignature(root.signatureAlgorithm) && !signatures.verify(root, root.publicKey)))
        throw badConfig(mspId, `root certificate ${i} is not a self-signed CA certificate that may sign certificates`)
      return withLowS(root, root.publicKey)
    })
    const lowIntermediates = intermediates.map((certificate, i) => {
      // A root may also be listed here, as in a full chain file. The loop below checks that it is a trusted root.
      if (mayIssue(certificate) && signatures.verify(certificate, certificate.publicKey))
        return withLowS(certificate, certificate.publicKey)
      const chain = this.uniqueChain(certificate, first)
      if (chain?.[1] === undefined) throw badConfig(mspId, `intermediate certificate ${i} has no unique valid chain to a root`)
      return withLowS(certificate, chain[1].publicKey)
    })
    this.pool = trustPool(lowRoots, lowIntermediates)
    this.constraintCost = constraintCost([...this.pool.roots, ...this.pool.intermediates])

    this.revocationLists = config.revocationList.map((bytes, i) => {
      try {
        return parseRevocationList(bytes)
      } catch (error) {
        throw badConfig(mspId, `revocation list ${i} cannot be parsed`, error)
      }
    })
    const withoutIssuer = this.revocationLists.findIndex(({ hasAuthorityKeyExtension }) => !hasAuthorityKeyExtension)
    if (withoutIssuer >= 0)
      this.closed = `revocation list ${withoutIssuer} does not identify its issuer: it has no authority key identifier (openssl ca -gencrl writes one with -crlexts)`
    const internal: Certificate[] = []
    for (const authority of [...lowRoots, ...lowIntermediates]) {
      const name = authority.subject.commonName
      if (!authority.isCA) throw badConfig(mspId, `${name} is not a CA certificate`)
      if (authority.subjectKeyId === undefined) throw badConfig(mspId, `CA ${name} has no subject key identifier`)
      const chain = this.uniqueChain(authority, this.pool)
      if (chain === undefined) throw badConfig(mspId, `CA ${name} has no unique valid chain`)
      if (chain.length > 1 && this.isRevoked(chain)) throw badConfig(mspId, `CA ${name} is revoked`)
      internal.push(...chain.slice(1))
    }
    this.internal = internal
    this.checkTlsAuthorities(config)
  }

  private uniqueChain(certificate: Certificate, pool: TrustPool, onTooLong?: () => void): Certificate[] | undefined {
    const chains = findChains(certificate, pool, this.signatures, onTooLong)
    return chains.length === 1 ? chains[0] : undefined
  }

  /** Returns whether one of the CAs signed the certificate, which every member certificate requires. */
  isSignedByCa(outline: CertificateOutline): boolean {
    return this.possibleIssuers(outline).some(({ publicKey }) => this.signatures.verify(outline, publicKey))
  }

  /** Returns the CAs against whose keys a certificate's signature must be verified. */
  possibleIssuers(outline: CertificateOutline): Certificate[] {
    return [...this.pool.roots, ...this.pool.intermediates].filter(
      ({ subject, publicKey }) => sameBytes(subject.raw, outline.issuer) && mayHaveSigned(publicKey, outline),
    )
  }

  /** Returns the revocation lists that `isRevoked` still has to verify for a certificate of this issuer. */
  unverifiedLists({ serialNumber }: CertificateOutline, issuer: Certificate): RevocationList[] {
    const serial = hex(serialNumber)
    return this.revocationLists.filter(
      (list) =>
        list.revoked.has(serial) && namesIssuer(list, issuer) && this.signatures.known(list, issuer.publicKey) === undefined,
    )
  }

  /** Validates the chain of a member's certificate. Throws IdentityError (IDENTITY_NOT_TRUSTED). */
  chainOf(parsed: Certificate): TrustedCertificate {
    const limit: { protocolLimit?: string } = {}
    const untrusted = (reason: string): IdentityError =>
      new IdentityError('IDENTITY_NOT_TRUSTED', `MSP ${this.mspId} does not trust ${describe(parsed)}: ${reason}`, {
        mspId: this.mspId,
        subject: parsed.subject.commonName,
        serialNumber: parsed.serialNumber,
        reason,
        ...limit,
      })
    if (parsed.isCA) throw untrusted('a CA certificate cannot be used as an identity')
    const chain = this.uniqueChain(parsed, this.pool, () => {
      limit.protocolLimit = 'MAX_CHAIN_CERTIFICATES'
    })
    const issuer = chain?.[1]
    if (chain === undefined || issuer === undefined) throw untrusted('there is no unique valid chain to a root')
    if (this.internal.some((authority) => sameBytes(authority.raw, issuer.raw)))
      throw untrusted(`its issuer ${issuer.subject.commonName} has intermediate CAs and may not issue member certificates itself`)
    const certificate = withLowS(parsed, issuer.publicKey)
    return { certificate, chain: [certificate, ...chain.slice(1)] }
  }

  /**
   * Returns whether the first certificate of the chain is on a revocation list that its direct issuer signed. If any
   * list does not identify its issuer, this cannot be decided, and every identity is rejected, as in Fabric.
   *
   * @throws IdentityError IDENTITY_BAD_MSP_CONFIG
   */
  isRevoked(chain: readonly Certificate[]): boolean {
    if (this.closed !== undefined) throw badConfig(this.mspId, this.closed)
    const [certificate, issuer] = chain
    if (certificate === undefined || issuer === undefined) return false
    return this.revocationLists.some((list) => list.revoked.has(certificate.serialNumber) && this.isSignedBy(list, issuer))
  }

  /** Returns the certificates that the MSP's CAs have revoked, each as the key identifier of its issuer and its serial number. */
  revocations(): string[] {
    return this.revocationLists.flatMap((list) => {
      if (![...this.pool.roots, ...this.pool.intermediates].some((issuer) => this.isSignedBy(list, issuer))) return []
      const keyId = Buffer.from(list.authorityKeyId!).toString('hex')
      return Array.from(list.revoked, (serialNumber) => `${keyId} ${serialNumber}`)
    })
  }

  private isSignedBy(list: RevocationList, issuer: Certificate): boolean {
    return namesIssuer(list, issuer) && this.signatures.verify(list, issuer.publicKey)
  }

  /** TLS CAs do not affect identities, but an invalid one is rejected, as in Fabric. */
  private checkTlsAuthorities(config: FabricMSPConfig): void {
    const load = (pem: Uint8Array): Certificate => parsePem(config.name, pem, 'a TLS CA certificate')
    const pool = trustPool(config.tlsRootCerts.map(load), config.tlsIntermediateCerts.map(load))
    for (const authority of [...pool.roots, ...pool.intermediates]) {
      const name = authority.subject.commonName
      if (!authority.isCA || authority.subjectKeyId === undefined)
        throw badConfig(config.name, `TLS certificate ${name} is not a CA certificate with a subject key identifier`)
      const chain = this.uniqueChain(authority, pool)
      if (chain === undefined) throw badConfig(config.name, `TLS CA ${name} has no unique valid chain`)
      if (chain.length > 1 && this.isRevoked(chain)) throw badConfig(config.name, `TLS CA ${name} is revoked`)
    }
  }

  /** Returns the hex digest of a certificate, which identifies an identity within its MSP. */
  fingerprint(certificate: Certificate): string {
    return createHash(this.hash).update(certificate.raw).digest('hex')
  }

  /** Returns the certifiers identifier: the hash of a chain without its leaf. */
  certifiersOf(authorities: readonly Certificate[]): Uint8Array {
    const hash = createHash(this.hash)
    for (const authority of authorities) hash.update(authority.raw)
    return hash.digest()
  }

  /**
   * Returns the certifiers identifier for the CA certificate that an organizational unit names. Throws
   * IDENTITY_BAD_MSP_CONFIG.
   */
  certifiersFor(pem: Uint8Array, what: string): Uint8Array {
    const parsed = parsePem(this.mspId, pem, what)
    const known = [...this.pool.roots, ...this.pool.intermediates].find((authority) => sameBytes(authority.tbs, parsed.tbs))
    if (known === undefined) throw badConfig(this.mspId, `the certificate of ${what} is not one of its CA certificates`)
    if (this.pool.roots.includes(known)) return this.certifiersOf([known])
    const chain = this.uniqueChain(known, this.pool)
    if (chain === undefined || this.internal.includes(known))
      throw badConfig(this.mspId, `the certificate of ${what} does not belong to a CA that issues member certificates`)
    return this.certifiersOf(chain)
  }
}

function namesIssuer({ authorityKeyId }: RevocationList, { subjectKeyId }: Certificate): boolean {
  return authorityKeyId !== undefined && subjectKeyId !== undefined && sameBytes(authorityKeyId, subjectKeyId)
}

/** Formats a certificate as "subject (serial number)" for messages. */
export function describe(certificate: Certificate): string {
  return `${certificate.subject.commonName || 'a certificate without a name'} (serial number ${certificate.serialNumber})`
}

/** Throws IDENTITY_BAD_MSP_CONFIG. */
export function parsePem(mspId: string, pem: Uint8Array, what: string): Certificate {
  try {
    return parseCertificate(pemBlock(pem).bytes)
  } catch (error) {
    throw badConfig(mspId, `${what} cannot be parsed`, error)
  }
}
