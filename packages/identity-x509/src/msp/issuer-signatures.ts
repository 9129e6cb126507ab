import type { CryptoProvider } from '@heddle/api/identity'
import { sha256Hex } from '@heddle/api/model'
import { BoundedMap } from '@heddle/api/utilities'
import type { SubjectPublicKey } from './certificate-fields.ts'
import { type Signed, verifySignedBy, verifySignedByOffLoop } from './certificate-signature.ts'

/** A certificate or a revocation list. */
type Issued = Signed & { readonly raw: Uint8Array }

/** Whether each key that was tried has signed, by the key's digest. */
type Results = Map<string, boolean>

/**
 * Verifies the signatures of CAs and remembers the results. A new identity thus costs only its own signature, however long the chain
 * above it is, and a slow verification can be done in another thread before a synchronous check needs its result.
 */
export class IssuerSignatures {
  private readonly crypto: CryptoProvider
  /** By digest, so that the results outlive a parsed certificate and a channel config. */
  private readonly recent: BoundedMap<string, Results>
  /** No flood of other certificates can evict the results for an object that an MSP holds. */
  private readonly held = new WeakMap<Issued, Results>()
  private readonly keyDigests = new WeakMap<SubjectPublicKey, string>()

  constructor(crypto: CryptoProvider, capacity: number) {
    this.crypto = crypto
    this.recent = new BoundedMap(capacity)
  }

  /** Returns the result of an earlier verification, if there was one. */
  known(issued: Issued, key: SubjectPublicKey): boolean | undefined {
    return this.resultsOf(issued).get(this.digestOf(key))
  }

  verify(issued: Issued, key: SubjectPublicKey): boolean {
    const isValid = this.known(issued, key) ?? verifySignedBy(issued, key, this.crypto)
    this.resultsOf(issued).set(this.digestOf(key), isValid)
    return isValid
  }

  /** Like `verify`, without blocking the event loop. */
  async verifyOffLoop(issued: Issued, key: SubjectPublicKey): Promise<boolean> {
    const isValid = this.known(issued, key) ?? (await verifySignedByOffLoop(issued, key, this.crypto))
    // Other certificates may have evicted the results during the wait.
    this.recent.set(sha256Hex(issued.raw), this.resultsOf(issued).set(this.digestOf(key), isValid))
    return isValid
  }

  private resultsOf(issued: Issued): Results {
    let results = this.held.get(issued)
    if (results === undefined) {
      const digest = sha256Hex(issued.raw)
      results = this.recent.get(digest) ?? new Map<string, boolean>()
      this.recent.set(digest, results)
      this.held.set(issued, results)
    }
    return results
  }

  private digestOf(key: SubjectPublicKey): string {
    let digest = this.keyDigests.get(key)
    if (digest === undefined) {
      digest = sha256Hex(key.spki)
      this.keyDigests.set(key, digest)
    }
    return digest
  }
}
