import type { CryptoProvider, PrivateKey, PublicKey, SignaturePool, VerifyJob } from '@heddle/api/identity'
import { CryptoError } from '@heddle/api/identity'
import { poolProviders } from '../crypto/providers.ts'

/**
 * Signs and verifies synchronously on the calling thread. Tests, the simulator and single-core machines use it, and so
 * does the threaded pool for its main-thread work.
 */
export class InlineSignaturePool implements SignaturePool {
  readonly work = { signatures: 0, verifications: 0, busyNanoseconds: 0 }
  private readonly providers: ReadonlyMap<string, CryptoProvider>

  /** @param providers the providers of the keys that will be used. Default: the built-in ones. */
  constructor(providers: readonly CryptoProvider[] = poolProviders) {
    this.providers = new Map(providers.map((provider) => [provider.name, provider]))
  }

  private providerOf(key: PublicKey | PrivateKey): CryptoProvider {
    const provider = this.providers.get(key.provider)
    if (provider === undefined)
      throw new CryptoError('CRYPTO_UNKNOWN_PROVIDER', `the signature pool has no crypto provider ${key.provider}`, {
        provider: key.provider,
      })
    return provider
  }

  verify(job: VerifyJob): boolean {
    const provider = this.providerOf(job.key)
    const start = performance.now()
    const verdict = provider.verify(job.key, job.message, job.signature)
    this.work.busyNanoseconds += (performance.now() - start) * 1e6
    this.work.verifications++
    return verdict
  }

  verifyAll(jobs: readonly VerifyJob[]): readonly boolean[] {
    return jobs.map((job) => this.verify(job))
  }

  sign(key: PrivateKey, message: Uint8Array): Uint8Array {
    const provider = this.providerOf(key)
    const start = performance.now()
    const signature = provider.sign(key, message)
    this.work.busyNanoseconds += (performance.now() - start) * 1e6
    this.work.signatures++
    return signature
  }

  async close(): Promise<void> {}
}
