import type { Block } from '@heddle/api/ledger'
import { OrderError } from '@heddle/api/ordering-service'
import { FairPool, type Lease, type Tenant } from '@heddle/api/utilities'

/** A stream's hold on its last block. */
export interface BlockHold {
  readonly block: Block
  /** Further calls do nothing. */
  release(): void
}

/**
 * The last block of each stream. The suspended generators of a stream refer to that block until the next one arrives, also after the client has
 * taken it. The streams of an organization therefore share one copy of each such block, and the different blocks have a budget.
 */
export class HeldBlocks {
  private readonly memory: FairPool
  private readonly held = new Map<string, { readonly block: Block; readonly lease: Lease; readonly holds: Set<BlockHold> }>()

  constructor(limitBytes: number) {
    this.memory = new FairPool(limitBytes)
  }

  /**
   * Returns a hold on the shared copy of a block, which the stream must use instead of its own.
   *
   * @throws OrderError ORDER_UNAVAILABLE if the reader has used its share
   */
  hold(reader: Tenant, block: Block, bytes: number): BlockHold {
    const key = `${block.number} ${reader.mspId}`
    const entry = this.held.get(key) ?? { block, lease: this.take(reader, bytes), holds: new Set() }
    const hold: BlockHold = {
      block: entry.block,
      release: () => {
        if (!entry.holds.delete(hold) || entry.holds.size > 0) return
        entry.lease.release()
        this.held.delete(key)
      },
    }
    entry.holds.add(hold)
    this.held.set(key, entry)
    return hold
  }

  private take(reader: Tenant, bytes: number): Lease {
    const lease = this.memory.take(reader, bytes)
    if (lease !== undefined) return lease
    const { limit } = this.memory
    const message = `the reader's streams have used their share of the node's ${limit} bytes for different blocks; retry later`
    throw new OrderError('ORDER_UNAVAILABLE', message, { limit })
  }
}
