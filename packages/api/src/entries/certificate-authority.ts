// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/api/certificate-authority`: for certificate authority plugins.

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
