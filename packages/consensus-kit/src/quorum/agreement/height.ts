import type { Committee } from './committee.ts'
import {
  type Agreement,
  type AgreementHost,
  type AgreementOutput,
  type AtHeight,
  type BlockValue,
  type DropReason,
  type Envelopes,
  type Equivocation,
  type Evidence,
  type HeightDecision,
  type Seal,
  sameValue,
  UNSIGNED,
  type ValueWithBatch,
} from './types.ts'

/** The output of all open heights. */
export interface Output<Message, VoteRecord> extends AgreementOutput<Message | Seal, VoteRecord> {
  readonly equivocations: Equivocation<Message | Seal>[]
}

/** A decided block and a quorum of signatures for it. */
export interface SealedBlock extends ValueWithBatch {
  readonly height: number
  readonly seals: readonly { readonly consenter: number; readonly nonce: Uint8Array; readonly signature: Uint8Array }[]
}

export interface HeightDeps<Message, VoteRecord>
  extends Pick<
    AgreementHost<Message, VoteRecord>,
    'height' | 'self' | 'committee' | 'timeoutTicks' | 'tickMs' | 'parent' | 'records'
  > {
  readonly output: Output<Message, VoteRecord>
  readonly open: (host: AgreementHost<Message, VoteRecord>) => Agreement<Message>
}

export const isSeal = (message: AtHeight): message is Seal => message.type === 'seal'

/** V8 puts the getter of an object literal into the old generation, where it would keep a height and its batches until a full collection. */
class DecisionView {
  private readonly source: { readonly decision: HeightDecision | undefined }

  constructor(source: { readonly decision: HeightDecision | undefined }) {
    this.source = source
  }

  get decision(): HeightDecision | undefined {
    return this.source.decision
  }
}

/**
 * One open height: a protocol's agreement, followed by sealing. A peer takes any quorum of block signatures as final, so a consenter gives
 * its signature only for a value that is decided, in a step that is the same for every protocol.
 */
export class Height<Message extends AtHeight, VoteRecord> {
  readonly number: number
  readonly agreement: Agreement<Message>
  private readonly self: number
  private readonly committee: Committee
  private readonly output: Output<Message, VoteRecord>
  private decided: { readonly value: BlockValue; readonly round: number | undefined; batch: Envelopes | undefined } | undefined
  private readonly seals = new Map<number, Seal>()
  private readonly accused = new Set<number>()
  private ticksSinceSeal = 0

  constructor({ open, ...deps }: HeightDeps<Message, VoteRecord>) {
    this.number = deps.height
    this.self = deps.self
    this.committee = deps.committee
    this.output = deps.output
    const members: Omit<AgreementHost<Message, VoteRecord>, 'decision'> = {
      ...deps,
      // The host's own seals share these lists, and the agreement only appends to them.
      output: deps.output as AgreementOutput<Message, VoteRecord>,
      decide: (value, round) => this.decide(value, round),
      accuse: (consenter, evidence) => this.accuse(consenter, evidence),
    }
    this.agreement = open(Object.assign(new DecisionView(this), members))
  }

  get leader(): number {
    return this.agreement.leaderOf(this.agreement.round)
  }

  get decision(): HeightDecision | undefined {
    // The batch is kept here, because the agreement may drop it with the round. An agreement may decide while it is being created.
    if (this.decided !== undefined) this.decided.batch ??= this.agreement?.batchOf(this.decided.value)
    return this.decided
  }

  /** The block, once this consenter has its batch and a quorum of seals. */
  get sealed(): SealedBlock | undefined {
    const { decision } = this
    if (decision?.batch === undefined) return undefined
    const { value, batch } = decision
    const seals = this.sealsOf(value).map(([consenter, { nonce, signature }]) => ({ consenter, nonce, signature }))
    return seals.length >= this.committee.quorum ? { height: this.number, value, batch, seals } : undefined
  }

  screen(from: number, message: Message | Seal): DropReason | undefined {
    if (!isSeal(message)) return this.agreement.screen(from, message)
    const held = this.seals.get(from)
    return held !== undefined && sameValue(held.value, message.value) ? 'duplicate' : undefined
  }

  step(from: number, message: Message | Seal): DropReason | undefined {
    if (!isSeal(message)) return this.agreement.step(from, message)
    const held = this.seals.get(from)
    if (held !== undefined) {
      if (sameValue(held.value, message.value)) return 'duplicate'
      this.accuse(
        from,
        [held, message].map((seal) => ({ from, message: seal })),
      )
      return 'equivocation'
    }
    this.seals.set(from, message)
    // One of f + 1 seals comes from a correct consenter, which has decided.
    if (this.sealsOf(message.value).length > this.committee.faults) this.decide(message.value, undefined)
    return undefined
  }

  tick(hasWork: boolean, silentTicks: number): void {
    this.agreement.tick(hasWork, silentTicks)
    const own = this.seals.get(this.self)
    // The first tick may come right after the original.
    if (own !== undefined && ++this.ticksSinceSeal > 1) this.output.messages.push({ message: own })
  }

  private sealsOf(value: BlockValue): [consenter: number, seal: Seal][] {
    return [...this.seals].filter(([, seal]) => sameValue(seal.value, value))
  }

  private decide(value: BlockValue, round: number | undefined): void {
    if (this.decided !== undefined) return
    this.decided = { value, round, batch: undefined }
    this.output.votes.push({ message: { type: 'seal', height: this.number, value, nonce: UNSIGNED, signature: UNSIGNED } })
  }

  private accuse(consenter: number, evidence: readonly Evidence<Message | Seal>[]): void {
    if (this.accused.has(consenter)) return
    this.accused.add(consenter)
    this.output.equivocations.push({ consenter, evidence })
    this.agreement.accused(consenter)
  }
}
