// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/identity-x509`: the identity plugin for Fabric's X.509 MSPs, and the certificate authority that CA plugins can build on.

export { CertificateAuthority } from './ca/certificate-authority.ts'
export type { SubjectName } from './ca/certificate-encoding.ts'
export type {
  AuthorityEnvironment,
  AuthorityOptions,
  AuthorityRecord,
  CertificateContent,
  Enrollment,
  EnrollmentOptions,
  EnrollmentRole,
  IssuedCertificate,
  Registration,
} from './ca/certification.ts'
export { CaError } from './ca/errors.ts'
export { type NewKey, newKeyFor, signerOfKey } from './ca/own-key.ts'
export { isRenewalDue, type PresentedCertificate, presentedCertificate } from './ca/presented-certificate.ts'
export { type CertificationRequest, readSigningRequest } from './ca/signing-request.ts'
export type { CryptoChoice } from './crypto/providers.ts'
export type { SignatureScheme } from './msp/signature-scheme.ts'
export {
  type X509IdentityOptions,
  X509IdentityProvider,
  x509Identity,
  x509Identity as default,
} from './msp/x509-identity-provider.ts'
