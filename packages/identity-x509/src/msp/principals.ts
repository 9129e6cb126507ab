import type { Principal } from '@heddle/api/identity'
import { unlessRefused } from '@heddle/api/internal/model/errors'
import { locatePrincipal } from '@heddle/api/internal/model/messages/msp-principal'
import { pemBlock } from '@heddle/api/internal/model/pem'
import { Reader } from '@heddle/api/internal/model/protobuf/reader'
import {
  MAX_COMBINED_PRINCIPAL_DEPTH,
  MAX_COMBINED_PRINCIPALS,
  MAX_MESSAGE_BYTES,
} from '@heddle/api/internal/model/protocol-limits'
import { MSPIdentityAnonymityType, MSPPrincipalClassification } from '@heddle/api/model'
import { isSameApartFromS } from './certificate-signature.ts'
import { sameBytes } from './chain.ts'
import { type CertificateOutline, certificateOutline } from './fast-certificate-parser.ts'
import type { X509Identity } from './x509-identity.ts'
import type { X509Msp } from './x509-msp.ts'

type Check = (identity: X509Identity, msp: X509Msp) => boolean

const { ROLE, ORGANIZATION_UNIT, IDENTITY, ANONYMITY, COMBINED } = MSPPrincipalClassification
const NONE: Uint8Array = new Uint8Array(0)

/**
 * What a principal requires of an identity. A combined principal requires all that its parts do. No identity satisfies a malformed principal
 * or one of an unknown type.
 *
 * Stored policies can hold millions of hostile principals, so this reads their fields directly, and throws no errors on the way.
 */
export class CompiledPrincipal {
  private mspId: string | undefined
  private roles = 0
  private checks: Check[] | undefined
  private parts = 0
  private readonly isPossible: boolean = false

  constructor({ principalClassification, principal }: Principal) {
    if (principal.length > MAX_MESSAGE_BYTES) return
    const reader = new Reader(principal)
    reader.isQuiet = true
    this.isPossible = this.add(principalClassification, reader, 0) && reader.failure === undefined
  }

  /** @param identity one that is valid in its MSP */
  isSatisfiedBy(identity: X509Identity, msp: X509Msp): boolean {
    if (!this.isPossible || (this.mspId ?? identity.mspId) !== identity.mspId) return false
    return (identity.roles & this.roles) === this.roles && this.checks?.every((check) => check(identity, msp)) !== false
  }

  /** Adds the requirements of the principal under the reader. Returns false if they can never be met. */
  private add(kind: number, reader: Reader, depth: number): boolean {
    if (depth > MAX_COMBINED_PRINCIPAL_DEPTH || ++this.parts > MAX_COMBINED_PRINCIPALS) return false
    if (kind === COMBINED) return this.addParts(reader, depth)
    // The fields of MSPRole, OrganizationUnit, SerializedIdentity and MSPIdentityAnonymity.
    let mspId = ''
    let unit = ''
    let type = 0
    let bytes = NONE
    while (reader.pos < reader.end) {
      const tag = reader.tag()
      if (tag === 0x0a && kind !== ANONYMITY) mspId = reader.string()
      else if (tag === 0x12 && kind === ORGANIZATION_UNIT) unit = reader.string()
      else if (tag === (kind === ANONYMITY ? 0x08 : 0x10)) type = reader.varint32()
      else if (tag === (kind === IDENTITY ? 0x12 : 0x1a)) bytes = reader.byteString()
      else reader.skip(tag)
    }
    // An X.509 identity is never anonymous.
    if (kind === ANONYMITY) return type === MSPIdentityAnonymityType.NOMINAL
    if (kind === ROLE && type <= 4) this.roles |= 1 << type
    else if (kind === ORGANIZATION_UNIT || kind === IDENTITY) {
      this.checks ??= []
      this.checks.push(kind === IDENTITY ? hasCertificate(bytes) : isInUnit(unit, bytes))
    } else return false
    this.mspId ??= mspId
    return this.mspId === mspId
  }

  private addParts(reader: Reader, depth: number): boolean {
    const before = this.parts
    while (reader.pos < reader.end) {
      const tag = reader.tag()
      if (tag === 0x0a) {
        const part = locatePrincipal(reader)
        const { pos, end } = reader
        reader.pos = part.start
        reader.end = part.end
        if (!this.add(part.kind, reader, depth + 1)) return false
        reader.pos = pos
        reader.end = end
      } else reader.skip(tag)
    }
    return this.parts > before
  }
}

function isInUnit(unit: string, certifiers: Uint8Array): Check {
  return (identity) => identity.organizationalUnits.includes(unit) && sameBytes(identity.certifiers, certifiers)
}

/** A policy can list thousands of certificates, so one is parsed only if it is long enough to match, and validated only if it may match. */
function hasCertificate(pem: Uint8Array): Check {
  let wanted: CertificateOutline | false | undefined
  return ({ certificate }, msp) => {
    if (pem.length < certificate.tbs.length) return false
    wanted ??= unlessRefused(() => certificateOutline(pemBlock(pem).bytes)) ?? false
    if (!wanted || !isSameApartFromS(wanted, certificate)) return false
    // Normalizing changes only S. Without this, a policy could make the MSP validate any number of variants of one certificate.
    if (
      !sameBytes(wanted.raw, certificate.raw) &&
      !sameBytes(wanted.outerAlgorithm, certificateOutline(certificate.raw)!.outerAlgorithm)
    )
      return false
    return msp.isCertificate(pem, wanted.raw, certificate)
  }
}
