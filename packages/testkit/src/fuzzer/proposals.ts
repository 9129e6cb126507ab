import { type DetachedConsenter, type Link, quorumWire, type Value } from '@heddle/consensus-kit/quorum'

/** The values that have been proposed in a run. The adversary has their batches and, in a chained protocol, their links. */
export class Proposals {
  private readonly links = new Map<Value, Link | undefined>()

  add(value: Value, link: Link | undefined): void {
    this.links.set(value, link)
  }

  has(value: Value | undefined): boolean {
    return this.links.has(value!)
  }

  linkOf(value: Value | undefined): Link | undefined {
    return this.links.get(value!)
  }

  /** The number of the highest block in any link. */
  get highestBlock(): number {
    return this.links.values().reduce((highest, link) => Math.max(highest, link?.number ?? 0), 0)
  }

  /** Returns whether a value is another one, or a descendant of it. */
  extends(value: Value | undefined, ancestor: Value | undefined): boolean {
    for (let each = value; each !== undefined; each = this.linkOf(each)?.parent) if (each === ancestor) return true
    return false
  }

  /** Returns whether two values cannot both be final. */
  conflict(a: Value | undefined, b: Value | undefined): boolean {
    return !this.extends(a, b) && !this.extends(b, a)
  }

  /** Returns whether a faulty leader can make a link: it must be the one that the value names, and extend one that is known or `invented`. */
  canBuild(value: Value | undefined, link: Link | undefined, invented?: Link): boolean {
    if (link === undefined || quorumWire.valueOfLink(link) !== value) return false
    return invented === undefined ? link.parent === undefined || this.has(link.parent) : this.canBuild(link.parent, invented)
  }

  /** Sends a consenter the links and batches that it asks for. Any consenter may answer, so the adversary decides nothing here. */
  supply(consenter: DetachedConsenter, from: number, height: number): void {
    const sent = new Set<Value>()
    for (;;) {
      const value = consenter.missing.find((each) => this.has(each) && !sent.has(each))
      if (value === undefined) return
      sent.add(value)
      const links: Link[] = []
      for (let link = this.linkOf(value); link !== undefined; link = this.linkOf(link.parent)) links.push(link)
      consenter.receive(from, { type: 'batch', height, value, ids: [''], ...(links.length > 0 && { links }) })
    }
  }
}
