import type { Block } from '@heddle/api/ledger'
import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import { MAX_VERIFIED_BLOCKS } from '../../node/limits.ts'
import type { PreparedBlock } from '../../validate/block-validation.ts'

/** The previous hash and channel config against which a block was verified. */
export interface VerificationContext {
  readonly previousHash: Uint8Array
  readonly config: ChannelConfig
}

/** Remembers which blocks were verified or prepared before `receive` reached them, so that the work is not repeated. */
export class VerifiedBlockCache {
  private verified: { readonly block: Block; readonly context: VerificationContext }[] = []
  /** Preparation of the last announced block, which is likely but not certain to be the next one received. */
  private next: { readonly block: Block; readonly prepared: Promise<PreparedBlock | undefined> } | undefined

  /** Records that the block passed verification in this context. */
  add(block: Block, context: VerificationContext): void {
    // When the cache is full it keeps the oldest entries, because they are received first.
    if (this.verified.length < MAX_VERIFIED_BLOCKS) this.verified.push({ block, context })
  }

  /**
   * Returns whether the block passed verification in this context. Call it once, on receipt: it evicts every entry up
   * to the block's number.
   */
  takeVerified(block: Block, { previousHash, config }: VerificationContext): boolean {
    const isVerified = this.verified.some(
      (entry) =>
        entry.block === block &&
        entry.context.config === config &&
        Buffer.compare(entry.context.previousHash, previousHash) === 0,
    )
    this.verified = this.verified.filter((entry) => entry.block.number > block.number)
    return isVerified
  }

  /** Starts preparing a block. A failure is ignored, because `receive` then repeats the work and reports the error. */
  prepare(block: Block, prepare: () => Promise<PreparedBlock | undefined>): void {
    this.next = { block, prepared: prepare().catch(() => undefined) }
  }

  /** Returns the preparation of this block, if there is one, and discards that of any other block. */
  takePrepared(block: Block): Promise<PreparedBlock | undefined> | undefined {
    const { next } = this
    this.next = undefined
    return next?.block === block ? next.prepared : undefined
  }
}
