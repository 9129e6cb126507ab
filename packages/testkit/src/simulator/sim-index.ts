import type { TransactionLocation } from '@heddle/api/block-store'
import type { BlockIndex, IndexEntry } from '@heddle/sdk/testing'
import type { Rng } from './rng.ts'
import type { Owner } from './scheduler.ts'

function unsupported(): never {
  throw new Error('the simulated block index supports neither snapshots nor repairs')
}

/**
 * The block index of one node, which outlives its crashes. Like the database index, it is written in order, after the
 * block files and without a sync, so a crash leaves an arbitrary prefix.
 */
export class SimIndex {
  private readonly rng: Rng
  private entries: IndexEntry[] = []

  constructor(rng: Rng) {
    this.rng = rng
  }

  /** Returns the index of one incarnation. */
  mount(owner: Owner): BlockIndex {
    const entries = this.entries
    const transactions = new Map<string, TransactionLocation>()
    const index = ({ number: blockNumber, transactions: list }: IndexEntry): void => {
      for (const { txId, txNumber, code } of list)
        if (!transactions.has(txId)) transactions.set(txId, { blockNumber, txNumber, code })
    }
    entries.forEach(index)
    return {
      height: entries.length,
      add(entry) {
        if (owner.alive) entries[entry.number] = entry
        index(entry)
        return undefined
      },
      block: (number) => entries[number],
      numberOf: (hash) => entries.find((entry) => Buffer.compare(entry.hash, hash) === 0)?.number,
      transaction: (txId) => transactions.get(txId),
      known: (txIds) => new Set(txIds.filter((txId) => transactions.has(txId))),
      // Simulated nodes take no snapshots and repair no blocks.
      prunedBelow: 0,
      ids: unsupported,
      addPruned: unsupported,
      relocate: unsupported,
      close: async () => {},
    }
  }

  /** Loses an arbitrary suffix of the entries. */
  crash(): void {
    if (this.rng.chance(0.5)) return
    const kept = this.rng.chance(0.9) ? Math.max(0, this.entries.length - this.rng.int(0, 20)) : 0
    this.entries = this.entries.slice(0, kept)
  }

  clear(): void {
    this.entries = []
  }
}
