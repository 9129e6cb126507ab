import { PrunedError } from '@heddle/api/block-store'
import {
  MAX_READ_CHUNK_ENTRIES,
  READ_CHUNK_BYTES,
  READ_OVERHEAD_BYTES,
  READ_SLICE_BYTES,
} from '@heddle/api/internal/endorsement/limits'
import { invocationEnded } from '@heddle/api/internal/ports/chaincode-errors'
import type { HistoryKey } from '@heddle/api/internal/ports/history'
import { EnvelopeView } from '@heddle/api/ledger'
import type { Height, VersionedValue } from '@heddle/api/state-db'
import { Mutex } from '@heddle/api/utilities'
import type { EndorserBlocks, EndorserPast } from '../endorser-channel.ts'
import type { ReadBudget } from '../read-budget.ts'

export interface EarlierValuesDeps {
  readonly blocks: EndorserBlocks
  readonly past: EndorserPast
  readonly budget: ReadBudget
  readonly yieldToEventLoop: (() => Promise<void>) | undefined
}

/** A lookup in the index opens an iterator, which takes several times as long as reading a key of the state. */
const LOOKUP_BYTES = 4 * READ_OVERHEAD_BYTES

/**
 * Finds what keys held after a block, for one evaluation. The history index names the last transaction that wrote a key by then, and that
 * transaction has the value. So the work depends on the keys that are read, and not on how many blocks have followed.
 *
 * Its methods throw PrunedError, and ChaincodeError CHAINCODE_READS_TOO_LARGE.
 */
export class EarlierValues {
  /** The writes of the transactions that were read last, because neighboring keys often have the same writer. */
  private readonly writers = new Map<string, ReadonlyMap<string, Uint8Array>>()
  private writerBytes = 0
  /** The size of a transaction is known only once it has been read, so only one is read at a time. */
  private readonly reading = new Mutex()
  private bytesSinceYield = 0
  private isClosed = false

  constructor(
    readonly block: number,
    private readonly deps: EarlierValuesDeps,
  ) {}

  /** Checks that the index has all writes after the block. The peer may prune at any time, so this also follows each lookup. */
  checkStored(): void {
    const { first = 0, base } = this.deps.blocks
    if (this.block < Math.max(first - 1, base?.block ?? 0)) throw PrunedError.of(`block ${this.block}`, first)
  }

  /**
   * Returns the value of a key, without its metadata.
   *
   * @param current what the key holds in a state that has the block
   */
  async get(namespace: string, key: string, current: VersionedValue | undefined): Promise<VersionedValue | undefined> {
    const [version] = await this.lookUp(namespace, key, { blockNumber: this.block + 1, txNumber: 0 })
    const { first = 0 } = this.deps.blocks
    // The genesis block writes no key of a chaincode.
    if (version === undefined && first <= 1) return undefined
    const value = version && (await this.reading.run(() => this.writesOf(namespace, version)))?.get(key)
    // A view would keep the whole transaction in memory.
    if (value !== undefined)
      return value.length === 0 ? undefined : { value: new Uint8Array(value), metadata: undefined, version: version! }
    // The write is pruned, if there was one. Only the state can have its value.
    const [newest] = await this.lookUp(namespace, key)
    if (newest === undefined || newest.blockNumber <= this.block) return current && { ...current, metadata: undefined }
    throw PrunedError.of(`what a key of ${namespace} held after block ${this.block}`, first)
  }

  /** Yields the keys of a range that the index knows, including deleted ones. The store must have `keys`. */
  async *keys(namespace: string, start: string, end: string): AsyncGenerator<HistoryKey, void> {
    for (let from = start; ; ) {
      const page = await this.deps.past.index.keys!(namespace, from, end, MAX_READ_CHUNK_ENTRIES)
      await this.spend(page.reduce((bytes, { key }) => bytes + key.length + READ_OVERHEAD_BYTES, LOOKUP_BYTES))
      this.checkStored()
      if (page.length === 0) return
      yield* page
      from = `${page.at(-1)!.key}\0`
    }
  }

  /** Charges work that the simulator does not see, since it yields no result. */
  async spend(bytes: number): Promise<void> {
    if (this.isClosed) throw invocationEnded()
    this.deps.budget.charge(bytes)
    this.bytesSinceYield += bytes
    if (this.bytesSinceYield <= READ_SLICE_BYTES) return
    this.bytesSinceYield = 0
    await this.deps.yieldToEventLoop?.()
  }

  /** Ends the reads that outlast their evaluation. */
  close(): void {
    this.isClosed = true
  }

  private async lookUp(namespace: string, key: string, before?: Height): Promise<readonly Height[]> {
    await this.spend(LOOKUP_BYTES)
    const found = await this.deps.past.index.writes(namespace, key, 1, before)
    this.checkStored()
    return found
  }

  /** Returns the values that a transaction wrote, with an empty one for a deletion. Undefined if its block is pruned. */
  private async writesOf(namespace: string, at: Height): Promise<ReadonlyMap<string, Uint8Array> | undefined> {
    const id = `${at.blockNumber} ${at.txNumber} ${namespace}`
    if (this.writers.has(id)) return this.writers.get(id)
    await this.spend(READ_OVERHEAD_BYTES)
    const envelope = await this.deps.blocks.envelope(at)
    if (envelope === undefined) return undefined
    if (this.writerBytes > READ_CHUNK_BYTES) {
      this.writers.clear()
      this.writerBytes = 0
    }
    this.writerBytes += envelope.length
    this.deps.budget.memory?.hold(this.writerBytes)
    await this.spend(envelope.length)
    const { namespaces } = new EnvelopeView(envelope).transaction.actions[0]!.rwset()
    const { writes } = namespaces.find((each) => each.namespace === namespace)!.kv
    const values = new Map(writes.map(({ key, isDelete, value }) => [key, isDelete ? value.subarray(0, 0) : value]))
    this.writers.set(id, values)
    return values
  }
}
