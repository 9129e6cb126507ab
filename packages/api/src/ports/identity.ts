import type { PublicKey } from './crypto-provider.ts'
import type { Awaitable } from './lifecycle.ts'
import type { SignatureFormat } from './signature-format.ts'

/** Signs on behalf of one identity. The key may be in a file, in an HSM or in an offline signer. */
export interface Signer {
  readonly mspId: string
  /** The SerializedIdentity that goes into `creator` and `endorser` fields. */
  readonly identity: Uint8Array
  /** Returns a signature over `message`. The signer hashes the message itself. */
  sign(message: Uint8Array): Awaitable<Uint8Array>
}

/** The role of an identity in its organization. Every valid identity is a `member`. */
export type Role = 'member' | 'admin' | 'client' | 'peer' | 'orderer'

/** An immutable identity whose certificate chain, roles and revocation status were validated under one channel configuration. */
export interface Identity {
  readonly mspId: string
  /** The SerializedIdentity, exactly as it was received. */
  readonly bytes: Uint8Array
  /** The key by which identities are deduplicated. Different encodings of the same certificate have the same `id`. */
  readonly id: string
  readonly publicKey: PublicKey
  /** The expiry of the certificate, in milliseconds since the epoch. It is enforced at ingress, not at commit. */
  readonly expiresAt: number
  /** The period in which the certificate and all its issuers are valid, in the same unit. Default: any time until `expiresAt`. */
  readonly validity?: { readonly from: number; readonly until: number }
  readonly organizationalUnits: readonly string[]
  /** The attributes that the certificate authority put in the certificate. */
  readonly attributes: Readonly<Record<string, string>>
}

/** A policy principal (a decoded msp.MSPPrincipal). */
export interface Principal {
  readonly principalClassification: number
  readonly principal: Uint8Array
}

/**
 * Where an identity is checked. A node may refuse the identity of a `request`, which concerns that node alone. On an identity in the
 * `ledger`, every node has to reach a verdict, whatever that costs.
 */
export type IdentityOrigin = 'request' | 'ledger'

/**
 * The MSPs of a channel under one configuration. Results are cached by certificate; each new configuration gets a new
 * Membership.
 */
export interface Membership {
  /**
   * Parses and validates an identity: its MSP must be known, and its certificate must chain to a root, must not be
   * revoked and, if NodeOUs are enabled, must have a role. Expiry is not checked.
   *
   * @throws IdentityError IDENTITY_UNKNOWN_MSP, IDENTITY_MALFORMED, IDENTITY_NOT_TRUSTED, IDENTITY_REVOKED, ...
   */
  identity(serialized: Uint8Array): Identity
  satisfies(identity: Identity, principal: Principal): boolean
  /**
   * Does the slow part of `identity` off the event loop, so that a call which follows at once is quick. It returns undefined if there
   * is no slow part, and it changes no verdict. For a request, it may refuse to do the work. Default: nothing is slow.
   *
   * @throws IdentityError IDENTITY_TOO_EXPENSIVE or IDENTITY_OVERLOADED, as a rejection, and only for a request
   */
  preverify?(serialized: Uint8Array, origin: IdentityOrigin): Promise<void> | undefined
  /**
   * Refuses an identity that is too expensive to check, without checking it. For a request, only the work that remains on this node
   * counts. For the ledger, the work of a node that has not seen the identity counts: orderers ask before they order a transaction.
   * A refusal is no verdict, and validation does not call this method. Default: nothing is refused.
   *
   * @throws IdentityError IDENTITY_TOO_EXPENSIVE
   */
  screen?(serialized: Uint8Array, origin: IdentityOrigin): void
  /**
   * The IDs of the MSPs passed to `createMembership`. A policy that names any other MSP is rejected, because no
   * identity could satisfy it.
   */
  readonly mspIds: readonly string[]
  /**
   * The MSPs whose definition admits no members at all, each mapped to the reason. Core uses this to stop
   * administrators from signing a config update that locks out an MSP. Default: none.
   */
  readonly closedMsps?: ReadonlyMap<string, string>
}

/** The membership rules that depend on a channel's capabilities. */
export interface MembershipRules {
  /** Whether members may have Ed25519 keys, which requires the channel capability V3_0. Default: false. */
  readonly ed25519?: boolean
  /**
   * Whether NodeOUs distinguish only clients and peers, with administrators listed individually in the MSP. This
   * applies below the channel capability V1_4_3. Default: false.
   */
  readonly twoRoles?: boolean
}

/** A message, a signature, and the identity that claims to have signed it. */
export interface SignedData {
  /** This may be a lazy getter, because many signatures can cover the same large message. */
  readonly data: Uint8Array
  readonly identity: Uint8Array
  readonly signature: Uint8Array
}

/** Identifies a P-256 key that is held outside the process. It is derived from the certificate, so nothing else has to be stored. */
export interface KeyReference {
  /** The name of the node or CA that owns the key, such as `peer0.org1` or `ca.org1`. */
  readonly owner: string
  /** The SHA-256 of `publicKey` in hexadecimal: Fabric's subject key identifier. */
  readonly id: string
  /** The uncompressed point. */
  readonly publicKey: Uint8Array
}

/** The optional part of an identity plugin that keeps signing keys in an HSM or a key service. Signatures are ECDSA with SHA-256, in DER with a low S. */
export interface ExternalKeys {
  /** Generates a key for a new node or CA and returns its uncompressed point. It returns undefined if that owner's key belongs in a file. */
  generateKey?(owner: string): Awaitable<Uint8Array | undefined>
  /** Signs for a node that has no key file. It hashes the message itself. */
  signWith?(key: KeyReference, message: Uint8Array): Awaitable<Uint8Array>
  /** Signs for a CA, which issues certificates synchronously. Without this method, CAs keep their keys in files. */
  signWithSync?(key: KeyReference, message: Uint8Array): Uint8Array
}

/**
 * The identity plugin of a network. It interprets the MSP definitions in the channel configuration and verifies
 * signatures. Core includes an implementation for X.509 with ECDSA. Each node has its own provider, and so have clients and tools.
 */
export interface IdentityProvider extends ExternalKeys {
  readonly name: string
  /**
   * The size of the longest signature that this provider's signers make, up to 32,768. Nodes leave room for it in their messages, so it is
   * the same on all nodes. Default: 1,024.
   */
  readonly maxSignatureBytes?: number
  /**
   * Builds a Membership from the serialized msp.MSPConfig of every organization in a channel.
   *
   * @throws IdentityError IDENTITY_BAD_MSP_CONFIG
   */
  createMembership(mspConfigs: readonly Uint8Array[], rules?: MembershipRules): Membership
  /**
   * Refuses a serialized msp.MSPConfig that would be expensive to load, or whose identities would be expensive to check. Orderers ask
   * before they order a config update. An MSP that is no worse than `previous`, which it replaces, is accepted, so that its
   * organization can still revoke. Default: nothing is refused.
   *
   * @param nodeCertificates the certificates that the update adds to the organization's list of nodes. Every node parses them too.
   * @throws IdentityError IDENTITY_TOO_EXPENSIVE
   */
  screenMsp?(mspConfig: Uint8Array, previous?: Uint8Array, nodeCertificates?: readonly Uint8Array[]): void
  /**
   * Returns the public key of a serialized identity, or undefined if the bytes are not an identity. The result implies
   * no trust: it lets signatures be verified before the configuration that decides on trust is known.
   */
  keyOf(serialized: Uint8Array): PublicKey | undefined
  /** Verifies signatures and returns the results in the order of `items`. Many calls run at once, each with one item or thousands. */
  verifyAll(
    items: readonly { readonly key: PublicKey; readonly data: Uint8Array; readonly signature: Uint8Array }[],
  ): Awaitable<readonly boolean[]>
  /**
   * Returns false for a signature in another encoding than the one that signers of this key produce. `verifyAll` may accept further encodings,
   * as Fabric does, and anyone can turn a signature into those. Orderers refuse them from clients, so that nobody can add bytes to
   * another's envelope. The result does not say that the signature is valid. With batched signatures it also judges the signature of each
   * root, so it has to be the same on every peer. Default: every signature that verifies is canonical.
   */
  isCanonicalSignature?(key: PublicKey, signature: Uint8Array): boolean
  /** Returns a further signature format, which channels may then enable by its capability. Default: none. */
  signatureFormat?(): SignatureFormat
  /** Creates a signer from a serialized identity and its private key (PKCS#8 DER). */
  signer(serialized: Uint8Array, privateKey: Uint8Array): Signer
  close(): Promise<void>
}
