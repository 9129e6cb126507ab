import type { Awaitable } from './lifecycle.ts'

/** A public key imported by a provider. Other code must treat it as opaque. */
export interface PublicKey {
  readonly provider: string
  /** The bytes that identify the key. For P-256, they are the uncompressed point of 65 bytes. */
  readonly raw: Uint8Array
  /** Set if verification costs much more than with P-256. An orderer then queues fewer unverified envelopes that name such keys. */
  readonly isSlow?: boolean
}

/** A private key that belongs to a provider. Other code must treat it as opaque. */
export interface PrivateKey {
  readonly provider: string
  readonly publicKey: PublicKey
}

/**
 * Implements ECDSA on P-256 with SHA-256. Signatures are DER-encoded and must have a low S value.
 *
 * All providers must return the same verification result for every input, and must never report an invalid signature by
 * throwing.
 */
export interface CryptoProvider {
  readonly name: string
  generateKeyPair(): PrivateKey
  /** @throws CRYPTO_BAD_KEY if the point has the wrong length, is not on the curve, or is the point at infinity */
  importPublicKey(point: Uint8Array): PublicKey
  /** Imports a key in PKCS#8 DER format. */
  importPrivateKey(pkcs8: Uint8Array): PrivateKey
  exportPrivateKey(key: PrivateKey): Uint8Array
  sign(key: PrivateKey, message: Uint8Array): Uint8Array
  /** Returns false if the signature does not match, is not strict DER, has a high S value, or has r or s out of range. */
  verify(key: PublicKey, message: Uint8Array, signature: Uint8Array): boolean
}

/** A signature to verify. */
export interface VerifyJob {
  readonly key: PublicKey
  readonly message: Uint8Array
  readonly signature: Uint8Array
}

/**
 * Signs and verifies on all CPU cores. The nodes of a process share one pool, but never share verification results:
 * each node has its own cache.
 *
 * Methods return synchronously when the pool does the work on the calling thread, so that a single job does not wait
 * for a worker.
 */
export interface SignaturePool {
  /** Returns the results in the order of `jobs`, with at most one promise for the entire list. */
  verifyAll(jobs: readonly VerifyJob[]): Awaitable<readonly boolean[]>
  verify(job: VerifyJob): Awaitable<boolean>
  sign(key: PrivateKey, message: Uint8Array): Awaitable<Uint8Array>
  /** The number of operations completed and the time that all threads spent on them, for benchmarks and metrics. */
  readonly work: { readonly signatures: number; readonly verifications: number; readonly busyNanoseconds: number }
  close(): Promise<void>
}
