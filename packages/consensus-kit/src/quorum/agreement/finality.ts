import { DECISION } from '../format/fields.ts'
import type { NamedBatch } from '../format/values.ts'
import type { BatchKeeper } from '../protocol/batch-keeper.ts'
import { type Branch, extendsBranch, type LinkTree } from '../protocol/link-tree.ts'
import type { Value } from '../protocol/ports.ts'
import { Seals } from './seals.ts'
import type { SpanContext } from './types.ts'

/**
 * Turns the decisions of one span into sealed blocks, in order. However many blocks a decision makes final, at most two heights are open for
 * seals: the one after the tip and, once that has its block, the next. `MAX_VOTE_LEAD` relies on that.
 */
export class Finality {
  /** The newest value that the protocol has decided. */
  final: Branch | undefined
  private readonly context: SpanContext
  private readonly links: LinkTree
  private readonly batches: BatchKeeper
  private open: Seals[] = []

  constructor(context: SpanContext, links: LinkTree, batches: BatchKeeper) {
    this.context = context
    this.links = links
    this.batches = batches
    for (const record of context.records)
      if (record.type === 'own-vote' && record.step === DECISION) this.final = links.get(record.value!)
    this.proceed()
  }

  /** The seals of the next block. There are none after the span's last block. */
  get next(): Seals | undefined {
    return this.open[0]
  }

  /** The next block, once it is decided and this consenter has its batch. */
  get block(): { readonly value: Value; readonly batch: NamedBatch } | undefined {
    const value = this.next?.decided
    const batch =
      value &&
      this.links
        .endingWith(value)
        .map((each) => this.batches.get(each.value))
        .find(Boolean)
    return batch && { value: value!, batch }
  }

  /** The highest height that is open for seals. */
  get lastOpen(): number {
    return this.open.at(-1)?.height ?? this.links.base
  }

  /** Whether a block is final, but not in the chain yet. */
  get isSealing(): boolean {
    return this.next?.decided !== undefined
  }

  /** Whether the last block of the span is final. */
  get isComplete(): boolean {
    return this.sealsOf(this.links.last)?.decided !== undefined
  }

  /** The values whose batches the final blocks need. */
  get wanted(): Value[] {
    const sealed = this.next?.decided
    const known = sealed === undefined || this.block !== undefined ? [] : this.links.endingWith(sealed)
    return [...known, ...(this.final === undefined ? [] : [this.final])].map(({ value }) => value)
  }

  sealsOf(height: number): Seals | undefined {
    return this.open.find((each) => each.height === height)
  }

  /** Returns the final value that a branch contradicts, if there is one. */
  conflictOf(branch: Branch): Value | undefined {
    const { final } = this
    if (final !== undefined && !extendsBranch(branch, final) && !extendsBranch(final, branch)) return final.value
    const differs = ({ height, decided }: Seals): boolean => (this.blockAt(branch, height) ?? decided) !== decided
    return this.open.find((each) => each.decided !== undefined && differs(each))?.decided
  }

  /** Makes a branch final that has no conflict. Returns whether that is news. */
  decide(branch: Branch): boolean {
    if (this.isComplete || (this.final !== undefined && extendsBranch(this.final, branch))) return false
    this.final = branch
    this.proceed()
    return true
  }

  /** Opens the heights that may be open now, and seals their blocks if those are final. */
  proceed(): void {
    const { tip, base, last } = this.links
    if (this.open.length > 0 && this.open[0]!.height <= tip) this.open = this.open.filter(({ height }) => height > tip)
    for (let height = base + 1; height <= Math.min(tip + 2, last); height++) {
      // A config block changes who signs, and the header of a block needs that of its parent.
      if (this.sealsOf(height) === undefined) {
        if (height > base + 1 && this.block?.batch.isConfig !== false) return
        this.open.push(new Seals(this.context, height))
      }
      const seals = this.sealsOf(height)!
      const block = seals.decided ?? (this.final && this.blockAt(this.final, height))
      if (block !== undefined) seals.decide(block)
    }
  }

  tick(): void {
    for (const seals of this.open) seals.tick()
  }

  private blockAt(branch: Branch, height: number): Value | undefined {
    return this.links.pendingIn(branch).find(({ number }) => number === height)?.block
  }
}
