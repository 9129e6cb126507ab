import { Mutex } from '@heddle/api/internal/concurrency/mutex'
import type { ChaincodeEvent } from './connection.ts'

/** The position of an event consumer. */
export interface Checkpoint {
  /** The block of the last processed event or transaction. Without a transaction ID, it is the next block to read. */
  readonly blockNumber: number | undefined
  readonly transactionId: string | undefined
  /** The ledger to which the position belongs: the hash of the channel's first block, in hexadecimal. */
  readonly ledger?: string | undefined
}

/**
 * Records progress, so that a consumer can resume after the last event that it processed. Call `checkpointBlock` or
 * `checkpointChaincodeEvent` after processing to get at-least-once delivery.
 */
export interface Checkpointer {
  read(): Checkpoint
  /** Called by a listener before its first event. The ledger is stored with the next position. */
  setLedger(ledger: string): void
  checkpointBlock(blockNumber: number): Promise<void>
  checkpointTransaction(blockNumber: number, transactionId: string): Promise<void>
  /** If more events of the same transaction follow, as a typed contract says with `hasMore`, the position stays before it. */
  checkpointChaincodeEvent(
    event: Pick<ChaincodeEvent, 'blockNumber' | 'transactionId'> &
      Partial<Omit<ChaincodeEvent, 'payload'> & { readonly payload: unknown; readonly hasMore: boolean }>,
  ): Promise<void>
}

/** Returns a checkpointer whose position is lost when the process exits. */
export function inMemoryCheckpointer(): Checkpointer {
  return new PersistentCheckpointer({ blockNumber: undefined, transactionId: undefined }, async () => {})
}

export class PersistentCheckpointer implements Checkpointer {
  private state: Checkpoint
  private readonly save: (checkpoint: Checkpoint) => Promise<void>
  /** Serializes saves, so that an older checkpoint never overwrites a newer one. */
  private readonly saveMutex = new Mutex()
  /** The queued save, which writes whatever position is current when it starts. */
  private next: Promise<void> | undefined

  constructor(state: Checkpoint, save: (checkpoint: Checkpoint) => Promise<void>) {
    this.state = state
    this.save = save
  }

  read(): Checkpoint {
    return this.state
  }

  setLedger(ledger: string): void {
    this.state = { ...this.state, ledger }
  }

  checkpointBlock(blockNumber: number): Promise<void> {
    return this.advance({ blockNumber: blockNumber + 1, transactionId: undefined })
  }

  checkpointTransaction(blockNumber: number, transactionId: string): Promise<void> {
    return this.advance({ blockNumber, transactionId })
  }

  checkpointChaincodeEvent({
    blockNumber,
    transactionId,
    hasMore,
  }: Parameters<Checkpointer['checkpointChaincodeEvent']>[0]): Promise<void> {
    if (hasMore !== true) return this.checkpointTransaction(blockNumber, transactionId)
    return this.advance(this.state.blockNumber === blockNumber ? this.state : { blockNumber, transactionId: undefined })
  }

  private advance(next: Checkpoint): Promise<void> {
    this.state = { ...this.state, ...next }
    if (this.next !== undefined) return this.next
    const saved = this.saveMutex.run(() => {
      this.next = undefined
      return this.save(this.state)
    })
    this.next = saved
    return saved
  }
}
