import { EnvelopeView } from '@heddle/api/model'
import { asBuffer } from '@heddle/api/utilities'
import { type BlockDraft, type Batch as HostBatch, OrderError, type QuorumSupport, type Tip } from '@heddle/consensus-kit'
import type { Batch, Certificate, Message, Value } from '../core/types.ts'
import { consenterMetadata } from '../messages/block-metadata.ts'
import { prepareStatement, roundChangeStatement } from '../messages/codec.ts'

export type Parent = Pick<Tip, 'number' | 'headerHash'>

/** A batch whose envelopes are decoded at most once. */
export interface ViewedBatch extends HostBatch {
  readonly envelopes: readonly EnvelopeView[]
}

/** Signs this consenter's messages and authenticates those of others. All cryptography of the plugin is here. */
export class MessageSigner {
  private readonly host: QuorumSupport
  /** The host hashes a batch once if it is given the same object each time. */
  private readonly views = new WeakMap<Batch, ViewedBatch>()

  constructor(host: QuorumSupport) {
    this.host = host
  }

  viewed(batch: Batch, isConfig: boolean): ViewedBatch {
    let viewed = this.views.get(batch)
    if (viewed === undefined) {
      viewed = { envelopes: batch.map((bytes) => new EnvelopeView(bytes)), isConfig }
      this.views.set(batch, viewed)
    }
    return viewed
  }

  /** Returns the core's form of a batch that this consenter proposes, and its digest. */
  prepareBatch(parent: Parent, viewed: ViewedBatch): { readonly batch: Batch; readonly digest: string } {
    const batch = viewed.envelopes.map(({ bytes }) => bytes)
    this.views.set(batch, viewed)
    return { batch, digest: this.digest(parent, viewed) }
  }

  /** Returns what a seal for this value signs. */
  draft(parent: Parent, { digest, isConfig, proposer }: Value): BlockDraft {
    return this.host.draft(parent, { dataHash: Buffer.from(digest, 'hex'), isConfig }, consenterMetadata(proposer))
  }

  /** @param parent the block before the message's height */
  async sign(parent: Parent, message: Message): Promise<Message> {
    const { height } = message
    switch (message.type) {
      case 'proposal':
      case 'prepare':
        return { ...message, signature: await this.host.signVote(prepareStatement(height, message)) }
      case 'round-change': {
        const statement = roundChangeStatement(height, message.round, message.prepared?.certificate)
        return { ...message, signature: await this.host.signVote(statement) }
      }
      case 'seal': {
        const { nonce, signature } = await this.host.signBlock(this.draft(parent, message.value))
        return { ...message, nonce, signature }
      }
      default:
        return message
    }
  }

  /** Returns whether every signature in a message is valid, and a batch in it is the one that its value names. */
  async isAuthentic(parent: Parent, from: number, message: Message): Promise<boolean> {
    const host = this.host
    const { height } = message
    const certified = (certificate: Certificate | undefined): Promise<boolean>[] =>
      certificate?.prepares.map(({ signer, signature }) =>
        host.verifyVote(signer, prepareStatement(height, certificate), signature),
      ) ?? []
    switch (message.type) {
      case 'prepare':
        return host.verifyVote(from, prepareStatement(height, message), message.signature)
      case 'seal':
        return host.verifyBlockSignature(this.draft(parent, message.value), { ...message, consenter: from })
      case 'proposal':
        if (!this.matches(parent, message.batch, message.value)) return false
        return all([
          host.verifyVote(from, prepareStatement(height, message), message.signature),
          ...message.reports.map(({ signer, lock, signature }) =>
            host.verifyVote(signer, roundChangeStatement(height, message.round, lock), signature),
          ),
          ...certified(message.certificate),
        ])
      case 'round-change': {
        const { round, prepared, signature } = message
        if (prepared !== undefined && !this.matches(parent, prepared.batch, prepared.certificate.value)) return false
        const statement = roundChangeStatement(height, round, prepared?.certificate)
        return all([host.verifyVote(from, statement, signature), ...certified(prepared?.certificate)])
      }
      default:
        return true
    }
  }

  private matches(parent: Parent, batch: Batch, value: Value): boolean {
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

async function all(verdicts: readonly Promise<boolean>[]): Promise<boolean> {
  return (await Promise.all(verdicts)).every(Boolean)
}
