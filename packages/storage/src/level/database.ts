import { ClassicLevel } from 'classic-level'

/**
 * Works around a bug in classic-level 3. Its `getSync` writes a text key into a reused buffer, and grows that only if the key
 * fills it to the last byte. A longer key with a multibyte character across the end is cut short, and appears to be absent.
 */
export class Database extends ClassicLevel<string, Buffer> {
  override getSync<K = string, V = Buffer>(key: K, options?: object): V | undefined {
    if (typeof key === 'string' && Buffer.byteLength(key) !== key.length)
      return super.getSync<Buffer, V>(Buffer.from(key), { ...options, keyEncoding: 'buffer' })
    return super.getSync<K, V>(key, options as never)
  }
}
