/** The consenters of one channel configuration, in the order of the consenter mapping. */
export class Committee {
  /** The consenter ids. They are distinct, and may have gaps. */
  readonly ids: readonly number[]
  /** The number of Byzantine consenters that peers tolerate when they check the signatures of a block. */
  readonly maxFaults: number
  /** f, the number that the protocol tolerates. */
  readonly faults: number
  /** The smallest q for which any two sets of q consenters share more than `maxFaults`. It exceeds 2f + 1 unless n is 3f + 1. */
  readonly quorum: number
  private readonly members: ReadonlySet<number>

  /** @param consentersPerFault the k of a protocol that needs kf + 1 consenters */
  constructor(ids: readonly number[], consentersPerFault = 3) {
    this.ids = ids
    this.members = new Set(ids)
    this.maxFaults = Math.floor((ids.length - 1) / 3)
    this.faults = Math.floor((ids.length - 1) / consentersPerFault)
    this.quorum = Math.ceil((ids.length + this.maxFaults + 1) / 2)
  }

  has(id: number): boolean {
    return this.members.has(id)
  }

  /** Returns the consenter `steps` positions after `id`. An id that is not a member counts as the first consenter. */
  after(id: number | undefined, steps: number): number {
    const start = id === undefined ? 0 : Math.max(this.ids.indexOf(id), 0)
    return this.ids[(start + steps) % this.ids.length]!
  }
}
