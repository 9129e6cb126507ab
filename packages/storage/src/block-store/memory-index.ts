import type { TransactionLocation } from '@heddle/api/block-store'
import { compareUtf8 } from '@heddle/api/ledger'
import { type BlockIndex, type IndexEntry, NONE_KNOWN } from './block-index.ts'
import type { BlockLocation } from './segment.ts'

/** An in-memory block index, used with in-memory disks and for entries that LevelDB has not written yet. */
export class MemoryBlockIndex implements BlockIndex {
  readonly height = 0
  prunedBelow = 0
  /** The number of the first block that was added. */
  private first = 0
  private readonly blocks: BlockLocation[] = []
  private readonly hashes = new Map<string, number>()
  private readonly transactions = new Map<string, TransactionLocation | undefined>()

  add(entry: IndexEntry): undefined {
    const { number, segment, offset, length, envelopes } = entry
    if (this.blocks.length === 0) this.first = number
    this.blocks[number - this.first] = { segment, offset, length, envelopes }
    this.hashes.set(hashKey(entry.hash), number)
    for (const { txId, txNumber, code } of entry.transactions) {
      if (!this.transactions.has(txId)) this.transactions.set(txId, { blockNumber: number, txNumber, code })
    }
  }

  block(number: number): BlockLocation | undefined {
    return this.blocks[number - this.first]
  }

  async relocate(locations: Parameters<BlockIndex['relocate']>[0]): Promise<void> {
    for (const [number, location] of locations) this.blocks[number - this.first] = location
  }

  numberOf(hash: Uint8Array): number | undefined {
    return this.hashes.get(hashKey(hash))
  }

  transaction(txId: string): TransactionLocation | undefined {
    return this.transactions.get(txId)
  }

  known(txIds: readonly string[]): ReadonlySet<string> {
    let found: Set<string> | undefined
    for (const txId of txIds) {
      if (!this.transactions.has(txId)) continue
      found ??= new Set()
      found.add(txId)
    }
    return found ?? NONE_KNOWN
  }

  async *ids(height: number): AsyncIterable<readonly string[]> {
    yield [...this.transactions].flatMap(([txId, at]) => ((at?.blockNumber ?? -1) < height ? txId : [])).sort(compareUtf8)
  }

  async addPruned(first: number, txIds: AsyncIterable<readonly string[]> | readonly []): Promise<void> {
    for await (const batch of txIds) for (const txId of batch) this.transactions.set(txId, undefined)
    this.prunedBelow = first
  }

  async close(): Promise<void> {}
}

export function hashKey(hash: Uint8Array): string {
  // Copied, because accessing a short array's buffer makes V8 move it off the heap.
  return Buffer.from(hash).toString('base64')
}
