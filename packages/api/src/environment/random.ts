import { sha256 } from '../model/sha256.ts'
import type { Random } from '../ports/random.ts'

/** Random bytes are fetched in batches of this size, because a separate call for 24 bytes costs 4 microseconds. */
const POOL_BYTES = 4096

/** Random numbers from the operating system, suitable for keys and nonces. */
class SystemRandom implements Random {
  /** Hidden from `inspect`, so that logging a client does not reveal its next nonces. */
  readonly #pool = new Uint8Array(POOL_BYTES)
  private used = POOL_BYTES

  bytes(length: number): Uint8Array {
    if (length > POOL_BYTES / 4) return fill(new Uint8Array(length))
    if (this.used + length > POOL_BYTES) {
      fill(this.#pool)
      this.used = 0
    }
    const bytes = new Uint8Array(this.#pool.subarray(this.used, this.used + length))
    // Erase the returned bytes from the pool, because they may be the caller's secret.
    this.#pool.fill(0, this.used, this.used + length)
    this.used += length
    return bytes
  }

  float(): number {
    return toFloat(this.bytes(8))
  }

  fork(): Random {
    return this
  }
}

/**
 * A deterministic stream: SHA-256 in counter mode, with block i = SHA-256(key || i as u64 big-endian) and key =
 * SHA-256("heddle random\0" || seed). A fork's key is SHA-256(parent key || "\0fork\0" || label), so forks do not
 * depend on earlier reads from the parent. Use it only for tests and simulation, because the seed makes the output
 * predictable.
 */
class SeededRandom implements Random {
  readonly #key: Uint8Array
  private counter = 0
  private block: Uint8Array = new Uint8Array(0)
  private used = 0

  constructor(key: Uint8Array) {
    this.#key = key
  }

  bytes(length: number): Uint8Array {
    const bytes = new Uint8Array(length)
    for (let done = 0; done < length; ) {
      if (this.used === this.block.length) this.next()
      const part = this.block.subarray(this.used, this.used + length - done)
      bytes.set(part, done)
      done += part.length
      this.used += part.length
    }
    return bytes
  }

  float(): number {
    return toFloat(this.bytes(8))
  }

  fork(label: string): Random {
    return new SeededRandom(sha256(this.#key, Buffer.from(`\0fork\0${label}`)))
  }

  private next(): void {
    const counter = Buffer.alloc(8)
    counter.writeBigUInt64BE(BigInt(this.counter++))
    this.block = sha256(this.#key, counter)
    this.used = 0
  }
}

/** Web Crypto fills at most 64 KiB in one call. */
function fill(bytes: Uint8Array<ArrayBuffer>): Uint8Array {
  for (let at = 0; at < bytes.length; at += 65_536) crypto.getRandomValues(bytes.subarray(at, at + 65_536))
  return bytes
}

/** Converts 53 random bits to a number in [0, 1). */
function toFloat(bytes: Uint8Array): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, 8)
  return (view.getUint32(0) * 2 ** 21 + (view.getUint32(4) >>> 11)) / 2 ** 53
}

/** Returns the operating system's random number generator, which is the default for a network. */
export function systemRandom(): Random {
  return new SystemRandom()
}

/** Returns a generator that produces the same stream on every machine for the same seed. */
export function seededRandom(seed: string | number): Random {
  return new SeededRandom(sha256(Buffer.from(`heddle random\0${seed}`)))
}
