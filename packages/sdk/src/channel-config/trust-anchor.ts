import { readCertificate } from '@heddle/api/internal/model/pem'
import { sha256Hex } from '@heddle/api/model'

/**
 * Identifies a CA by the subject and public key of its PEM certificate, which stay the same when the certificate is
 * renewed. Bytes that are not a certificate are identified by their fingerprint.
 */
export function trustAnchorOf(certificate: Uint8Array): string {
  try {
    const { subject, publicKey } = readCertificate(certificate)
    return `${subject.replaceAll('\n', ', ')} ${fingerprint(publicKey.export({ type: 'spki', format: 'der' }))}`
  } catch {
    return fingerprint(certificate)
  }
}

export function fingerprint(bytes: Uint8Array): string {
  return `sha256:${sha256Hex(bytes).slice(0, 16)}`
}
