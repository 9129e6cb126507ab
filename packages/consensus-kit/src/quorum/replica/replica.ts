import { EnvelopeView } from '@heddle/api/ledger'
import { type ChannelHost, type Decided, OrderError, type Tip } from '@heddle/api/ordering-service'
import { asBuffer } from '@heddle/api/utilities'
import { Committee } from '../agreement/committee.ts'
import { OpenHeights, type OpenHeightsOptions } from '../agreement/open-heights.ts'
import type { Candidate, DropReason, Equivocation, Opening, Outgoing, TickState, Validation } from '../agreement/types.ts'
import { consenterMetadata, proposerOf } from '../format/block-metadata.ts'
import type { HeightMessage } from '../format/messages.ts'
import { fromValue, keysOf, type NamedBatch, withIds } from '../format/values.ts'
import { MessageSigner, type Parent } from './message-signer.ts'
import type { VoteLog } from './vote-log.ts'

/** What a replica reports. The calls are synchronous, and may call the replica again. */
export interface ReplicaEvents {
  send(outgoing: Outgoing): void
  /** Other consenters may now ask for the envelopes of this batch. */
  shared(height: number, batch: NamedBatch): void
  /** The envelopes with these replay keys are decided, and their block is being sealed. */
  decided(keys: ReadonlySet<string>): void
  /** A block was added to the chain. The listener must call `advance` or `stop`. */
  stored(decided: Decided, ids: readonly string[]): void
  /** The height, the round or the right to propose may have changed. */
  changed(): void
  rejected(candidate: Candidate, error: OrderError): void
  equivocated(equivocation: Equivocation): void
  failed(error: unknown): void
}

export interface ReplicaDeps extends Omit<OpenHeightsOptions, 'committee' | 'tip'> {
  readonly host: ChannelHost
  readonly log: VoteLog
  /** Resolves with the parts of a candidate. It never does if the chain reaches the candidate's height first. */
  readonly fetch: (candidate: Candidate) => Promise<readonly EnvelopeView[]>
  /** Returns a promise that resolves when one of the last two blocks is durable, or undefined for an older block. */
  readonly synced: (number: number) => Promise<void> | undefined
  readonly events: ReplicaEvents
}

/** Runs the open heights under one channel configuration, and meets the obligations of their output. */
export class Replica {
  readonly self: number
  readonly core: OpenHeights
  private readonly deps: ReplicaDeps
  private readonly signer: MessageSigner
  private tip: Tip
  /** The decided block after the tip, if the next height is open already. */
  private unsealed: { readonly block: Parent; readonly keys: ReadonlySet<string> } | undefined
  /** Resolves when all votes so far are sent. Votes leave in the order in which they were cast. */
  private lastVote: Promise<unknown> = Promise.resolve()
  private isFlushing = false
  private isStopped = false

  constructor(deps: ReplicaDeps) {
    const { host, self, setup, timeoutTicks, tickMs, records } = deps
    this.self = self
    this.deps = deps
    this.signer = new MessageSigner(host)
    this.tip = host.tip
    const committee = new Committee(
      host.config.consenters.map(({ id }) => id),
      setup.consentersPerFault,
    )
    this.core = new OpenHeights({ self, committee, setup, timeoutTicks, tickMs, records, tip: chainEnd(host.tip) })
  }

  /** Repeats the votes that were restored from the log. */
  start(): void {
    this.flush()
  }

  /** Votes that are being signed or synced are still sent. */
  stop(): void {
    this.isStopped = true
  }

  screen(from: number, message: HeightMessage): DropReason | undefined {
    try {
      return this.core.screen(from, message)
    } catch (error) {
      this.deps.events.failed(error)
      return 'late'
    }
  }

  /** Authenticates and handles a message that has just passed `screen`. Resolves with the reason if it was dropped. */
  async receive(from: number, message: HeightMessage): Promise<DropReason | 'forged' | undefined> {
    if (!(await this.signer.isAuthentic(this.parentOf(message), from, message))) return 'forged'
    if (this.isStopped) return 'late'
    try {
      const dropped = this.core.step(from, message)
      this.flush()
      return dropped
    } catch (error) {
      this.deps.events.failed(error)
      return undefined
    }
  }

  /**
   * Proposes a batch for an opening, if it passes the check that the other consenters will apply and the opening is still there then.
   *
   * @returns why it is invalid, if it is
   */
  async propose(opening: Opening, batch: NamedBatch): Promise<OrderError | undefined> {
    const digest = await this.check(opening, batch)
    const current = this.core.latest.opening
    if (this.isStopped || current?.height !== opening.height || current.parent !== opening.parent) return undefined
    if (digest instanceof OrderError) return digest
    this.core.propose(digest, batch)
    this.flush()
    return undefined
  }

  proposeEmptyLink(): void {
    this.core.latest.propose()
    this.flush()
  }

  tick(state: TickState): void {
    this.core.tick(state)
    this.flush()
  }

  /** Continues after a block that is not a config block. */
  advance(tip: Tip): void {
    this.tip = tip
    this.unsealed = undefined
    this.core.advance(chainEnd(tip))
    this.flush()
  }

  /** Returns the block before that of a seal. No other message depends on it. */
  private parentOf({ type, height }: HeightMessage): Parent {
    if (type !== 'seal' || height === this.tip.number + 1) return this.tip
    const parent = this.unsealed?.block
    if (parent?.number !== height - 1) throw new Error(`height ${height} is not open after block ${this.tip.number}`)
    return parent
  }

  private flush(): void {
    if (this.isFlushing || this.isStopped) return
    const { host, events } = this.deps
    this.isFlushing = true
    try {
      while (!this.isStopped) {
        this.noteUnsealed()
        this.handleOutput()
        const { block, next } = this.core.first.finality
        const signatures = block && next!.quorum
        if (block === undefined || signatures === undefined) break
        const { batch, value } = block
        const metadata = consenterMetadata(fromValue(value).proposer)
        events.stored(host.decide({ number: next!.height, batch, consenterMetadata: metadata, signatures }), batch.ids)
      }
    } catch (error) {
      events.failed(error)
    } finally {
      this.isFlushing = false
    }
    if (!this.isStopped) events.changed()
  }

  private noteUnsealed(): void {
    const { first, latest } = this.core
    if (latest.finality.lastOpen === this.tip.number + 1 || this.unsealed !== undefined) return
    const { value, batch } = first.finality.block!
    const { header, headerHash } = this.signer.draft(this.tip, value)
    const keys = keysOf(batch)
    this.unsealed = { block: { number: header.number, headerHash }, keys }
    this.deps.events.decided(keys)
  }

  private handleOutput(): void {
    const { log, events, synced } = this.deps
    const { records, votes, messages, shared, validations, equivocations } = this.core.takeOutput()
    const durable = log.append(records)
    if (records.length > 0) durable.catch(events.failed)
    for (const { height, batch } of shared) events.shared(height, batch)
    for (const vote of votes) {
      // Signing overlaps the sync. The signature does not leave this node before both are done.
      const signed = this.signer.sign(this.parentOf(vote.message), vote.message)
      // A decided value stays decided, so a seal does not wait for the vote log. It waits until the block two heights before is
      // durable, because `MAX_VOTE_LEAD` assumes that.
      const isSeal = vote.message.type === 'seal'
      const ready = isSeal
        ? Promise.all([signed, synced(vote.message.height - 2)])
        : Promise.all([signed, durable, this.lastVote])
      const sent = ready.then(([message]) => this.cast({ ...vote, message }))
      sent.catch(events.failed)
      if (!isSeal) this.lastVote = sent
    }
    for (const outgoing of messages) events.send(outgoing)
    for (const candidate of validations) this.validate(candidate).catch(events.failed)
    for (const equivocation of equivocations) events.equivocated(equivocation)
  }

  private cast(vote: Outgoing): void {
    this.deps.events.send(vote)
    if (this.isStopped) return
    this.core.step(this.self, vote.message)
    this.flush()
  }

  private async validate(candidate: Validation): Promise<void> {
    const { height, ids } = candidate
    const { digest, isConfig } = fromValue(candidate.value)
    const fetched = await this.deps.fetch(candidate).catch((error: OrderError) => error)
    const parts = fetched instanceof OrderError ? [] : fetched
    const envelopes = isConfig ? [new EnvelopeView(Buffer.concat(parts.map(({ bytes }) => bytes)))] : parts
    const batch = { envelopes, ids, isConfig }
    let found = fetched instanceof OrderError ? fetched : await this.check(candidate, batch)
    if (this.isStopped || height <= this.tip.number) return
    if (typeof found === 'string' && found !== digest)
      found = new OrderError('ORDER_BAD_DECISION', 'the envelopes are not those of the proposed value')
    if (found instanceof OrderError) this.deps.events.rejected(candidate, found)
    // A faulty leader may have split a config transaction otherwise than this consenter will serve it.
    this.core.validated(candidate, found !== digest ? undefined : isConfig ? withIds(batch) : batch)
    this.flush()
  }

  /** Validates a batch for a height, and resolves with its data hash or with why it is invalid. Leaders and voters share this rule. */
  private async check({ height, after }: Pick<Opening, 'height' | 'after'>, batch: NamedBatch): Promise<string | OrderError> {
    const { host } = this.deps
    // The host knows only the chain, which the parent may join at any time during the check.
    const unsealed = height > this.tip.number + 1 && this.unsealed !== undefined ? [this.unsealed.keys] : []
    const earlier = [...unsealed, ...after.map(keysOf)]
    try {
      await host.verify(batch)
      if (
        earlier.some((keys) =>
          keysOf(batch)
            .values()
            .some((key) => keys.has(key)),
        )
      )
        return new OrderError('ORDER_DUPLICATE_TRANSACTION', 'the batch repeats a transaction of a previous block')
      return asBuffer(host.draft(this.tip, batch, new Uint8Array(0)).header.dataHash).toString('hex')
    } catch (cause) {
      // Whatever a faulty leader's batch causes must not stop this node.
      return cause instanceof OrderError ? cause : new OrderError('ORDER_UNAVAILABLE', String(cause), {}, { cause })
    }
  }
}

function chainEnd(tip: Tip) {
  return { number: tip.number, lastConfig: tip.lastConfig, proposer: proposerOf(tip.consenterMetadata) }
}
