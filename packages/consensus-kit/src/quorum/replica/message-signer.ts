import { EnvelopeView } from '@heddle/api/ledger'
import { type Batch, type BlockDraft, OrderError, type QuorumSupport, type Tip } from '@heddle/api/ordering-service'
import { asBuffer, BoundedMap } from '@heddle/api/utilities'
import { isSeal } from '../agreement/height.ts'
import { type AtHeight, type BlockValue, type Envelopes, type Seal, UNSIGNED, type ValueWithBatch } from '../agreement/types.ts'
import { VERIFIED_VOTES } from '../limits.ts'
import { consenterMetadata } from './block-metadata.ts'
import type { MessageFormat, SignedStatement } from './wire.ts'

export type Parent = Pick<Tip, 'number' | 'headerHash'>

/** A batch whose envelopes are decoded at most once. */
export interface ViewedBatch extends Batch {
  readonly envelopes: readonly EnvelopeView[]
}

type SignatureFormat<Message> = Pick<MessageFormat<Message, never>, 'statementOf' | 'quotedIn' | 'payloadOf'>

/** Signs this consenter's messages and authenticates those of others, under one channel configuration. */
export class MessageSigner<Message extends AtHeight & { readonly signature?: Uint8Array }> {
  private readonly host: QuorumSupport
  private readonly format: SignatureFormat<Message>
  /** The host hashes a batch once if it is given the same object each time. */
  private readonly views = new WeakMap<Envelopes, ViewedBatch>()
  /** A certificate mostly quotes votes that have also arrived on their own. */
  private readonly verdicts = new BoundedMap<string, Promise<boolean>>(VERIFIED_VOTES)

  constructor(host: QuorumSupport, format: SignatureFormat<Message>) {
    this.host = host
    this.format = format
  }

  viewed(batch: Envelopes, isConfig: boolean): ViewedBatch {
    let viewed = this.views.get(batch)
    if (viewed === undefined) {
      viewed = { envelopes: batch.map((bytes) => new EnvelopeView(bytes)), isConfig }
      this.views.set(batch, viewed)
    }
    return viewed
  }

  /** Returns the serialized form of a batch that this consenter proposes, and its digest. */
  prepareBatch(parent: Parent, viewed: ViewedBatch): { readonly batch: Envelopes; readonly digest: string } {
    const batch = viewed.envelopes.map(({ bytes }) => bytes)
    this.views.set(batch, viewed)
    return { batch, digest: this.digest(parent, viewed) }
  }

  /** Returns what a seal for this value signs. */
  draft(parent: Parent, { digest, isConfig, proposer }: BlockValue): BlockDraft {
    return this.host.draft(parent, { dataHash: Buffer.from(digest, 'hex'), isConfig }, consenterMetadata(proposer))
  }

  /** @param parent the block before the message's height */
  async sign(parent: Parent, message: Message | Seal): Promise<Message | Seal> {
    if (isSeal(message)) {
      const { nonce, signature } = await this.host.signBlock(this.draft(parent, message.value))
      return { ...message, nonce, signature }
    }
    const statement = this.format.statementOf(message)
    return statement === undefined ? message : { ...message, signature: await this.host.signVote(statement) }
  }

  /** Returns whether every signature in a message is valid, and a batch in it is the one that its value names. */
  async isAuthentic(parent: Parent, from: number, message: Message | Seal): Promise<boolean> {
    if (isSeal(message)) return this.host.verifyBlockSignature(this.draft(parent, message.value), { ...message, consenter: from })
    const [statement, payload] = [this.format.statementOf(message), this.format.payloadOf(message)]
    if (payload !== undefined && !this.matches(parent, payload)) return false
    const own = statement === undefined ? [] : [{ signer: from, statement, signature: message.signature ?? UNSIGNED }]
    return this.verify([...own, ...this.format.quotedIn(message)])
  }

  private async verify(all: readonly SignedStatement[]): Promise<boolean> {
    const verdicts = all.map(({ signer, statement, signature }) => {
      const key = `${signer} ${statement.length} ${asBuffer(statement).toString('latin1')}${asBuffer(signature).toString('latin1')}`
      let verdict = this.verdicts.get(key)
      if (verdict === undefined) {
        verdict = this.host.verifyVote(signer, statement, signature)
        this.verdicts.set(key, verdict)
        verdict.catch(() => this.verdicts.delete(key))
      }
      return verdict
    })
    return (await Promise.all(verdicts)).every(Boolean)
  }

  private matches(parent: Parent, { batch, value }: ValueWithBatch): boolean {
    if (batch.length === 0) return false
    try {
      return this.digest(parent, this.viewed(batch, value.isConfig)) === value.digest
    } catch (error) {
      // The host rejects another split of the same bytes, which has the same data hash, and a false `isConfig`.
      if (error instanceof OrderError && error.code === 'ORDER_BAD_DECISION') return false
      throw error
    }
  }

  private digest(parent: Parent, batch: ViewedBatch): string {
    return asBuffer(this.host.draft(parent, batch, new Uint8Array(0)).header.dataHash).toString('hex')
  }
}
