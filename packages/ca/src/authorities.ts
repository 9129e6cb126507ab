import type { AuthorityHost, AuthorityKeys } from '@heddle/api/certificate-authority'
import { CertificateAuthority, presentedCertificate } from '@heddle/identity-x509'
import { normalizeHex } from './registry/records.ts'

/** One of a service's two CAs. */
export interface Authority {
  /** The name that clients pass as `caname`. */
  readonly name: string
  readonly keys: CertificateAuthority
  /** The CA certificate (PEM). */
  readonly certificate: string
  /** The key identifier, normalized as in the registry. */
  readonly aki: string
}

/**
 * An organization's enrollment CA and TLS CA. They share one registry, so an identity that is registered once can
 * obtain both kinds of certificate.
 */
export class Authorities {
  readonly members: Authority
  readonly tls: Authority
  /** See `AuthorityHost.keyType`. */
  readonly keyType: string | undefined

  constructor({ name, enrollment, tls, keyType, environment }: AuthorityHost) {
    const open = (caName: string, keys: AuthorityKeys): Authority => ({
      name: caName,
      keys: CertificateAuthority.restoreRoot({ ...keys, issued: {}, revoked: {}, listNumber: 0 }, environment),
      certificate: keys.certificate,
      aki: normalizeHex(presentedCertificate(keys.certificate).subjectKeyId),
    })
    this.keyType = keyType
    this.members = open(name, enrollment)
    this.tls = open(`tls${name}`, tls)
  }

  /** Finds a CA by name. Dots may be written as dashes, as in Fabric's samples. */
  find(name: string): Authority | undefined {
    return [this.members, this.tls].find((each) => each.name === name || each.name.replaceAll('.', '-') === name)
  }
}
