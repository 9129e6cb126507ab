import type { BlockDraft, QuorumSupport, Tip } from '@heddle/api/ordering-service'
import { asBuffer, BoundedMap } from '@heddle/api/utilities'
import { consenterMetadata } from '../format/block-metadata.ts'
import { voteStatement } from '../format/fields.ts'
import type { HeightMessage, Seal, VoteMessage } from '../format/messages.ts'
import { fromValue } from '../format/values.ts'
import { VERIFIED_VOTES } from '../limits.ts'
import type { Value, Vote } from '../protocol/ports.ts'

export type Parent = Pick<Tip, 'number' | 'headerHash'>

/** Signs this consenter's messages and authenticates those of others, under one channel configuration. */
export class MessageSigner {
  private readonly host: QuorumSupport
  /** A certificate mostly quotes votes that have also arrived on their own. */
  private readonly verdicts = new BoundedMap<string, Promise<boolean>>(VERIFIED_VOTES)

  constructor(host: QuorumSupport) {
    this.host = host
  }

  /** Returns what a seal for this value signs. */
  draft(parent: Parent, value: Value): BlockDraft {
    const { digest, isConfig, proposer } = fromValue(value)
    return this.host.draft(parent, { dataHash: Buffer.from(digest, 'hex'), isConfig }, consenterMetadata(proposer))
  }

  /** @param parent the block before the message's height */
  async sign(parent: Parent, message: VoteMessage | Seal): Promise<VoteMessage | Seal> {
    if (message.type === 'vote')
      return { ...message, signature: await this.host.signVote(voteStatement(message.height, message)) }
    const { nonce, signature } = await this.host.signBlock(this.draft(parent, message.value))
    return { ...message, nonce, signature }
  }

  /** Returns whether every signature in a message is valid. */
  async isAuthentic(parent: Parent, from: number, message: HeightMessage): Promise<boolean> {
    if (message.type === 'seal')
      return this.host.verifyBlockSignature(this.draft(parent, message.value), { ...message, consenter: from })
    if (message.type !== 'vote') return true
    const votes = [{ ...message, signer: from }, ...message.proof]
    return (await Promise.all(votes.map((vote) => this.verify(message.height, vote)))).every(Boolean)
  }

  private verify(height: number, vote: Vote): Promise<boolean> {
    const { signer, signature } = vote
    const statement = voteStatement(height, vote)
    const key = `${signer} ${statement.length} ${asBuffer(statement).toString('latin1')}${asBuffer(signature).toString('latin1')}`
    let verdict = this.verdicts.get(key)
    if (verdict === undefined) {
      verdict = this.host.verifyVote(signer, statement, signature)
      this.verdicts.set(key, verdict)
      verdict.catch(() => this.verdicts.delete(key))
    }
    return verdict
  }
}
