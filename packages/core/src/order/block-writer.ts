import type { BlockStore } from '@heddle/api/block-store'
import { MAX_BLOCKS_PER_WRITE } from '@heddle/api/internal/ordering/limits'
import type { Block } from '@heddle/api/ledger'

/** A block that is not yet durable. */
interface PendingBlock {
  readonly number: number
  /** Set once the block is signed and, if it is a config block, validated. */
  sealed: Block | undefined
  readonly done: PromiseWithResolvers<void>
}

export interface BlockWriterEvents {
  /** Called when a write starts. The write may still fail. */
  writing(blocks: readonly Block[]): void
  /** Called when the blocks are durable. */
  durable(blocks: readonly Block[]): void
  /** Called on the first failure, after which no more blocks are written. */
  failed(error: Error): void
}

/**
 * Writes blocks to the store in order. Blocks are signed concurrently, and those that are ready are written as a group
 * with one datasync. Any failure is fatal, because a failed datasync must not be retried.
 */
export class BlockWriter {
  /** The number of durable blocks. */
  height: number
  private readonly store: BlockStore
  private readonly events: BlockWriterEvents
  private readonly queue: PendingBlock[] = []
  private writing: Promise<void> | undefined
  private failure: Error | undefined

  constructor(store: BlockStore, events: BlockWriterEvents) {
    this.store = store
    this.height = store.height
    this.events = events
  }

  /** The number of blocks that are waiting to be signed or written. */
  get waiting(): number {
    return this.queue.length
  }

  /**
   * Queues a block and resolves when it is durable.
   *
   * @param sealing the block with its final metadata
   */
  push(number: number, sealing: Block | Promise<Block>): Promise<void> {
    const done = Promise.withResolvers<void>()
    // The caller may ignore the result, because a failure also halts the channel.
    done.promise.catch(ignore)
    if (this.failure !== undefined) {
      if (sealing instanceof Promise) sealing.catch(ignore)
      done.reject(this.failure)
      return done.promise
    }
    const waiting: PendingBlock = { number, sealed: undefined, done }
    this.queue.push(waiting)
    if (sealing instanceof Promise) {
      sealing.then(
        (block) => {
          waiting.sealed = block
          this.write()
        },
        (error) => this.fail(error),
      )
    } else {
      waiting.sealed = sealing
      this.write()
    }
    return done.promise
  }

  /** Resolves when a block that is queued or already stored is durable. */
  durable(number: number): Promise<void> {
    if (number < this.height) return Promise.resolve()
    const waiting = this.queue.find((each) => each.number === number)
    return waiting?.done.promise ?? Promise.reject(this.failure ?? new RangeError(`no block ${number}`))
  }

  /** Waits until the queued blocks are signed and written, then rejects further blocks. */
  async stop(reason: Error): Promise<void> {
    for (let last = this.queue.at(-1); last !== undefined; last = this.queue.at(-1)) await last.done.promise.catch(ignore)
    this.rejectPending(reason)
  }

  private write(): void {
    if (this.writing !== undefined || this.failure !== undefined || this.queue[0]?.sealed === undefined) return
    this.writing = this.writeGroups().finally(() => {
      this.writing = undefined
      this.write()
    })
  }

  private async writeGroups(): Promise<void> {
    const group: Block[] = []
    for (const { sealed } of this.queue) {
      if (sealed === undefined || group.length === MAX_BLOCKS_PER_WRITE) break
      group.push(sealed)
    }
    try {
      const appended = group.length === 1 ? this.store.append(group[0]!) : this.store.appendAll(group)
      // A listener may throw before the append is awaited.
      appended.catch(ignore)
      this.events.writing(group)
      await appended
    } catch (error) {
      this.fail(error instanceof Error ? error : new Error(String(error)))
      return
    }
    if (this.failure !== undefined) return
    this.height += group.length
    // Notify readers first, so that a block can be read as soon as it is acknowledged.
    this.events.durable(group)
    for (const { done } of this.queue.splice(0, group.length)) done.resolve()
  }

  private fail(error: Error): void {
    if (this.failure !== undefined) return
    this.rejectPending(error)
    this.events.failed(error)
  }

  private rejectPending(error: Error): void {
    this.failure ??= error
    for (const { done } of this.queue.splice(0)) done.reject(this.failure)
  }
}

function ignore(): void {}
