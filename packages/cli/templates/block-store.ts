import { type BlockStore, BlockStoreError, definePlugin, type TransactionLocation } from '@heddle/api/block-store'
import { type Block, TxValidationCode } from '@heddle/api/ledger'
import { BlockMetadataIndex } from '@heddle/api/model'

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')

/** The chain of one channel. In a durable store, a block becomes visible only after it is synced. */
class MemoryBlocks implements BlockStore {
  private readonly blocks: Block[] = []
  private readonly blocksByHash = new Map<string, Block>()
  private readonly transactions = new Map<string, TransactionLocation>()
  private isClosed = false

  get height(): number {
    return this.blocks.length
  }

  get lastHash(): Uint8Array | undefined {
    return this.blocks.at(-1)?.hash()
  }

  append(block: Block): Promise<void> {
    return this.appendAll([block])
  }

  async appendAll(blocks: readonly Block[]): Promise<void> {
    this.checkOpen()
    // Check all blocks first, so that a rejected call stores nothing.
    blocks.forEach((block, i) => {
      const previous = blocks[i - 1]?.hash() ?? this.lastHash
      if (block.number !== this.height + i || (previous !== undefined && hex(previous) !== hex(block.header.previousHash)))
        throw new BlockStoreError('LEDGER_OUT_OF_ORDER', `block ${block.number} does not continue the chain`)
    })
    for (const block of blocks) {
      this.blocks.push(block)
      this.blocksByHash.set(hex(block.hash()), block)
      const codes = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)
      for (const txNumber of block.data.keys()) {
        const id = transactionId(block, txNumber)
        // The first transaction with an ID wins, whether or not it is valid.
        if (id !== '' && !this.transactions.has(id))
          this.transactions.set(id, {
            blockNumber: block.number,
            txNumber,
            code: codes[txNumber] ?? TxValidationCode.NOT_VALIDATED,
          })
      }
    }
  }

  async get(number: number): Promise<Block | undefined> {
    this.checkOpen()
    return this.blocks[number]
  }

  async byHash(hash: Uint8Array): Promise<Block | undefined> {
    this.checkOpen()
    return this.blocksByHash.get(hex(hash))
  }

  async transaction(id: string): Promise<TransactionLocation | undefined> {
    this.checkOpen()
    return this.transactions.get(id)
  }

  knownTransactions(ids: readonly string[]): ReadonlySet<string> {
    this.checkOpen()
    return new Set(ids.filter((id) => this.transactions.has(id)))
  }

  async *read(from: number, to = this.height - 1): AsyncIterable<Block> {
    this.checkOpen()
    yield* this.blocks.slice(from, to + 1)
  }

  async close(): Promise<void> {
    this.isClosed = true
  }

  private checkOpen(): void {
    if (this.isClosed) throw new BlockStoreError('LEDGER_CLOSED', 'the block store is closed')
  }
}

/** Returns the empty string for a malformed envelope, which a block may contain. */
function transactionId(block: Block, txNumber: number): string {
  try {
    return block.envelope(txNumber).channelHeader.txId
  } catch {
    return ''
  }
}

export default definePlugin({
  name: 'PLUGIN_NAME',
  provides: 'blockStore',
  capabilities: { durable: false },
  create: () => ({ open: async () => new MemoryBlocks(), close: async () => {} }),
})
