import { BytesCache } from '@heddle/api/internal/model/bytes-cache'
import { pemBlock } from '@heddle/api/internal/model/pem'
import { MAX_CRL_ELEMENTS, MAX_PEM_CHARS } from '@heddle/api/internal/model/protocol-limits'
import { splitRevocationLists } from '@heddle/api/internal/model/revocation-lists'
import { CertificateList } from '@peculiar/asn1-x509'
import { bytesOf, parseDer } from '../crypto/asn1.ts'
import { Oid, readAuthorityKeyId, readExtensions, readSerialNumber } from './certificate.ts'
import { fastParseRevocationList, type RevocationList } from './fast-crl-parser.ts'

export type { RevocationList } from './fast-crl-parser.ts'

/** Parsed lists, by their bytes. All nodes and channel configs of a process see the same lists. */
const caches = { usual: new BytesCache<RevocationList>(16), unusual: new BytesCache<RevocationList>(16) }

/**
 * Parses a PEM or DER revocation list. A list without nextUpdate, which RFC 5280 requires, is rejected, because the
 * library would miss its entries.
 *
 * @throws CryptoError
 */
export function parseRevocationList(bytes: Uint8Array): RevocationList {
  const raw = derOfRevocationList(bytes)
  const known = caches.unusual.get(raw) ?? parseUsualRevocationList(raw)
  if (known !== undefined) return known
  const list = readRevocationList(Uint8Array.from(raw))
  caches.unusual.set(raw, list)
  return list
}

/** Parses a list in DER, or returns undefined if it would need the slow path. */
export function parseUsualRevocationList(raw: Uint8Array): RevocationList | undefined {
  const known = caches.usual.get(raw)
  if (known !== undefined) return known
  const list = fastParseRevocationList(Uint8Array.from(raw))
  if (list !== undefined) caches.usual.set(raw, list)
  return list
}

/** Returns the DER of a list that is given in PEM or DER. Throws CRYPTO_BAD_PEM. */
export function derOfRevocationList(bytes: Uint8Array): Uint8Array {
  return bytes[0] === 0x2d ? pemBlock(bytes, 'X509 CRL').bytes : bytes
}

/**
 * Returns whether the lists in a file (PEM or DER) have the same issuer as an older list and revoke everything that it does.
 * Superseded lists are dropped, or each revocation would add all earlier ones to the channel config again.
 */
export function supersedes(newer: Uint8Array, older: Uint8Array): boolean {
  try {
    const { authorityKeyId, revoked } = parseRevocationList(older)
    if (authorityKeyId === undefined) return false
    const lists = splitRevocationLists(newer)
      .map(parseRevocationList)
      .filter((list) => list.authorityKeyId !== undefined && Buffer.compare(list.authorityKeyId, authorityKeyId) === 0)
    return lists.length > 0 && [...revoked].every((serial) => lists.some((list) => list.revoked.has(serial)))
  } catch {
    return false
  }
}

/** Returns the serial numbers in a list (PEM) that is too long to be parsed, or undefined for any other text. It is for a CA's own files. */
export function entriesOfOverlongList(pem: string): ReadonlySet<string> | undefined {
  if (pem.length <= MAX_PEM_CHARS || splitRevocationLists(pem).length > 1) return undefined
  return fastParseRevocationList(Buffer.from(pem.replaceAll(/-----.*-----/g, ''), 'base64'), { hasLimits: false })?.revoked
}

/** Parses a list with the general X.509 library, at about 0.1 ms per entry. This is the slow path of `parseRevocationList`. */
export function readRevocationList(raw: Uint8Array): RevocationList {
  const { tbsCertList, tbsCertListRaw, signatureAlgorithm, signature } = parseDer(
    raw,
    CertificateList,
    'revocation list',
    MAX_CRL_ELEMENTS,
  )
  const extensions = readExtensions(tbsCertList.crlExtensions ?? [])
  return {
    raw,
    tbs: bytesOf(tbsCertListRaw!),
    signatureAlgorithm: signatureAlgorithm.algorithm,
    signature: bytesOf(signature),
    revoked: new Set((tbsCertList.revokedCertificates ?? []).map(({ userCertificate }) => readSerialNumber(userCertificate))),
    authorityKeyId: readAuthorityKeyId(extensions),
    hasAuthorityKeyExtension: extensions.has(Oid.AUTHORITY_KEY_ID),
  }
}
