// Takes the place of sha256.ts in a browser; see `browser` in package.json. WebCrypto cannot hash synchronously.

import { sha256 as hash } from '@noble/hashes/sha2.js'
import { toHex } from './bytes.ts'

export function sha256(...parts: readonly Uint8Array[]): Uint8Array {
  return sha256OfList(parts)
}

export function sha256OfList(parts: readonly Uint8Array[]): Uint8Array {
  return parts.reduce((state, part) => state.update(part), hash.create()).digest()
}

export function sha256Hex(...parts: readonly Uint8Array[]): string {
  return toHex(sha256OfList(parts))
}
