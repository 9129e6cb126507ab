import { BlockCost, type Cost, MAX_BLOCK_COST } from '../model/transaction-cost.ts'
import type { BlockCutter, OrderingConfig } from '../ports/ordering-service.ts'

/**
 * Upper bounds that apply regardless of a channel's batch size. Nodes reject blocks of more than 100 MiB or a million
 * entries, so ordering one would halt the channel. The margin leaves room for framing and signatures.
 */
export const BATCH_CEILING: OrderingConfig['batchSize'] = Object.freeze({
  maxMessageCount: 500_000,
  preferredMaxBytes: 64 << 20,
  absoluteMaxBytes: 99 << 20,
})

/**
 * Applies Fabric's batch limits (orderer/common/blockcutter) as a pure state machine:
 * - An item larger than `preferredMaxBytes` cuts the pending batch and forms a batch of its own.
 * - An item that would push the batch over `preferredMaxBytes` cuts the pending batch and starts the next.
 * - A batch that reaches `maxMessageCount` is cut.
 *
 * It treats MAX_BLOCK_COST like `preferredMaxBytes`.
 *
 * The limits are read for each item, so a new configuration takes effect without a new cutter.
 */
export class BatchCutter<T> implements BlockCutter<T> {
  private items: T[] = []
  private bytes = 0
  private cost = new BlockCost()
  private readonly limits: () => OrderingConfig['batchSize']

  constructor(limits: () => OrderingConfig['batchSize']) {
    this.limits = limits
  }

  get pending(): number {
    return this.items.length
  }

  get pendingBytes(): number {
    return this.bytes
  }

  get oldest(): T | undefined {
    return this.items[0]
  }

  ordered(item: T, size: number, cost?: Cost): readonly (readonly T[])[] {
    const limits = this.limits()
    const maxMessageCount = Math.min(limits.maxMessageCount, BATCH_CEILING.maxMessageCount)
    const preferredMaxBytes = Math.min(limits.preferredMaxBytes, BATCH_CEILING.preferredMaxBytes)
    let previous: readonly T[] | undefined
    let fits = this.count(size, cost, preferredMaxBytes)
    if (!fits && this.items.length > 0) {
      previous = this.cut()
      fits = this.count(size, cost, preferredMaxBytes)
    }
    this.items.push(item)
    const full = !fits || this.items.length >= maxMessageCount ? this.cut() : undefined
    if (previous === undefined) return full === undefined ? NO_BATCHES : [full]
    return full === undefined ? [previous] : [previous, full]
  }

  cut(): readonly T[] {
    const batch = this.items
    this.items = []
    this.bytes = 0
    this.cost = new BlockCost()
    return batch
  }

  /** Counts an item toward the pending batch, and returns whether the batch is still within its limits. */
  private count(size: number, cost: Cost | undefined, preferredMaxBytes: number): boolean {
    this.bytes += size
    return this.bytes <= preferredMaxBytes && (cost === undefined || this.cost.add(cost) <= MAX_BLOCK_COST)
  }
}

const NO_BATCHES: readonly never[] = []
