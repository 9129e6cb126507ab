import { createHash, type Hash } from 'node:crypto'
import { isLocalNamespace } from './namespace.ts'
import { compareUtf8, utf8Bytes } from './utf8.ts'

const EMPTY = new Uint8Array(0)

/**
 * Whether the content hash covers a namespace. It covers chaincodes, but not the lifecycle, channel configuration or
 * private collections.
 */
export function isContentNamespace(namespace: string): boolean {
  return namespace !== '' && namespace !== '_lifecycle' && !namespace.includes('\u0000') && !isLocalNamespace(namespace)
}

/**
 * Hashes the content of a channel's world state without versions. Two networks that ran the same transactions have the
 * same hash, whatever their ordering service.
 *
 * It is the SHA-256 of the entries in byte order of namespace, then key. Each entry has four fields: namespace, key,
 * value and metadata (empty if there is none), each preceded by its length as four big-endian bytes.
 */
export class ContentHasher {
  private readonly hash: Hash = createHash('sha256')
  private readonly length = Buffer.alloc(4)
  private last: { namespace: string; key: string } | undefined

  /** @throws RangeError if the entries are not added in ascending order */
  add(namespace: string, key: string, value: Uint8Array, metadata: Uint8Array | undefined): void {
    const last = this.last
    if (last !== undefined && (compareUtf8(last.namespace, namespace) || compareUtf8(last.key, key)) >= 0) {
      throw new RangeError(`content hash: (${namespace}, ${key}) comes after (${last.namespace}, ${last.key})`)
    }
    this.last = { namespace, key }
    this.part(utf8Bytes(namespace))
    this.part(utf8Bytes(key))
    this.part(value)
    this.part(metadata ?? EMPTY)
  }

  /** Returns the hash in lowercase hex. The hasher cannot be used afterwards. */
  digest(): string {
    return this.hash.digest('hex')
  }

  private part(bytes: Uint8Array): void {
    this.length.writeUInt32BE(bytes.length)
    this.hash.update(this.length).update(bytes)
  }
}
