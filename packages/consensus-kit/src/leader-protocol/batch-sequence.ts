import type { LeaderPipeline } from '../leader/driver.ts'
import { violation } from '../violation.ts'
import { type BatchPosition, metadataOf, positionOf } from './position.ts'
import { openBatch } from './sealed-batch.ts'

const NONE = new Uint8Array(0)

/** Checks the batches that a protocol commits against the rules of `LeaderHost.commit`, and makes their blocks. */
export class BatchSequence {
  position: BatchPosition
  private readonly pipeline: LeaderPipeline
  private readonly isRecorded: boolean
  /** The last index that the protocol has reported since it started. */
  private reported = 0

  /** @param isRecorded whether each block records its position */
  constructor(pipeline: LeaderPipeline, isRecorded: boolean) {
    this.pipeline = pipeline
    this.isRecorded = isRecorded
    this.position = positionOf(pipeline.host.tip)
  }

  /**
   * Returns true if the position has advanced without a block, so that the chain does not record it.
   *
   * @param leading the term that this node leads, or 0
   * @throws OrderError ORDER_PROTOCOL_VIOLATION
   */
  commit(index: number, bytes: Uint8Array, leading: number): boolean {
    const { position, pipeline } = this
    const { genesisHash, tip } = pipeline.host
    if (index === this.reported) throw violation('once', `index ${index} was reported twice`)
    if (!Number.isSafeInteger(index) || index < this.reported || index > position.index + 1)
      throw violation('in-order', `index ${index} was reported after index ${position.index}`)
    this.reported = index
    const batch = bytes instanceof Uint8Array ? openBatch(genesisHash, bytes) : undefined
    if (batch === undefined) throw violation('unaltered', `index ${index} does not hold a batch that a leader has proposed`)
    if (index <= position.index) return false
    const { term, number, isConfig } = batch
    if (batch.envelopes.length === 0) {
      if (term === position.term) throw violation('once', `index ${index} starts term ${term} again`)
      // A later leader may inherit the first batch of a term that never got further.
      this.skipTo({ ...position, index, term: Math.max(term, position.term) })
      return true
    }
    if (term !== position.term || number !== tip.number + 1) {
      throw violation(
        term === position.term && number <= tip.number ? 'once' : 'in-order',
        `index ${index} holds block ${number} of term ${term}, but the chain has block ${tip.number} and is in term ${position.term}`,
      )
    }
    this.position = { index, term, block: number }
    // The protocol may reuse its buffer. A leader's block is made of the envelopes that it has proposed.
    const envelopes = term === leading ? batch.envelopes : batch.envelopes.map((envelope) => Buffer.from(envelope))
    const consenterMetadata = this.isRecorded ? metadataOf(this.position) : NONE
    pipeline.commit(term, { batch: { envelopes, isConfig }, consenterMetadata })
    return false
  }

  /** Advances to a position whose blocks the chain has. */
  skipTo(position: BatchPosition): void {
    this.position = position
    this.pipeline.commit(position.term)
  }
}
