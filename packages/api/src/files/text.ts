import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js'

/**
 * Decodes text that a user has saved, by the WHATWG rule "decode": a byte order mark selects UTF-8 or UTF-16 and is dropped, and text
 * without one is UTF-8.
 *
 * @param options `fatal: false` turns invalid bytes into U+FFFD, for a format whose comments may be in any encoding
 * @throws TypeError for bytes that are invalid in their encoding. The caller adds the name of the file.
 */
export function decodeText(bytes: Uint8Array, { fatal = true }: { readonly fatal?: boolean } = {}): string {
  const decoder = new TextDecoder(getBOMEncoding(bytes) ?? undefined, { fatal })
  try {
    return decoder.decode(bytes)
  } catch (cause) {
    throw new TypeError(`the text is not valid ${decoder.encoding.toUpperCase()}; save it as UTF-8`, { cause })
  }
}

/**
 * Decodes a PEM file. The text around its blocks is a comment, and inside a block an invalid byte is not base64. A chain that was joined
 * from several files has a byte order mark before each block, which would hide that block.
 */
export function decodePem(bytes: Uint8Array): string {
  return decodeText(bytes, { fatal: false }).replaceAll('\ufeff', '')
}
