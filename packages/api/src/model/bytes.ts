// Operations on bytes for code that also runs in a browser, which has no Buffer.

/** Node's Buffer, for what it does faster. */
export const NodeBuffer: typeof Buffer | undefined = globalThis.Buffer

export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  // The Buffer that some pages install refuses other arrays, and lacks this method.
  if (NodeBuffer?.copyBytesFrom !== undefined) return NodeBuffer.compare(a, b) === 0
  return a.length === b.length && a.every((byte, i) => byte === b[i])
}

export function concatBytes(...parts: readonly ArrayLike<number>[]): Uint8Array<ArrayBuffer> {
  const joined = new Uint8Array(parts.reduce((length, part) => length + part.length, 0))
  let at = 0
  for (const part of parts) {
    joined.set(part, at)
    at += part.length
  }
  return joined
}

/** Returns lowercase hex. It is meant for short values, such as hashes. */
export function toHex(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('')
}

/** The text must be valid hex. */
export function fromHex(hex: string): Uint8Array {
  return Uint8Array.from(hex.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16))
}

/** @throws DOMException if the text is not base64 */
export function fromBase64(text: string): Uint8Array {
  return Uint8Array.from(atob(text), (char) => char.charCodeAt(0))
}
