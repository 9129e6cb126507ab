/** The maximum size of a scalar: 521 bits plus the sign. */
const MAX_SCALAR_BYTES = 66

/** Returns the INTEGER at `at`, or undefined if there is none or it is longer than any scalar. */
function integerAt(bytes: Uint8Array, at: number, end: number): Uint8Array | undefined {
  if (at + 2 > end || bytes[at] !== 0x02) return undefined
  const length = bytes[at + 1]!
  return length > MAX_SCALAR_BYTES || at + 2 + length > end ? undefined : bytes.subarray(at, at + 2 + length)
}

/** Returns the bounds of the SEQUENCE's content. Its length must be minimally encoded. */
function sequence(bytes: Uint8Array): { readonly start: number; readonly end: number } | undefined {
  if (bytes.length < 2 || bytes[0] !== 0x30) return undefined
  const first = bytes[1]!
  if (first < 0x80) return { start: 2, end: 2 + first }
  const count = first - 0x80
  const start = 2 + count
  if (count === 0 || count > 3 || start > bytes.length || bytes[2] === 0) return undefined
  let length = 0
  for (let i = 2; i < start; i++) length = length * 256 + bytes[i]!
  return length < 0x80 ? undefined : { start, end: start + length }
}

/** Returns the two integers of a signature, ignoring anything after them. */
function integersOf(signature: Uint8Array): readonly [r: Uint8Array, s: Uint8Array] | undefined {
  const outer = sequence(signature)
  if (outer === undefined || outer.end > signature.length) return undefined
  const r = integerAt(signature, outer.start, outer.end)
  const s = r && integerAt(signature, outer.start + r.length, outer.end)
  return s && [r!, s]
}

/**
 * Returns r and s of a signature on any curve, ignoring trailing bytes. Returns undefined unless both are positive and
 * minimally encoded.
 */
export function scalarsOf(signature: Uint8Array): readonly [r: bigint, s: bigint] | undefined {
  const integers = integersOf(signature)
  if (integers === undefined) return undefined
  const [r, s] = integers.map((integer) => positive(integer.subarray(2)))
  return r === undefined || s === undefined ? undefined : [r, s]
}

/** Returns whether a signature on any curve consists of r and s and nothing else. */
export function isUnpadded(signature: Uint8Array): boolean {
  const integers = integersOf(signature)
  return integers !== undefined && sequence(signature)!.start + integers[0].length + integers[1].length === signature.length
}

function positive(content: Uint8Array): bigint | undefined {
  const [first, second] = content
  if (first === undefined || first >= 0x80 || (first === 0 && (second ?? 0) < 0x80)) return undefined
  return BigInt(`0x${Buffer.from(content).toString('hex')}`)
}

/**
 * Strips what Fabric ignores in a signature: elements after r and s, and bytes after the SEQUENCE. Fabric accepts a
 * member's signature with such bytes, so its ledgers may contain one. Any other deviation from DER is left for the
 * crypto provider to reject.
 *
 * This does not apply to the signatures of certificates, revocation lists and requests, which are strict in Fabric too.
 *
 * Fabric: bccsp/utils/ecdsa.go, UnmarshalECDSASignature, with Go's encoding/asn1.
 */
export function withoutTrailingBytes(signature: Uint8Array): Uint8Array {
  // Fast path: the SEQUENCE spans all the bytes, and s ends with it.
  const { length } = signature
  if (signature[1] === length - 2 && signature[3]! + signature[5 + signature[3]!]! + 6 === length) return signature
  const integers = integersOf(signature)
  if (integers === undefined) return signature
  const [r, s] = integers
  const strict = new Uint8Array(2 + r.length + s.length)
  strict[0] = 0x30
  strict[1] = strict.length - 2
  strict.set(r, 2)
  strict.set(s, 2 + r.length)
  return strict
}
