// The plain evaluation of principals in release 0.4. Its verdicts decide validity, so the fast one must never differ from it.

import type { Principal } from '@heddle/api/identity'
import { pemBlock } from '@heddle/api/internal/model/pem'
import { MAX_COMBINED_PRINCIPAL_DEPTH, MAX_COMBINED_PRINCIPALS } from '@heddle/api/internal/model/protocol-limits'
import {
  CombinedPrincipal,
  MSPIdentityAnonymity,
  MSPIdentityAnonymityType,
  MSPPrincipalClassification,
  MSPRole,
  OrganizationUnit,
  SerializedIdentity,
} from '@heddle/api/model'
import { isSameApartFromS } from '../../../src/msp/certificate-signature.ts'
import { sameBytes } from '../../../src/msp/chain.ts'
import { certificateOutline } from '../../../src/msp/fast-certificate-parser.ts'
import type { X509Identity } from '../../../src/msp/x509-identity.ts'
import type { X509Msp } from '../../../src/msp/x509-msp.ts'

/** Returns whether an identity that is valid in its MSP satisfies a principal. */
type PrincipalCheck = (identity: X509Identity, msp: X509Msp) => boolean

const NONE = new Uint8Array(0)

const never: PrincipalCheck = () => false

/** Compiles a principal into a check. No identity satisfies a malformed principal or one of an unknown type. */
export function compilePrincipal(principal: Principal): PrincipalCheck {
  try {
    return compile(principal, 0, { left: MAX_COMBINED_PRINCIPALS })
  } catch {
    return never
  }
}

function compile(
  { principalClassification: kind, principal: bytes }: Principal,
  depth: number,
  parts: { left: number },
): PrincipalCheck {
  if (depth > MAX_COMBINED_PRINCIPAL_DEPTH || --parts.left < 0) return never
  switch (kind) {
    case MSPPrincipalClassification.ROLE: {
      const { mspIdentifier, role } = MSPRole.decode(bytes)
      if (role < 0 || role > 4) return never
      const bit = 1 << role
      return (identity) => identity.mspId === mspIdentifier && (identity.roles & bit) !== 0
    }
    case MSPPrincipalClassification.ORGANIZATION_UNIT: {
      const unit = OrganizationUnit.decode(bytes)
      return (identity) =>
        identity.mspId === unit.mspIdentifier &&
        identity.organizationalUnits.includes(unit.organizationalUnitIdentifier) &&
        sameBytes(identity.certifiers, unit.certifiersIdentifier)
    }
    case MSPPrincipalClassification.IDENTITY: {
      const wanted = SerializedIdentity.decode(bytes)
      // Cached per MSP, because normalizing the certificate requires a signature verification.
      const certificates = new WeakMap<X509Msp, Uint8Array>()
      const outline = certificateOutline(pemBlock(wanted.idBytes).bytes)
      if (outline === undefined) return never
      return (identity, msp) => {
        // A policy can list thousands of certificates, so only the one that may match is validated.
        if (identity.mspId !== wanted.mspid || !isSameApartFromS(outline, identity.certificate)) return false
        let certificate = certificates.get(msp)
        if (certificate === undefined) {
          certificate = msp.certificateIn(wanted.idBytes) ?? NONE
          certificates.set(msp, certificate)
        }
        return sameBytes(certificate, identity.certificate.raw)
      }
    }
    case MSPPrincipalClassification.ANONYMITY: {
      // An X.509 identity is never anonymous.
      const nominal = MSPIdentityAnonymity.decode(bytes).anonymityType === MSPIdentityAnonymityType.NOMINAL
      return () => nominal
    }
    case MSPPrincipalClassification.COMBINED: {
      const { principals } = CombinedPrincipal.decode(bytes)
      if (principals.length === 0) return never
      const checks = principals.map((part) => compile(part, depth + 1, parts))
      return (identity, msp) => checks.every((check) => check(identity, msp))
    }
    default:
      return never
  }
}
