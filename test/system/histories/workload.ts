// Generates transactions on few keys, so that they conflict, including unusual keys that a test author would overlook.
import type { Random } from '@heddle/api/utilities'
import { COLLECTIONS, type Step } from './script.ts'

export const CHAINCODES = ['desk', 'vault'] as const
export const COLORS = ['red', 'blue'] as const

/** U+1F600 sorts before U+FFFF in UTF-16, but after it in UTF-8. */
export const KEYS: readonly string[] = [
  ...Array.from({ length: 14 }, (_, i) => `k${i}`),
  'k',
  'K1',
  'k1\0',
  'k1\0k2',
  '\u0001',
  '\0raw',
  '\u00e9',
  'e\u0301',
  '\uffff',
  '\u{1f600}',
  '\u{10ffff}',
  '\u{10ffff}k',
  `long${'k'.repeat(300)}`,
  '__proto__',
  'constructor',
]
const INVALID_KEYS = ['', '\ud800', 'k\udc00k']
const BOUNDS = ['', 'k', 'k1', 'k1\0', 'k5', 'l', 'm', 'm04', 'm11', 'z', '\uffff', '\u{1f600}', '\u{10ffff}', 'K']
const INVALID_BOUNDS = ['\0', '\0car', '\ud800']
export const TYPES = ['car', 'cart', '\u{1f600}'] as const
const PARTS = ['a', 'ab', 'b', '\u00e9', '\uffff'] as const

export class Workload {
  readonly random: Random
  private readonly policies: readonly string[]

  /** @param policies Serialized key-level policies, in base64. */
  constructor(random: Random, policies: readonly string[]) {
    this.random = random
    this.policies = policies
  }

  chance(share: number): boolean {
    return this.random.float() < share
  }

  below(limit: number): number {
    return Math.floor(this.random.float() * limit)
  }

  pick<T>(list: readonly T[]): T {
    return list[this.below(list.length)]!
  }

  /** Returns the steps of one transaction. */
  transaction(channels: readonly string[]): readonly Step[] {
    const kind = this.random.float()
    if (kind < 0.03) return this.bulk()
    if (kind < 0.12) return this.several(() => this.paged())
    if (kind < 0.24) return [this.add(), ...this.several(() => this.any(channels))].slice(0, 1 + this.below(3))
    return this.several(() => this.any(channels))
  }

  /** Returns read-only steps whose result depends on a single state. */
  query(): readonly Step[] {
    return this.several(() => (this.chance(0.3) ? this.paged() : this.chance(0.3) ? this.privateQuery() : this.read()))
  }

  /** Writes more keys than a read set lists individually, and more than chaincode receives in one batch. */
  private bulk(): readonly Step[] {
    const [from, to] = [this.below(40), 60 + this.below(80)]
    return Array.from({ length: to - from }, (_, i): Step => {
      const key = `m${String(from + i).padStart(3, '0')}`
      return this.chance(0.1) ? ['delete', key] : ['put', key, this.value()]
    })
  }

  private several(workload: () => Step): readonly Step[] {
    return Array.from({ length: 1 + this.below(5) }, workload)
  }

  private any(channels: readonly string[]): Step {
    const kind = this.random.float()
    if (kind < 0.34) return this.write()
    if (kind < 0.66) return this.read()
    if (kind < 0.78) return ['event', this.chance(0.05) ? '' : `e${this.below(3)}`, String(this.below(1000))]
    if (kind < 0.82) return this.add()
    if (kind < 0.86) return ['digest', this.bound(), this.bound(), this.key()]
    if (kind < 0.89) return ['history', this.key()]
    if (kind < 0.92) return ['together', this.several(() => (this.chance(0.5) ? this.read() : this.write()))]
    if (kind < 0.94) return this.paged()
    if (kind < 0.95) return ['version']
    const inner = this.several(() => (this.chance(0.5) ? this.read() : this.write()))
    if (channels.length > 0 && this.chance(0.4)) return ['call', this.pick(CHAINCODES), this.pick(channels), inner]
    return ['call', this.pick(CHAINCODES), '', this.chance(0.1) ? [...inner, ['throw', 'no']] : inner]
  }

  /** Returns a collection and a key. There are few keys, so that versions accumulate before a purge. */
  private privateKey(): [collection: string, key: string] {
    return [this.pick(Object.keys(COLLECTIONS)), this.chance(0.8) ? KEYS[this.below(3)]! : this.key()]
  }

  private privateQuery(): Step {
    return this.chance(0.7) ? ['private get', ...this.privateKey()] : ['private range', this.privateKey()[0]]
  }

  private privateWrite(): Step {
    const kind = this.random.float()
    if (kind < 0.75) return ['private put', ...this.privateKey(), kind < 0.1 ? '' : this.value()]
    if (kind < 0.87) return ['private purge', ...this.privateKey()]
    return ['private set policy', ...this.privateKey(), this.chance(0.6) ? null : this.pick(this.policies)]
  }

  private read(): Step {
    if (this.chance(0.12)) return ['private hash', ...this.privateKey()]
    const kind = this.random.float()
    if (kind < 0.4) return ['get', this.key()]
    if (kind < 0.5) return ['many', Array.from({ length: this.below(5) }, () => this.key())]
    if (kind < 0.65) return ['range', this.bound(), this.bound(), this.chance(0.5) ? 1000 : 1 + this.below(4)]
    if (kind < 0.8) return ['composites', ...this.prefix()]
    if (kind < 0.9) return ['policy', this.key()]
    return ['find', this.pick(COLORS)]
  }

  private paged(): Step {
    if (this.chance(0.2)) return ['find pages', this.pick(COLORS), 1 + this.below(9)]
    if (this.chance(0.3)) return ['composite pages', ...this.prefix(), 1 + this.below(4)]
    return ['pages', this.bound(), this.bound(), 1 + this.below(6)]
  }

  private write(): Step {
    if (this.chance(0.25)) return this.privateWrite()
    const kind = this.random.float()
    if (kind < 0.55) return ['put', this.key(), this.value()]
    if (kind < 0.72) return ['delete', this.key()]
    if (kind < 0.9)
      return ['put composite', this.pick(TYPES), [this.pick(PARTS), this.pick(PARTS)].slice(this.below(2)), this.value()]
    return ['set policy', this.key(), this.chance(0.4) ? null : this.pick(this.policies)]
  }

  private add(): Step {
    return ['add', `k${this.below(4)}`, 1 + this.below(9)]
  }

  private prefix(): [string, readonly string[]] {
    if (this.chance(0.03)) return ['', []]
    return [this.pick(TYPES), this.chance(0.5) ? [] : [this.chance(0.05) ? 'a\0' : this.pick(PARTS)]]
  }

  private key(): string {
    if (this.chance(0.02)) return this.pick(INVALID_KEYS)
    // A few keys are hot.
    return this.chance(0.35) ? KEYS[this.below(5)]! : this.pick(KEYS)
  }

  private bound(): string {
    return this.pick(this.chance(0.03) ? INVALID_BOUNDS : BOUNDS)
  }

  private value(): string {
    const kind = this.random.float()
    if (kind < 0.04) return ''
    if (kind < 0.3) return JSON.stringify({ color: this.pick(COLORS), size: this.below(9) })
    if (kind < 0.33) return this.chance(0.3) ? '~1000000v' : '~5000\u00e9'
    return String(this.below(10_000))
  }
}
