/**
 * Compares two strings by their UTF-8 bytes, as Go does. The order differs from JavaScript's only where a surrogate
 * pair is compared with a character from U+E000 to U+FFFF.
 */
export function compareUtf8(a: string, b: string): number {
  if (a === b) return 0
  const length = Math.min(a.length, b.length)
  for (let i = 0; i < length; i++) {
    const x = a.charCodeAt(i)
    const y = b.charCodeAt(i)
    if (x === y) continue
    const xSurrogate = (x & 0xf800) === 0xd800
    const ySurrogate = (y & 0xf800) === 0xd800
    // A surrogate belongs to a character above the entire Basic Multilingual Plane.
    if (xSurrogate !== ySurrogate) return xSurrogate ? 1 : -1
    return x < y ? -1 : 1
  }
  return a.length < b.length ? -1 : 1
}

/** Sorts in place by UTF-8 bytes. Short lists use insertion sort, which allocates nothing. */
export function sortUtf8(texts: string[]): string[] {
  if (texts.length > 8) return texts.some((text) => /[\ud800-\udfff]/.test(text)) ? texts.sort(compareUtf8) : texts.sort()
  for (let i = 1; i < texts.length; i++) {
    const text = texts[i]!
    let at = i - 1
    for (; at >= 0 && compareUtf8(texts[at]!, text) > 0; at--) texts[at + 1] = texts[at]!
    texts[at + 1] = text
  }
  return texts
}

const encoder = new TextEncoder()
const decoder = new TextDecoder('utf-8', { ignoreBOM: true })

/** Encodes a string as UTF-8. A lone surrogate becomes U+FFFD, as in every JavaScript encoder. */
export function utf8Bytes(text: string): Uint8Array {
  return encoder.encode(text)
}

/** Decodes UTF-8. Malformed bytes become U+FFFD. */
export function utf8Text(bytes: Uint8Array): string {
  return decoder.decode(bytes)
}
