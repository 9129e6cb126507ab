// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/core/plugin/certificate-authority`: for certificate authority plugins.

export { CertificateAuthority } from '../pki/ca/certificate-authority.ts'
export type { CertificateContent, IssuedCertificate } from '../pki/ca/certification.ts'
export { CaError } from '../pki/ca/errors.ts'
export { type NewKey, newKeyFor, signerOfKey } from '../pki/ca/own-key.ts'
export { isRenewalDue, type PresentedCertificate, presentedCertificate } from '../pki/ca/presented-certificate.ts'
export { type CertificationRequest, readSigningRequest } from '../pki/ca/signing-request.ts'
export type {
  AuthorityAddress,
  AuthorityClient,
  AuthorityEndpoint,
  AuthorityHost,
  AuthorityKeys,
  AuthorityServer,
  AuthorityService,
  CertificateSubjects,
  EnrolledMember,
  RegistryEntry,
  RenewalRequest,
  SubjectLocation,
} from '../ports/certificate-authority.ts'
export { definePlugin, type PluginContext, type PluginFactory } from '../ports/plugin.ts'
