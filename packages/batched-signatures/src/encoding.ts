// A batched signature is the marker, the number of siblings (1 byte), their sides (1 byte), the salt, the siblings, and then the ordinary
// signature of the root. Each bit has a meaning, so a signature has one encoding.

import { asBuffer } from '@heddle/api/utilities'
import { DIGEST_BYTES, type Path, SALT_BYTES } from './merkle-tree.ts'

/** The most siblings in a path. Doubling a batch of 32 would save only one more signature in 64, and lengthen every path. */
export const MAX_DEPTH = 5

/** It is not DER, and a signature of random bytes starts like this once in 2^128 times. */
const MARKER = Buffer.from('heddle-batch-v1\0')
const DEPTH_AT = MARKER.length
const SIDES_AT = DEPTH_AT + 1
const SALT_AT = SIDES_AT + 1
const SIBLINGS_AT = SALT_AT + SALT_BYTES

/** A path, and the ordinary signature of the root that it leads to. */
export interface BatchedSignature extends Path {
  readonly rootSignature: Uint8Array
}

export function encodeSignature({ salt, siblings, sides }: Path, rootSignature: Uint8Array): Uint8Array {
  const rootSignatureAt = SIBLINGS_AT + siblings.length * DIGEST_BYTES
  const bytes = Buffer.allocUnsafe(rootSignatureAt + rootSignature.length)
  bytes.set(MARKER)
  bytes[DEPTH_AT] = siblings.length
  bytes[SIDES_AT] = sides
  bytes.set(salt, SALT_AT)
  bytes.write(siblings.join(''), SIBLINGS_AT, 'latin1')
  bytes.set(rootSignature, rootSignatureAt)
  return bytes
}

/** Returns undefined for any bytes that are not a well-formed batched signature. */
export function decodeSignature(signature: Uint8Array): BatchedSignature | undefined {
  for (let i = 0; i < MARKER.length; i++) if (signature[i] !== MARKER[i]) return undefined
  const [depth, sides] = [signature[DEPTH_AT] ?? 0, signature[SIDES_AT] ?? 0]
  const rootSignatureAt = SIBLINGS_AT + depth * DIGEST_BYTES
  if (depth < 1 || depth > MAX_DEPTH || sides >> depth !== 0 || signature.length <= rootSignatureAt) return undefined
  const bytes = asBuffer(signature)
  const siblings: string[] = []
  for (let at = SIBLINGS_AT; at < rootSignatureAt; at += DIGEST_BYTES)
    siblings.push(bytes.toString('latin1', at, at + DIGEST_BYTES))
  return { salt: bytes.subarray(SALT_AT, SIBLINGS_AT), siblings, sides, rootSignature: bytes.subarray(rootSignatureAt) }
}
