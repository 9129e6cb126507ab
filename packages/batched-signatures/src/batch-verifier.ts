import type { PublicKey, SignatureCheck, SignatureVerifier } from '@heddle/api/identity'
import { type Awaitable, BoundedMap } from '@heddle/api/utilities'
import { type BatchedSignature, decodeSignature } from './encoding.ts'
import { digestOf, rootMessage, rootOf } from './merkle-tree.ts'

/** Enough for several full blocks, in about 1 MB. A root that was evicted is verified again. */
const MAX_CACHED_ROOTS = 4096

/** Queues an ordinary signature, and resolves with its verdict. */
type Verify = (check: SignatureCheck) => Promise<boolean>

/**
 * Accepts a signature if it is valid as an ordinary one or as a batched one, so no scheme's ordinary signature can be mistaken for a batched one.
 *
 * It verifies the signature of a root once. That verdict says only that a key signed some bytes, which stays true. Whether the key's owner is
 * a member is checked by the host, for each message and under the channel's current config.
 */
export class BatchVerifier implements SignatureVerifier {
  /** By key, root and the hash of the root's signature. It includes the verdicts that are still awaited. */
  private readonly roots = new BoundedMap<string, Promise<boolean>>(MAX_CACHED_ROOTS)
  /** Keys are opaque, so only the same object is known to be the same key. */
  private readonly keyNumbers = new WeakMap<PublicKey, number>()
  private nextKeyNumber = 0

  constructor(private readonly ordinary: SignatureVerifier) {}

  verifyAll(items: readonly SignatureCheck[]): Awaitable<readonly boolean[]> {
    const batched = items.map(({ key, signature }) => this.decode(key, signature))
    return batched.some((each) => each !== undefined) ? this.verifyMixed(items, batched) : this.ordinary.verifyAll(items)
  }

  isCanonicalSignature(key: PublicKey, signature: Uint8Array): boolean {
    return this.decode(key, signature) !== undefined || this.isOrdinaryCanonical(key, signature)
  }

  /** Ordinary signatures may have further encodings, as in Fabric. That of a root may not. */
  private decode(key: PublicKey, signature: Uint8Array): BatchedSignature | undefined {
    const batched = decodeSignature(signature)
    return batched !== undefined && this.isOrdinaryCanonical(key, batched.rootSignature) ? batched : undefined
  }

  private isOrdinaryCanonical(key: PublicKey, signature: Uint8Array): boolean {
    return this.ordinary.isCanonicalSignature?.(key, signature) !== false
  }

  private async verifyMixed(
    items: readonly SignatureCheck[],
    batched: readonly (BatchedSignature | undefined)[],
  ): Promise<readonly boolean[]> {
    const roots = batched.map((path, i) => path && rootOf(items[i]!.data, path))
    const verify = inOneCall(this.ordinary)
    const verdicts = await Promise.all(
      items.map((item, i) =>
        batched[i] ? this.verifyRoot(item.key, roots[i]!, batched[i].rootSignature, verify) : verify(item),
      ),
    )
    if (!verdicts.includes(false)) return verdicts
    const verifyAsOrdinary = inOneCall(this.ordinary)
    return Promise.all(verdicts.map((isValid, i) => isValid || (batched[i] !== undefined && verifyAsOrdinary(items[i]!))))
  }

  private verifyRoot(key: PublicKey, root: string, signature: Uint8Array, verify: Verify): Promise<boolean> {
    if (!this.keyNumbers.has(key)) this.keyNumbers.set(key, this.nextKeyNumber++)
    const id = root + digestOf(signature) + this.keyNumbers.get(key)
    let verdict = this.roots.get(id)
    if (verdict === undefined) {
      verdict = verify({ key, data: rootMessage(root), signature })
      this.roots.set(id, verdict)
      // A failure to verify is no verdict.
      verdict.catch(() => this.roots.delete(id))
    }
    return verdict
  }
}

/** Returns a function whose checks go to a verifier in one call, once the caller has finished its synchronous work. */
function inOneCall(verifier: SignatureVerifier): Verify {
  const checks: SignatureCheck[] = []
  let verdicts: Promise<readonly boolean[]> | undefined
  return (check) => {
    const at = checks.push(check) - 1
    verdicts ??= Promise.resolve().then(() => verifier.verifyAll(checks))
    return verdicts.then((all) => all[at] === true)
  }
}
