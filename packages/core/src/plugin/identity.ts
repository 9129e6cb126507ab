// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/core/plugin/identity`: for identity plugins.

export { encodeSignature, toLowS } from '../adapters/crypto/der-signature.ts'
export type { CryptoChoice } from '../adapters/crypto/providers.ts'
export { IdentityError } from '../adapters/identity/errors.ts'
export { type X509IdentityOptions, X509IdentityProvider } from '../adapters/identity/x509-identity-provider.ts'
export { CryptoError } from '../model/crypto-error.ts'
export type { CryptoProvider, PrivateKey, PublicKey, SignaturePool, VerifyJob } from '../ports/crypto-provider.ts'
export type {
  ExternalKeys,
  Identity,
  IdentityOrigin,
  IdentityProvider,
  KeyReference,
  Membership,
  MembershipRules,
  Principal,
  Role,
  SignedData,
  Signer,
} from '../ports/identity.ts'
export { definePlugin, type PluginContext, type PluginFactory } from '../ports/plugin.ts'
