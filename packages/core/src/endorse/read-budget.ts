import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import {
  FIRST_READ_CHUNK_ENTRIES,
  MAX_CONCURRENT_READS,
  MAX_READ_CHUNK_ENTRIES,
  READ_CHUNK_BYTES,
  READ_OVERHEAD_BYTES,
  READ_SLICE_BYTES,
  type SimulationLimits,
} from '@heddle/api/internal/endorsement/limits'
import type { Awaitable } from '@heddle/api/utilities'
import { Mutex } from '@heddle/api/utilities'
import type { ProposalMemory } from './proposal-memory.ts'
import { RichQueries } from './rich-queries.ts'

/** What a read returns for one key. */
type Entry = { readonly key?: string; readonly value: Uint8Array; readonly metadata?: Uint8Array | undefined } | undefined

/** Returns up to `size` entries after the first `offset`. Only an empty list marks the end. */
type Fetch<T> = (size: number, offset: number) => Awaitable<readonly T[]>

/**
 * Bounds what one transaction reads, in all its chaincodes and on all channels, and keeps its reads from blocking the event
 * loop. The methods throw ChaincodeError CHAINCODE_READS_TOO_LARGE.
 */
export class ReadBudget {
  /** Counts the result of each read against the memory of the whole peer, and may throw ENDORSER_OVERLOADED. */
  memory: ProposalMemory | undefined
  private readonly limits: SimulationLimits
  private readonly yieldToEventLoop: () => Promise<void>
  private bytes = 0
  private bytesAtYield = 0
  private inFlight = 0
  private queued = 0
  private queue: Mutex | undefined
  private openRichQueries: RichQueries | undefined

  constructor(limits: SimulationLimits, yieldToEventLoop = async (): Promise<void> => {}) {
    this.limits = limits
    this.yieldToEventLoop = yieldToEventLoop
  }

  get richQueries(): RichQueries {
    this.openRichQueries ??= new RichQueries()
    return this.openRichQueries
  }

  /** Reads one key. */
  one<T extends Entry>(read: () => Awaitable<T>): Awaitable<T> {
    return this.schedule<T>(read, this.chargeEntry, false)
  }

  private readonly chargeEntry = (entry: Entry): void => {
    this.charge(sizeOf(entry))
    this.memory?.hold(sizeOf(entry))
  }

  /**
   * Reads `count` entries, or all that remain, as the result of one call. It reads in chunks, because the size of a value is
   * known only once it has been read.
   *
   * @param isSlow whether one chunk can take the processor for long, so that the transaction must not have two in flight
   * @param chunking remembers the size of a chunk between the calls of one query
   */
  many<T extends Entry>(count: number, fetch: Fetch<T>, isSlow = false, chunking: { size?: number } = {}): Awaitable<T[]> {
    const entries: T[] = []
    let bytes = 0
    const add = (chunk: readonly T[]): void => {
      const sizes = chunk.map(sizeOf)
      const added = sizes.reduce((sum, each) => sum + each, 0)
      this.charge(added + chunk.length * READ_OVERHEAD_BYTES)
      bytes += added
      if (bytes > this.limits.maxResponseBytes)
        throw tooLarge('one call of the ledger', 'responseBytes', this.limits.maxResponseBytes)
      this.memory?.hold(bytes)
      entries.push(...chunk)
      chunking.size = Math.min(Math.ceil(READ_CHUNK_BYTES / Math.max(1, ...sizes)), MAX_READ_CHUNK_ENTRIES)
    }
    const rest = (): Awaitable<T[]> => {
      while (entries.length < count) {
        const { size = FIRST_READ_CHUNK_ENTRIES } = chunking
        const chunk = this.schedule(() => fetch(Math.min(size, count - entries.length), entries.length), add, isSlow)
        if (chunk instanceof Promise) return chunk.then(({ length }) => (length === 0 ? entries : rest()))
        if (chunk.length === 0) break
      }
      return entries
    }
    return rest()
  }

  /** Starts a read at once if the transaction has done little so far. Otherwise it waits for the reads before it. */
  private schedule<T>(read: () => Awaitable<T>, account: (result: T) => void, isSlow: boolean): Awaitable<T> {
    this.charge(READ_OVERHEAD_BYTES)
    const mustWait = isSlow || this.queued > 0 || this.inFlight >= MAX_CONCURRENT_READS || this.isSliceOver
    return mustWait ? this.enqueue(read, account, isSlow) : this.start(read, account)
  }

  private enqueue<T>(read: () => Awaitable<T>, account: (result: T) => void, isSlow: boolean): Promise<T> {
    this.queued++
    this.queue ??= new Mutex()
    return this.queue.run(async () => {
      try {
        if (isSlow || this.isSliceOver) {
          await this.yieldToEventLoop()
          this.bytesAtYield = this.bytes
        }
        this.charge(READ_OVERHEAD_BYTES)
        return await this.start(read, account)
      } finally {
        this.queued--
      }
    })
  }

  private start<T>(read: () => Awaitable<T>, account: (result: T) => void): Awaitable<T> {
    const result = read()
    if (!(result instanceof Promise)) {
      account(result)
      return result
    }
    this.inFlight++
    return result
      .finally(() => this.inFlight--)
      .then((settled: T) => {
        account(settled)
        return settled
      })
  }

  private get isSliceOver(): boolean {
    return this.bytes - this.bytesAtYield > READ_SLICE_BYTES
  }

  /** Counts memory or work as if that many bytes had been read. */
  charge(bytes: number): void {
    this.bytes += bytes
    if (this.bytes > this.limits.maxReadBytes) throw tooLarge('the transaction', 'readBytes', this.limits.maxReadBytes)
  }
}

function sizeOf(entry: Entry): number {
  return entry === undefined ? 0 : (entry.key?.length ?? 0) + entry.value.length + (entry.metadata?.length ?? 0)
}

function tooLarge(reader: string, setting: string, limit: number): ChaincodeError {
  const message = `${reader} reads more than the limit of ${limit} bytes; read less, or raise limits.${setting} on every peer`
  return new ChaincodeError('CHAINCODE_READS_TOO_LARGE', message, { limit })
}
