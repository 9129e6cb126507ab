import type { KeyObject } from 'node:crypto'
import type { PublicKey } from '@heddle/api/identity'
import { Oid, type SubjectPublicKey } from './certificate.ts'
import { keyFor, keyObjectOf, ORDERS, verifyOffLoop } from './certificate-signature.ts'
import { isUnpadded, scalarsOf } from './lax-signature.ts'

/**
 * A member key on another curve than P-256 that Fabric accepts: ECDSA on P-224, P-384 or P-521 with SHA-256 and low S.
 * Such keys are rare, so their signatures are verified individually, without a crypto provider.
 */
export class NonP256Key implements PublicKey {
  readonly provider = 'node:crypto'
  readonly isSlow = true
  /** The complete SubjectPublicKeyInfo. */
  readonly raw: Uint8Array
  /** The curve's group order. */
  private readonly order: bigint
  private readonly handle: KeyObject

  private constructor(key: SubjectPublicKey) {
    this.raw = key.spki
    this.order = ORDERS[key.curve!]!
    this.handle = keyObjectOf(key)
  }

  /** Returns undefined for a P-256 key or an unsupported one. Throws if the point is not on its curve. */
  static of(key: SubjectPublicKey): NonP256Key | undefined {
    const isOnCurve = key.algorithm === Oid.EC_PUBLIC_KEY && key.curve !== Oid.P256 && ORDERS[key.curve ?? ''] !== undefined
    return isOnCurve ? keyFor(key, 'other', () => new NonP256Key(key)) : undefined
  }

  /** Returns whether a signature is in its only encoding: strict DER with low S. */
  isCanonical(signature: Uint8Array): boolean {
    return isUnpadded(signature) && this.lowScalarsOf(signature) !== undefined
  }

  private lowScalarsOf(signature: Uint8Array): ReturnType<typeof scalarsOf> {
    const scalars = scalarsOf(signature)
    return scalars !== undefined && scalars[1] <= this.order / 2n ? scalars : undefined
  }

  /** Verifies on the libuv thread pool, because P-521 takes milliseconds and any client can send such signatures. */
  async verify(message: Uint8Array, signature: Uint8Array): Promise<boolean> {
    const scalars = this.lowScalarsOf(signature)
    if (scalars === undefined) return false
    const digits = this.order.toString(16).length
    const [r, s] = scalars.map((scalar) => scalar.toString(16).padStart(digits + (digits % 2), '0')) as [string, string]
    if (r.length !== s.length) return false
    return verifyOffLoop('sha256', message, { key: this.handle, dsaEncoding: 'ieee-p1363' }, Buffer.from(r + s, 'hex'))
  }
}
