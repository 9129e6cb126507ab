import { BoundedMap } from '@heddle/api/utilities'

/** A bounded list of temporary bans, by peer ID or certificate ID. The oldest entry is evicted first. */
export class Bans {
  private readonly until: BoundedMap<string, number>

  constructor(capacity = 10_000) {
    this.until = new BoundedMap(capacity)
  }

  add(name: string, until: number): void {
    this.until.set(name, until)
  }

  has(name: string, now: number): boolean {
    const until = this.until.get(name)
    if (until === undefined) return false
    if (until > now) return true
    this.until.delete(name)
    return false
  }
}
