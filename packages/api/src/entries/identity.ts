// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/api/identity`: for identity plugins.

export { CryptoError } from '../model/crypto-error.ts'
export { encodeSignature, toLowS } from '../model/der-signature.ts'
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
export { IdentityError } from '../ports/identity-errors.ts'
export { definePlugin, type PluginContext, type PluginFactory } from '../ports/plugin.ts'
export type { MessageSigner, SignatureCheck, SignatureFormat, SignatureVerifier } from '../ports/signature-format.ts'
