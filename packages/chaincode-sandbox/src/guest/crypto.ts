// The part of `node:crypto` that the sandbox provides.

import { adopt, Buffer, bytesOf } from './buffer.ts'
import { host } from './host.ts'

type Data = string | ArrayBufferView

const copyOf = (data: Data, encoding?: BufferEncoding): Buffer =>
  typeof data === 'string' ? Buffer.from(data, encoding) : Buffer.from(bytesOf(data))

class Digest {
  readonly #algorithm: string
  readonly #key: Buffer | undefined
  readonly #parts: Buffer[] = []

  constructor(algorithm: string, key?: Buffer) {
    this.#algorithm = algorithm
    this.#key = key
  }

  update(data: Data, encoding?: BufferEncoding): this {
    this.#parts.push(copyOf(data, encoding))
    return this
  }

  digest(encoding: BufferEncoding | 'buffer' = 'buffer'): Buffer | string {
    const digest = adopt(host('digest', this.#algorithm, this.#parts, this.#key))
    return encoding === 'buffer' ? digest : digest.toString(encoding)
  }
}

export const createHash = (algorithm: string): Digest => new Digest(algorithm)
export const createHmac = (algorithm: string, key: Data): Digest => new Digest(algorithm, copyOf(key))
export const hash = (algorithm: string, data: Data, encoding: BufferEncoding | 'buffer' = 'hex'): Buffer | string =>
  createHash(algorithm).update(data).digest(encoding)

/** Returns bytes that are derived from the transaction ID. The client can predict them. */
export const randomBytes = (size: number): Buffer => adopt(host('random', size))

export function getRandomValues<T extends ArrayBufferView>(array: T): T {
  bytesOf(array).set(randomBytes(array.byteLength))
  return array
}

/** Returns a version 4 UUID (RFC 9562, section 5.4). */
export function randomUUID(): string {
  const bytes = randomBytes(16)
  bytes[6] = (bytes[6]! & 0x0f) | 0x40
  bytes[8] = (bytes[8]! & 0x3f) | 0x80
  return bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}

/** The text fields of a certificate, such as `subject` and `validTo`. */
export class X509Certificate {
  constructor(certificate: Data) {
    Object.assign(this, host<object>('certificate', copyOf(certificate)))
  }
}
