// The extensions and validity periods of the certificates that a CA issues.

import type { Extension } from '@peculiar/asn1-x509'
import { KeyUsage, Oid } from '../msp/certificate.ts'
import * as encoding from './certificate-encoding.ts'
import type { CertificateContent } from './certification.ts'
import { CaError } from './errors.ts'

export const EXTENSIONS: Readonly<Record<CertificateContent['purpose'], () => Extension[]>> = {
  member: () => [encoding.keyUsage(KeyUsage.DIGITAL_SIGNATURE)],
  tls: () => [
    encoding.keyUsage(KeyUsage.DIGITAL_SIGNATURE | KeyUsage.KEY_ENCIPHERMENT | KeyUsage.KEY_AGREEMENT),
    encoding.extendedKeyUsage(Oid.SERVER_AUTH, Oid.CLIENT_AUTH),
  ],
  authority: () => [encoding.keyUsage(KeyUsage.DIGITAL_SIGNATURE | KeyUsage.CERT_SIGN | KeyUsage.CRL_SIGN)],
}

export function authorityExtensions(maxPathLength: number | undefined, own: Uint8Array, issuer: Uint8Array): Extension[] {
  return [
    encoding.keyUsage(KeyUsage.DIGITAL_SIGNATURE | KeyUsage.CERT_SIGN | KeyUsage.CRL_SIGN),
    encoding.basicConstraints(true, maxPathLength),
    encoding.subjectKeyId(own),
    encoding.authorityKeyId(issuer),
  ]
}

/** The latest time that a certificate can express. It means "no expiry" (RFC 5280, 4.1.2.5). */
const MAX_NOT_AFTER = Date.UTC(9999, 11, 31, 23, 59, 59)

export function checkedValidity(notBefore: number, end: number): { readonly notBefore: number; readonly notAfter: number } {
  const notAfter = Math.min(end, MAX_NOT_AFTER)
  // The negation also catches NaN.
  if (!(notAfter > notBefore))
    throw new CaError('CA_BAD_ARGUMENT', 'the certificate would expire before it becomes valid', { notBefore, notAfter })
  return { notBefore, notAfter }
}

export function floorToSeconds(milliseconds: number): number {
  return Math.floor(milliseconds / 1000) * 1000
}
