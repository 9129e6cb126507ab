/** A value that JSON and YAML can represent. */
export type Plain = null | boolean | number | string | readonly Plain[] | { readonly [key: string]: Plain }

const [TEXT, BASE64] = ['text:', 'base64:']

/**
 * Converts a decoded message to plain data. Bytes become `text:...` if they are text, such as PEM, and `base64:...`
 * otherwise. Integers above 2^53 become strings.
 */
export function toPlain(value: unknown): Plain {
  if (value instanceof Uint8Array) return bytesText(value)
  if (typeof value === 'bigint') return value.toString()
  if (value instanceof Map) return Object.fromEntries([...value].map(([key, each]) => [key, toPlain(each)]))
  if (Array.isArray(value)) return value.map(toPlain)
  if (typeof value !== 'object' || value === null) return (value ?? null) as Plain
  return Object.fromEntries(
    Object.entries(value)
      .filter(([, each]) => each !== undefined)
      .map(([key, each]) => [key, toPlain(each)]),
  )
}

/**
 * Converts the possibly edited result of {@link toPlain} back to a message.
 *
 * @param template a message of the same type, which shows which fields are maps or bytes
 * @throws TypeError
 */
export function fromPlain(value: Plain, template: unknown): unknown {
  if (template instanceof Uint8Array) return bytesOf(value)
  if (typeof value === 'string' && (value.startsWith(TEXT) || value.startsWith(BASE64))) return bytesOf(value)
  if (template instanceof Map) {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) throw new TypeError('expected a map')
    return new Map(Object.entries(value).map(([key, each]) => [key, fromPlain(each, undefined)]))
  }
  if (Array.isArray(value)) return value.map((each) => fromPlain(each as Plain, undefined))
  if (typeof value === 'object' && value !== null) {
    const known = (template ?? {}) as Record<string, unknown>
    return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, fromPlain(each as Plain, known[key])]))
  }
  return value === null ? undefined : value
}

function bytesText(bytes: Uint8Array): string {
  const buffer = Buffer.from(bytes)
  const text = buffer.toString('utf8')
  // biome-ignore lint/suspicious/noControlCharactersInRegex: what is no text
  const isText = !/[\u0000-\u0008\u000b-\u001f\u007f\ufffd]/.test(text) && Buffer.from(text).equals(buffer)
  return isText ? `${TEXT}${text}` : `${BASE64}${buffer.toString('base64')}`
}

function bytesOf(value: Plain): Uint8Array {
  if (typeof value === 'string' && value.startsWith(TEXT)) return Buffer.from(value.slice(TEXT.length))
  if (typeof value === 'string' && value.startsWith(BASE64)) return Buffer.from(value.slice(BASE64.length), 'base64')
  throw new TypeError(`bytes must be written as ${TEXT}... or ${BASE64}...`)
}
