import { createHash } from 'node:crypto'
import { unlessRefused } from '@heddle/api/internal/model/errors'
import { encodePem, pemBlocks, readCertificate } from '@heddle/api/internal/model/pem'
import { Oid } from '@heddle/identity-x509/internal/msp/certificate-fields'
import {
  type CertificateOutline,
  certificateOutline,
  extensionsOf,
  hex,
  parsePublicKey,
} from '@heddle/identity-x509/internal/msp/fast-certificate-parser'

/**
 * A TLS server sends the names of all its client CAs in one list of at most 64 KiB, and every handshake fails if they do not fit. The members
 * get this part of the list. The rest is for the CAs in the node's own configuration.
 */
const MAX_NAME_BYTES = 48 * 1024
/** Each name in the list is preceded by its length. */
const LENGTH_BYTES = 2
/** The hashes from which CAs derive key identifiers (RFC 5280, 4.2.1.2, and RFC 7093). */
const KEY_ID_HASHES = ['sha1', 'sha256', 'sha384', 'sha512']
/** A hash may be truncated to this length. With a shorter one, an impostor could search for a key with the same identifier. */
const MIN_KEY_ID_BYTES = 20

/** The TLS CAs of one member of a channel, in PEM. An entry may hold several certificates. */
export interface MemberAuthorities {
  readonly mspId: string
  readonly pems: readonly string[]
}

/**
 * Returns the CAs that a listener with mutual TLS accepts, and the members that have further ones. Each member gets an equal share of the
 * list of names, so that none can lock the others out with long names, which would also keep them from removing it.
 */
export function clientAuthoritiesOf(members: readonly MemberAuthorities[]): { accepted: string[]; overShare: string[] } {
  // A member usually has the same CAs on all of its channels.
  const distinct = new Map(members.map((member) => [member.pems.join('\n'), member]))
  const accepted: Listed[] = []
  const overShare = new Set<string>()
  for (const { mspId, pems } of distinct.values()) {
    let room = MAX_NAME_BYTES / distinct.size
    for (const { kind, bytes } of pems.flatMap((pem) => unlessRefused(() => pemBlocks(pem)) ?? [])) {
      const outline = kind === 'CERTIFICATE' ? certificateOutline(bytes) : undefined
      if (outline === undefined) continue
      const { subject } = outline
      if (LENGTH_BYTES + subject.length > room) {
        overShare.add(mspId)
        continue
      }
      room -= LENGTH_BYTES + subject.length
      accepted.push({ mspId, outline })
    }
  }
  // They are encoded again, so that OpenSSL finds no certificate in the text that was not counted.
  const pems = genuineFirst(accepted).map(({ raw }) => encodePem('CERTIFICATE', raw))
  return { accepted: [...new Set(pems)], overShare: [...overShare] }
}

interface Listed {
  readonly mspId: string
  readonly outline: CertificateOutline
}

/**
 * OpenSSL tries only the first CA whose name and key identifier fit a client's certificate. A member could therefore lock out the clients
 * of another by listing an imitation of its CA. An imitation with another key cannot derive the same identifier from that key, and one
 * with the same key cannot be signed by it. The certificates that pass both tests come first, and then those that pass the first, which
 * is all that an intermediate CA can do.
 */
function genuineFirst(listed: readonly Listed[]): CertificateOutline[] {
  const [first, second, last]: [CertificateOutline[], CertificateOutline[], CertificateOutline[]] = [[], [], []]
  for (const sameKey of Map.groupBy(listed, ({ outline }) => hex(parsePublicKey(outline.spki)?.bits ?? outline.spki)).values()) {
    // A member could list many keys that are slow to verify with, so signatures are checked only where two members claim a key.
    const isDisputed = sameKey.some(({ mspId }) => mspId !== sameKey[0]!.mspId)
    for (const { outline } of sameKey) {
      if (!hasDerivedKeyId(outline)) last.push(outline)
      else if (isDisputed && !isSelfSigned(outline)) second.push(outline)
      else first.push(outline)
    }
  }
  return [...first, ...second, ...last]
}

function hasDerivedKeyId({ spki, rest }: CertificateOutline): boolean {
  const key = parsePublicKey(spki)
  // The identifier follows the tag and the length of an OCTET STRING.
  const keyId = extensionsOf(rest)?.get(Oid.SUBJECT_KEY_ID)?.value.subarray(2)
  if (key === undefined || keyId === undefined || keyId.length < MIN_KEY_ID_BYTES) return false
  return KEY_ID_HASHES.some((hash) =>
    [key.bits, spki].some((input) => createHash(hash).update(input).digest().subarray(0, keyId.length).equals(keyId)),
  )
}

function isSelfSigned({ raw }: CertificateOutline): boolean {
  try {
    // An imitation could hold the genuine certificate as PEM text in an extension, which would be read in place of the bare DER.
    const certificate = readCertificate(encodePem('CERTIFICATE', raw))
    return certificate.verify(certificate.publicKey)
  } catch {
    return false
  }
}
