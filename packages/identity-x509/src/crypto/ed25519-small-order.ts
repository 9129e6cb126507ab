// Fabric verifies Ed25519 with Go's library, which accepts a signature whose key or R is a point of small order. Node 24.6 does too, but Node
// 24.21 refuses it. Any member can make such a signature, and peers that disagreed about it would fork the channel.

import { createHash } from 'node:crypto'
import { ED25519_TORSION_SUBGROUP, ed25519 } from '@noble/curves/ed25519.js'
import { bytesToNumberLE } from '@noble/curves/utils.js'

const POINT_BYTES = 32
const { Point } = ed25519

/** Returns the y coordinate of an encoded point, which is all but its last bit. Go also reads one that is not reduced. */
const yOf = (point: Uint8Array): bigint => Point.Fp.create(BigInt.asUintN(255, bytesToNumberLE(point)))

const SMALL_ORDER_Y: ReadonlySet<bigint> = new Set(ED25519_TORSION_SUBGROUP.map((hex) => yOf(Buffer.from(hex, 'hex'))))

/** Returns whether a signature's R or a key is a point of small order, which no ordinary signer makes. */
export function hasSmallOrder(point: Uint8Array): boolean {
  return SMALL_ORDER_Y.has(yOf(point.subarray(0, POINT_BYTES)))
}

/**
 * Returns whether Go accepts a signature that Node may have refused for a point of small order. It returns false at once for any other
 * signature. The check is that of RFC 8032, 5.1.7, without the cofactor; the library's own `verify` multiplies by it, and so accepts more.
 *
 * @param key the 32 bytes of the public key
 */
export function holdsWithSmallOrder(key: Uint8Array, message: Uint8Array, signature: Uint8Array): boolean {
  if (key.length !== POINT_BYTES || signature.length !== 2 * POINT_BYTES) return false
  const [r, s] = [signature.subarray(0, POINT_BYTES), bytesToNumberLE(signature.subarray(POINT_BYTES))]
  if (!(hasSmallOrder(key) || hasSmallOrder(r)) || !Point.Fn.isValid(s)) return false
  const k = Point.Fn.create(bytesToNumberLE(createHash('sha512').update(r).update(key).update(message).digest()))
  try {
    const expected = Point.BASE.multiplyUnsafe(s).subtract(Point.fromBytes(key, true).multiplyUnsafe(k))
    return Buffer.compare(expected.toBytes(), r) === 0
  } catch {
    // The key is not on the curve.
    return false
  }
}
