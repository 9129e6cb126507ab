import type { PublicKey } from './crypto-provider.ts'
import type { Awaitable } from './lifecycle.ts'

/** A signature, with the key and the message that it is checked against. */
export interface SignatureCheck {
  readonly key: PublicKey
  /** This may be a getter that builds the message, so read it once. */
  readonly data: Uint8Array
  readonly signature: Uint8Array
}

/** Checks signatures. An identity provider is one, and documents these methods. */
export interface SignatureVerifier {
  verifyAll(items: readonly SignatureCheck[]): Awaitable<readonly boolean[]>
  isCanonicalSignature?(key: PublicKey, signature: Uint8Array): boolean
}

/** Signs messages with one key. */
export interface MessageSigner {
  sign(message: Uint8Array): Awaitable<Uint8Array>
}

/**
 * A second form that the signatures of proposals, endorsements and transactions may take, such as one signature for a batch of messages. It is
 * built on the ordinary signatures of any identity plugin. Blocks, votes, config updates and all other messages keep ordinary signatures.
 *
 * A format changes which transactions are valid, so it applies only from the config block that adds its capability to a channel. A node that
 * does not know the capability halts the channel there.
 */
export interface SignatureFormat {
  /** Its name in `/Channel/Capabilities`. A change of the rules needs a new name. */
  readonly capability: string
  /** Returns a signer whose signatures are ordinary or in this format. It may call `ordinary` later than it was called itself. */
  signer(ordinary: MessageSigner): MessageSigner
  /** Returns a verifier that accepts every signature that `ordinary` accepts, and the valid ones in this format. Each node has its own. */
  verifier(ordinary: SignatureVerifier): SignatureVerifier
}
