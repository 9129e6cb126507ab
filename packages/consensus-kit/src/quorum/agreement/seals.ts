import { type Seal, UNSIGNED } from '../format/messages.ts'
import type { Value } from '../protocol/ports.ts'
import type { HeightContext } from './types.ts'

/**
 * The decision of one height and its block signatures. A peer takes any quorum of those as final, so a consenter gives its own only for a
 * value that is decided, in a step that is the same for every protocol.
 */
export class Seals {
  decided: Value | undefined
  private readonly context: HeightContext
  private readonly held = new Map<number, Seal>()
  private ticksSinceSeal = 0

  constructor(context: HeightContext) {
    this.context = context
  }

  /** The signatures for the decided value, once they are those of a quorum. */
  get quorum():
    | readonly { readonly consenter: number; readonly nonce: Uint8Array; readonly signature: Uint8Array }[]
    | undefined {
    const seals = this.sealsOf(this.decided)
    if (seals.length < this.context.committee.quorum) return undefined
    return seals.map(([consenter, { nonce, signature }]) => ({ consenter, nonce, signature }))
  }

  get(consenter: number): Seal | undefined {
    return this.held.get(consenter)
  }

  add(from: number, seal: Seal): void {
    this.held.set(from, seal)
    // One of f + 1 seals comes from a correct consenter, which has decided.
    if (this.sealsOf(seal.value).length > this.context.committee.faults) this.decide(seal.value)
  }

  /** Signs the block of this value, which cannot be withdrawn. Calls after the first do nothing. */
  decide(value: Value): void {
    if (this.decided !== undefined) return
    const { height, output } = this.context
    this.decided = value
    output.votes.push({ message: { type: 'seal', height, value, nonce: UNSIGNED, signature: UNSIGNED } })
  }

  tick(): void {
    const own = this.held.get(this.context.self)
    // The first tick may come right after the original.
    if (own !== undefined && ++this.ticksSinceSeal > 1) this.context.output.messages.push({ message: own })
  }

  private sealsOf(value: Value | undefined): [consenter: number, seal: Seal][] {
    return [...this.held].filter(([, seal]) => seal.value === value)
  }
}
