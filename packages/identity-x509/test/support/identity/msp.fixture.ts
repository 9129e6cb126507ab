import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import { CertificateAuthority } from '../../../src/ca/certificate-authority.ts'
import type { AuthorityEnvironment, Enrollment, EnrollmentRole } from '../../../src/ca/certification.ts'
import { type MspDefinition, mspConfig } from '../../../src/ca/msp-definition.ts'
import { X509IdentityProvider } from '../../../src/msp/x509-identity-provider.ts'
import { InlineSignaturePool } from '../../../src/signature-pool/inline-signature-pool.ts'
import { seededAuthority } from '../pki/ca/seeded-authority.fixture.ts'

export const provider = new X509IdentityProvider(new InlineSignaturePool())

export function rootAuthority(name = 'ca.org1', environment: AuthorityEnvironment = seededAuthority(name)): CertificateAuthority {
  return CertificateAuthority.createRoot({ commonName: name, organization: 'org1' }, environment)
}

export function membershipOf(...definitions: readonly MspDefinition[]) {
  return provider.createMembership(definitions.map(mspConfig))
}

let counter = 0

export function enroll(authority: CertificateAuthority, role: EnrollmentRole = 'client'): Enrollment {
  return authority.issue({ enrollmentId: `user${counter++}`, role })
}

export function serialized(enrollment: { readonly certificate: string }, mspId = 'Org1MSP'): Uint8Array {
  return serializeIdentity(mspId, enrollment.certificate)
}
