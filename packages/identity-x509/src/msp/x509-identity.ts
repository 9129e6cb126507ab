import type { Identity } from '@heddle/api'
import type { PublicKey } from '@heddle/api/identity'
import { type Certificate, fabricAttributes } from './certificate.ts'

/** A valid identity of an X.509 MSP. */
export class X509Identity implements Identity {
  readonly mspId: string
  readonly bytes: Uint8Array
  readonly id: string
  readonly publicKey: PublicKey
  readonly organizationalUnits: readonly string[]
  /** The certificate in low-S form. Two identities are equal if these bytes are. */
  readonly certificate: Certificate
  /** The hash of the chain above the certificate, which Fabric calls the certifiers identifier of its organizational units. */
  readonly certifiers: Uint8Array
  /** Bit n is set when the identity has role n of msp.MSPRole. */
  readonly roles: number
  readonly validity: { readonly from: number; readonly until: number }
  private parsedAttributes: Readonly<Record<string, string>> | undefined

  constructor(fields: {
    mspId: string
    bytes: Uint8Array
    id: string
    publicKey: PublicKey
    certificate: Certificate
    certifiers: Uint8Array
    roles: number
    chain: readonly Certificate[]
  }) {
    this.mspId = fields.mspId
    this.bytes = fields.bytes
    this.id = fields.id
    this.publicKey = fields.publicKey
    this.certificate = fields.certificate
    this.certifiers = fields.certifiers
    this.roles = fields.roles
    this.validity = { from: fields.certificate.notBefore, until: Math.min(...fields.chain.map(({ notAfter }) => notAfter)) }
    this.organizationalUnits = fields.certificate.subject.organizationalUnits
  }

  get expiresAt(): number {
    return this.certificate.notAfter
  }

  get attributes(): Readonly<Record<string, string>> {
    this.parsedAttributes ??= fabricAttributes(this.certificate)
    return this.parsedAttributes
  }
}
