// The npm package `buffer` converts text byte by byte in JavaScript. The host does it faster, and exactly as Node.js does.

// biome-ignore lint/style/useNodejsImportProtocol: this is the npm package
import { Buffer } from 'buffer'
import { host } from './host.ts'

/** Turns bytes into a Buffer without copying them. */
export const adopt = (bytes: Uint8Array): Buffer => Object.setPrototypeOf(bytes, Buffer.prototype)
const encode = (text: string, encoding?: unknown): Uint8Array => host('encode', text, encoding)
const decode = (bytes: Uint8Array, encoding?: unknown): string => host('decode', bytes, encoding)

const { from, byteLength } = Buffer as unknown as Record<'from' | 'byteLength', (...args: unknown[]) => unknown>

Object.assign(Buffer, {
  from(value: unknown, encodingOrOffset?: unknown, length?: unknown) {
    if (typeof value === 'string') return adopt(encode(value, encodingOrOffset))
    return value instanceof Uint8Array ? adopt(new Uint8Array(value)) : from(value, encodingOrOffset, length)
  },
  byteLength: (value: unknown, encoding?: unknown) =>
    typeof value === 'string' ? encode(value, encoding).length : byteLength(value),
})

Object.assign(Buffer.prototype, {
  toString(this: Uint8Array, encoding?: unknown, start?: number, end?: number) {
    return start === undefined && end === undefined ? decode(this, encoding) : decode(view(this, start, end), encoding)
  },
  // Heddle's protobuf codec uses these two undocumented methods of Node.js.
  latin1Slice(this: Uint8Array, start: number, end: number) {
    return decode(view(this, start, end), 'latin1')
  },
  utf8Write(this: Uint8Array, text: string, offset: number) {
    const bytes = encode(text)
    this.set(bytes, offset)
    return bytes.length
  },
})

function view(bytes: Uint8Array, start = 0, end = bytes.length): Uint8Array {
  return bytes.subarray(Math.max(0, start), Math.max(0, end))
}

/** Returns the bytes of a buffer or of any view of one. */
export function bytesOf(data: ArrayBuffer | ArrayBufferView): Uint8Array {
  if (data instanceof Uint8Array) return data
  if (ArrayBuffer.isView(data)) return new Uint8Array(data.buffer, data.byteOffset, data.byteLength)
  if (data instanceof ArrayBuffer) return new Uint8Array(data)
  throw new TypeError('the data must be an ArrayBuffer or a view of one, such as a Buffer')
}

export class TextEncoder {
  readonly encoding = 'utf-8'

  encode(text: unknown = ''): Uint8Array {
    return encode(String(text))
  }
}

export class TextDecoder {
  readonly encoding: string
  readonly fatal: boolean
  readonly ignoreBOM: boolean

  constructor(encoding = 'utf-8', { fatal = false, ignoreBOM = false } = {}) {
    if (!/^utf-?8$/i.test(encoding)) throw new RangeError(`the sandbox's TextDecoder supports only UTF-8, not ${encoding}`)
    this.encoding = 'utf-8'
    this.fatal = fatal
    this.ignoreBOM = ignoreBOM
  }

  decode(data: ArrayBuffer | ArrayBufferView = new Uint8Array(0), { stream = false } = {}): string {
    if (stream) throw new RangeError("the sandbox's TextDecoder does not support streaming")
    const bytes = bytesOf(data)
    const text = decode(bytes)
    if (this.fatal && text.includes('\ufffd') && !host<boolean>('isUtf8', bytes))
      throw new TypeError('The encoded data was not valid for encoding utf-8')
    return !this.ignoreBOM && text[0] === '\ufeff' ? text.slice(1) : text
  }
}

export { Buffer }
