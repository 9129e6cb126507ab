import { type Seal, UNSIGNED } from '../format/messages.ts'
import type { Value } from '../protocol/ports.ts'
import type { SpanContext } from './types.ts'

/**
 * The decision of one height and its block signatures. A peer takes any quorum of those as final, so a consenter gives its own only for a
 * value that is decided, in a step that is the same for every protocol.
 */
export class Seals {
  readonly height: number
  decided: Value | undefined
  private readonly context: SpanContext
  private readonly held = new Map<number, Seal>()
  private readonly counts = new Map<Value | undefined, number>()
  private ticksSinceSeal = 0

  constructor(context: SpanContext, height: number) {
    this.context = context
    this.height = height
  }

  /** The signatures for the decided value, once they are those of a quorum. */
  get quorum():
    | readonly { readonly consenter: number; readonly nonce: Uint8Array; readonly signature: Uint8Array }[]
    | undefined {
    if ((this.counts.get(this.decided) ?? 0) < this.context.committee.quorum) return undefined
    const seals = [...this.held].filter(([, { value }]) => value === this.decided)
    return seals.map(([consenter, { nonce, signature }]) => ({ consenter, nonce, signature }))
  }

  get(consenter: number): Seal | undefined {
    return this.held.get(consenter)
  }

  add(from: number, seal: Seal): void {
    const count = (this.counts.get(seal.value) ?? 0) + 1
    this.held.set(from, seal)
    this.counts.set(seal.value, count)
    // One of f + 1 seals comes from a correct consenter, which has decided.
    if (count > this.context.committee.maxFaults) this.decide(seal.value)
  }

  /** Signs the block of this value, which cannot be withdrawn. Calls after the first do nothing. */
  decide(value: Value): void {
    if (this.decided !== undefined) return
    this.decided = value
    this.context.output.votes.push({
      message: { type: 'seal', height: this.height, value, nonce: UNSIGNED, signature: UNSIGNED },
    })
  }

  tick(): void {
    const own = this.held.get(this.context.self)
    // The first tick may come right after the original.
    if (own !== undefined && ++this.ticksSinceSeal > 1) this.context.output.messages.push({ message: own })
  }
}
