import { createHash, type Hash, hash } from 'node:crypto'

/** Inputs up to this size are joined and hashed in one call, which costs half as much as an incremental hash. */
const MAX_JOINED_BYTES = 16 * 1024
const joined = new Uint8Array(MAX_JOINED_BYTES)

/** Returns the SHA-256 of the concatenated parts. */
export function sha256(...parts: readonly Uint8Array[]): Uint8Array {
  return sha256OfList(parts)
}

/** Like {@link sha256}, for more parts than a call can have arguments. */
export function sha256OfList(parts: readonly Uint8Array[]): Uint8Array {
  const input = join(parts)
  if (input === undefined) return plain(incremental(parts).digest())
  // One-shot hashing to a string is cheaper than to a buffer, even with the copy.
  const text = hash('sha256', input, 'binary')
  const digest = new Uint8Array(32)
  for (let i = 0; i < 32; i++) digest[i] = text.charCodeAt(i)
  return digest
}

/** Returns the SHA-256 of the concatenated parts in lowercase hex. */
export function sha256Hex(...parts: readonly Uint8Array[]): string {
  const input = join(parts)
  return input === undefined ? incremental(parts).digest('hex') : hash('sha256', input, 'hex')
}

/** Joins the parts in a buffer that is valid until the next call. Returns undefined if they are too long. */
function join(parts: readonly Uint8Array[]): Uint8Array | undefined {
  if (parts.length === 1) return parts[0]
  let length = 0
  for (const part of parts) length += part.length
  if (length > MAX_JOINED_BYTES) return undefined
  let at = 0
  for (const part of parts) {
    joined.set(part, at)
    at += part.length
  }
  return joined.subarray(0, length)
}

/** Hashes incrementally and buffers small parts, because each `update` call costs as much as hashing a kilobyte. */
function incremental(parts: readonly Uint8Array[]): Hash {
  const digest = createHash('sha256')
  let used = 0
  for (const part of parts) {
    if (used + part.length > MAX_JOINED_BYTES) {
      if (used > 0) digest.update(joined.subarray(0, used))
      used = 0
    }
    if (part.length >= MAX_JOINED_BYTES / 2) {
      if (used > 0) digest.update(joined.subarray(0, used))
      used = 0
      digest.update(part)
    } else {
      joined.set(part, used)
      used += part.length
    }
  }
  return used > 0 ? digest.update(joined.subarray(0, used)) : digest
}

function plain(buffer: Uint8Array): Uint8Array {
  return new Uint8Array(buffer.buffer, buffer.byteOffset, buffer.byteLength).slice()
}
