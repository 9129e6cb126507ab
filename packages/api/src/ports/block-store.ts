import type { Block } from '../model/block.ts'
import { errorFamily } from '../model/errors.ts'
import type { Awaitable } from './lifecycle.ts'

/** The position in the chain of the first transaction with a given ID. */
export interface TransactionLocation {
  readonly blockNumber: number
  readonly txNumber: number
  /** The TxValidationCode that the peer assigned when it stored the block. */
  readonly code: number
}

/** Where the chain of a peer starts after it joined by a snapshot or pruned its blocks. */
export interface ChainStart {
  /** The number of the first block that is, or will be, stored. */
  readonly first: number
  /** The header hash of the block before it. */
  readonly previousHash: Uint8Array
  /** An earlier block that `get` must continue to return, because it holds the channel's config. */
  readonly configBlock?: Block | undefined
}

/** A request for a part of the chain that a peer does not store. */
export class PrunedError extends errorFamily('PrunedError', {
  LEDGER_BLOCK_PRUNED: {
    duty: 'fix-input',
    meaning:
      'The peer joined by a snapshot or pruned its blocks, and its chain starts at block `data.first`. Start there, or ask a node that has the earlier blocks.',
  },
}) {
  /** @param what the subject of the message, such as `block 7` */
  static of(what: string, first: number): PrunedError {
    const message = `${what} is not on this peer: its chain starts at block ${first}, after a snapshot`
    return new PrunedError('LEDGER_BLOCK_PRUNED', message, { first })
  }
}

/**
 * The append-only, indexed chain of blocks of one channel. Blocks are numbered from `first` without gaps. A peer can take snapshots,
 * join by one and prune its blocks only if its store has `first`, `startAt` and `transactionIds`.
 *
 * When a store is reopened, it discards an incomplete last write and reports any other damage as LEDGER_BLOCK_CORRUPT.
 */
export interface BlockStore {
  /** The number of the first stored block, as set by `startAt`. Default: 0. */
  readonly first?: number
  /** The number after that of the last durable block. A block becomes visible, here and in every lookup, only once it is durable. */
  readonly height: number
  /** The hash of the last block's header, or undefined before block 0. */
  readonly lastHash: Uint8Array | undefined
  /** The first block that a read has found damaged or unreadable, and that has not been read or replaced since. While there is one, the node is not ready. */
  readonly damage?: { readonly block: number; readonly message: string } | undefined
  /** Set once a lookup has found the index damaged. The node then rebuilds it. */
  readonly indexDamage?: string | undefined
  /** What the store has repaired by itself. The node removes each entry, and reports it as a finding. */
  readonly repairs?: string[]
  /**
   * Appends the next block and resolves when it is durable. The caller may append again without waiting; the promises
   * resolve in order.
   *
   * After an error with duty `retry` or `ask-status`, the node reads `height` and appends only the blocks that are missing.
   *
   * @throws LEDGER_OUT_OF_ORDER if the block number or previous hash is wrong
   * @throws LEDGER_WRITE_FAILED if the disk fails; the store then rejects all further appends
   */
  append(block: Block): Promise<void>
  /** Appends consecutive blocks with a single datasync, and resolves when all of them are durable. */
  appendAll(blocks: readonly Block[]): Promise<void>
  /** Returns undefined for a number outside the chain, including a negative one. */
  get(number: number): Promise<Block | undefined>
  /**
   * Returns one serialized envelope of the block that `get` returns, or undefined if there is none. Without this member, the history of a
   * key reads whole blocks.
   *
   * @param maxBytes the store may return undefined instead of reading a longer envelope
   */
  envelope?(blockNumber: number, txNumber: number, maxBytes?: number): Promise<Uint8Array | undefined>
  /** Checks the checksums of the index in short steps, and throws LEDGER_INDEX_CORRUPT if one fails. The scrub calls it before it reads the store. */
  verify?(): AsyncIterable<void>
  /** Like `get`, but from the medium and not from a cache. The scrub uses it. Default: `get`. */
  reread?(number: number): Promise<Block | undefined>
  /**
   * Durably replaces consecutive damaged blocks with good copies, while appends and reads go on. The block before them is intact. A copy has
   * the same header, but may have other signatures. A crash must leave each block as it was or replaced. Without this member, the node only
   * reports damage.
   *
   * @param end the number after the damaged range, if further calls bring the rest of it. That block is intact, or does not exist.
   */
  replace?(blocks: readonly Block[], end?: number): Promise<void>
  byHash(hash: Uint8Array): Promise<Block | undefined>
  /** Returns the location of the first transaction with this ID, valid or not. The cost must stay bounded as the chain grows. */
  transaction(txId: string): Promise<TransactionLocation | undefined>
  /** Returns those of the IDs that are already in the chain. It should be fast in the usual case, where none is. */
  knownTransactions(txIds: readonly string[]): Awaitable<ReadonlySet<string>>
  /**
   * Yields the stored blocks in order, from `from` to `to` inclusive. It stops at the current height and does not wait for new blocks.
   *
   * @throws PrunedError
   */
  read(from: number, to?: number): AsyncIterable<Block>
  /** Yields the ID of every transaction in the blocks below `height` once, in batches, in byte order. Appends go on meanwhile. */
  transactionIds?(height: number): AsyncIterable<readonly string[]>
  /**
   * Durably moves the start of the chain forward. An empty store continues at `start.first`; any other has that block and discards
   * the earlier ones. A store that reports `damage` also accepts its height.
   * No append is in flight meanwhile. The peer repeats the call whenever it opens the store, which completes an
   * interrupted one.
   *
   * @param txIds yields the IDs of the transactions before the start, which `knownTransactions` must report. The store calls it only
   * if it lacks them. `transaction` need not find them.
   */
  startAt?(start: ChainStart, txIds: () => AsyncIterable<readonly string[]>): Promise<void>
  close(): Promise<void>
}
