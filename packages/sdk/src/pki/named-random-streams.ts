import type { Random } from '@heddle/api/utilities'

/** A random source with one stream per name, so that a member's seeded key does not depend on the order of enrollment. */
export class NamedRandomStreams implements Random {
  private readonly common: Random
  private readonly streams = new Map<string, Random>()
  private current: Random

  constructor(common: Random) {
    this.common = common
    this.current = common
  }

  /** Runs `work` with all random values drawn from the named stream, which continues where it left off. */
  during<T>(name: string, work: () => T): T {
    const stream = this.streams.get(name) ?? this.common.fork(name)
    this.streams.set(name, stream)
    this.current = stream
    try {
      return work()
    } finally {
      this.current = this.common
    }
  }

  bytes(length: number): Uint8Array {
    return this.current.bytes(length)
  }

  float(): number {
    return this.current.float()
  }

  fork(label: string): Random {
    return this.common.fork(label)
  }
}
