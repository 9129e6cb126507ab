import { MAX_BLOCK_COST } from '../../model/transaction-cost.ts'
import type { BlockCutter, OrderingConfig } from '../../ports/ordering-service.ts'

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
  private cost = 0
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

  ordered(item: T, size: number, cost = 0): readonly (readonly T[])[] {
    const limits = this.limits()
    const maxMessageCount = Math.min(limits.maxMessageCount, BATCH_CEILING.maxMessageCount)
    const preferredMaxBytes = Math.min(limits.preferredMaxBytes, BATCH_CEILING.preferredMaxBytes)
    if (size > preferredMaxBytes || cost > MAX_BLOCK_COST) return this.items.length === 0 ? [[item]] : [this.cut(), [item]]
    const overflows = this.bytes + size > preferredMaxBytes || this.cost + cost > MAX_BLOCK_COST
    const previous = overflows ? this.cut() : undefined
    this.items.push(item)
    this.bytes += size
    this.cost += cost
    const full = this.items.length >= maxMessageCount ? this.cut() : undefined
    if (previous === undefined) return full === undefined ? NO_BATCHES : [full]
    return full === undefined ? [previous] : [previous, full]
  }

  cut(): readonly T[] {
    const batch = this.items
    this.items = []
    this.bytes = 0
    this.cost = 0
    return batch
  }
}

const NO_BATCHES: readonly never[] = []
