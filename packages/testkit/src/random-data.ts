import { createHash } from 'node:crypto'

/**
 * Fragments that backends tend to mishandle: case, trailing spaces, NUL, wildcards, quotes, separators, numbers, two
 * normal forms of one letter, and characters whose order differs between UTF-8 and UTF-16.
 */
const FRAGMENTS = [...'aAbB \u0000\u0001%_*\'"\\/:.$-\u00e9\u00df\uFFFD\u{10000}\u{1F600}', 'e\u0301', '2', '10', '__proto__']

/** Reproducible test data. The bytes are incompressible, so a backend cannot hide a size limit by compressing them. */
export class RandomData {
  private readonly seed: string
  private draws = 0

  constructor(seed: string) {
    this.seed = seed
  }

  bytes(length: number): Uint8Array {
    // SHAKE needs a positive output length.
    const hash = createHash('shake128', { outputLength: length + 1 }).update(`${this.seed} ${this.draws++}`)
    return new Uint8Array(hash.digest().subarray(1))
  }

  /** Returns an integer from 0 to `limit - 1`. */
  below(limit: number): number {
    return Buffer.from(this.bytes(4)).readUInt32BE() % limit
  }

  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)]!
  }

  /** Returns ASCII text of the given length. */
  text(length: number): string {
    return Buffer.from(this.bytes(length)).toString('base64url').slice(0, length)
  }

  /** Returns a short key, which is likely to be a prefix or a near duplicate of other keys. */
  key(): string {
    return Array.from({ length: 1 + this.below(3) }, () => this.pick(FRAGMENTS)).join('')
  }

  /** Returns a value that is usually small, and sometimes up to 100 kB. */
  value(): Uint8Array {
    return this.bytes(this.below(this.below(40) === 0 ? 100_000 : 200))
  }
}

/** Summarizes bytes, so that a failed comparison prints a short difference. */
export function fingerprint(bytes: Uint8Array): string {
  return `${bytes.length} bytes ${createHash('sha256').update(bytes).digest('hex').slice(0, 12)}`
}

/** Compares strings by their UTF-8 bytes. */
export const byUtf8 = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b))
