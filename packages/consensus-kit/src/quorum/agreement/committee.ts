/** The consenters of one channel configuration, in the order of the consenter mapping. */
export class Committee {
  /** The consenter ids. They are distinct, and may have gaps. */
  readonly ids: readonly number[]
  /** f, the number of Byzantine consenters that are tolerated. */
  readonly faults: number
  /** The smallest q for which any two sets of q consenters share f + 1. It exceeds 2f + 1 unless n is 3f + 1. */
  readonly quorum: number

  constructor(ids: readonly number[]) {
    this.ids = ids
    this.faults = Math.floor((ids.length - 1) / 3)
    this.quorum = Math.ceil((ids.length + this.faults + 1) / 2)
  }

  has(id: number): boolean {
    return this.ids.includes(id)
  }

  /** Returns the consenter `steps` positions after `id`. An id that is not a member counts as the first consenter. */
  after(id: number | undefined, steps: number): number {
    const start = id === undefined ? 0 : Math.max(this.ids.indexOf(id), 0)
    return this.ids[(start + steps) % this.ids.length]!
  }
}
