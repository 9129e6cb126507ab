import type { PrivateWriteSet } from '@heddle/api/internal/ports/private-data'
import { bool, bytes, message, string, uint64 } from '@heddle/api/model'
import type { Clock } from '@heddle/api/utilities'
import { asBuffer } from '@heddle/api/utilities'
import { PrivateDataError } from './errors.ts'
import { ENTRY_OVERHEAD_BYTES, IN_FLIGHT_MS } from './limits.ts'
import { type TransientFiles, TransientRecord } from './transient-files.ts'

/** Identifies the write set of a transaction in one collection. Endorsers that disagree produce several, with different hashes. */
export interface WriteSetId {
  readonly txId: string
  readonly namespace: string
  readonly collection: string
  /** The SHA-256 of the serialized write set. */
  readonly hash: Uint8Array
}

/** The write set of a transaction that is endorsed and not committed yet. */
export interface TransientWriteSet extends WriteSetId, PrivateWriteSet {
  /** The party whose share of the store it counts against. */
  readonly account: string
  /** The peer's height when it was stored. */
  readonly height: number
  /** The height of the peer that offered it. Below that, this peer may not know who was removed from the collection. */
  readonly offeredAtHeight?: number
  /** The height from which it is no longer needed. */
  readonly expiresAtHeight: number
  /** Whether the peer's organization is a member of the collection. */
  readonly isMember: boolean
}

interface Account {
  /** Oldest first. */
  readonly entries: Set<Entry>
  bytes: number
}

interface Entry extends TransientWriteSet {
  readonly record: TransientRecord
  /** The monotonic time at which it was stored or loaded. */
  readonly storedAt: number
  expiresAtHeight: number
  durable: Promise<void> | undefined
  /** The neighbors among the transaction's sets in this collection, in the order of their arrival. */
  older: Entry | undefined
  newer: Entry | undefined
}

const Stored = message('heddle.TransientWriteSet', {
  txId: string(1),
  namespace: string(2),
  collection: string(3),
  hash: bytes(4),
  account: string(5),
  height: uint64(6),
  expiresAtHeight: uint64(7),
  isMember: bool(8),
  offeredAtHeight: uint64(9),
  rwset: bytes(15),
})

/**
 * Holds the private write sets of one channel between endorsement and commit, in memory and in files.
 *
 * The size is bounded, and the accounts share it by max-min fairness: when the store is full, the account that uses the most makes
 * room for the others. It is refused itself, unless it has write sets that are no longer in flight. A flood therefore hurts only its source.
 */
export class TransientStore {
  private readonly byTransaction = new Map<string, Map<string, Entry>>()
  /** The latest set of each transaction in each collection. A search would be too slow, since a peer can offer any number of them. */
  private readonly latest = new Map<string, Entry>()
  private readonly accounts = new Map<string, Account>()
  private used = 0

  /** @param onEvicted called for each write set that is dropped to make room */
  constructor(
    private readonly files: TransientFiles,
    private readonly clock: Clock,
    private readonly maxBytes: number,
    private readonly onEvicted: () => void,
  ) {}

  /** The memory in use, in bytes. */
  get bytes(): number {
    return this.used
  }

  get transactionIds(): string[] {
    return [...this.byTransaction.keys()]
  }

  async load(): Promise<void> {
    for (const record of await this.files.load()) {
      const stored = Stored.decode(record.body)
      const set = {
        ...stored,
        height: Number(stored.height),
        offeredAtHeight: Number(stored.offeredAtHeight),
        expiresAtHeight: Number(stored.expiresAtHeight),
      }
      if (this.entry(set) === undefined) this.add(set, record)
      else this.files.remove(record)
    }
  }

  /**
   * @param id without a hash, as Fabric's peers ask, it names the transaction's latest set in the collection
   * @param height omits a write set that was offered at a greater height
   */
  get(id: WriteSetId, height = Number.POSITIVE_INFINITY): Uint8Array | undefined {
    const entry = id.hash.length > 0 ? this.entry(id) : this.latest.get(latestKeyOf(id))
    return (entry?.offeredAtHeight ?? 0) <= height ? entry?.rwset : undefined
  }

  /** Returns a promise that resolves when a write set is durable; undefined if the store does not have it. */
  durable(id: WriteSetId): Promise<void> | undefined {
    const entry = this.entry(id)
    return entry && (entry.durable ?? Promise.resolve())
  }

  /**
   * Stores a write set. `get` finds it immediately, and the promise resolves when it is durable.
   *
   * @throws PrivateDataError TRANSIENT_STORE_FULL, synchronously
   */
  put(set: TransientWriteSet): Promise<void> {
    const known = this.durable(set)
    if (known !== undefined) return known
    const record = new TransientRecord(Stored.encode(set))
    this.makeRoom(set.account, sizeOf(record))
    const entry = this.add(set, record)
    entry.durable = this.files.append(record).catch((error: unknown) => {
      this.remove(entry)
      throw error
    })
    return entry.durable
  }

  /**
   * Drops the write sets of a committed transaction. Those that the peer endorsed without being a member stay while they count as in
   * flight: they do not go into its ledger, and may be the only copy for members that have yet to pull them.
   */
  release(txId: string): void {
    const entries = this.byTransaction.get(txId)
    if (entries === undefined) return
    for (const entry of entries.values()) {
      if (entry.isMember) this.remove(entry)
      else entry.expiresAtHeight = 0
    }
  }

  /** Yields the write sets that no longer count as in flight. */
  *abandoned(): Generator<TransientWriteSet> {
    for (const { entries } of this.accounts.values())
      for (const entry of entries) {
        if (this.isInFlight(entry)) break
        yield entry
      }
  }

  /** The lowest height at which any write set was stored; infinite if there is none. */
  get oldestHeight(): number {
    return Math.min(...[...this.accounts.values()].map(({ entries }) => oldest(entries).height))
  }

  drop(id: WriteSetId): void {
    const entry = this.entry(id)
    if (entry !== undefined) this.remove(entry)
  }

  private makeRoom(name: string, size: number): void {
    while (this.used + size > this.maxBytes) {
      const own = this.accounts.get(name)
      const share = (own?.bytes ?? 0) + size
      const largest = [...this.accounts.values()].reduce((a, b) => (a === undefined || b.bytes > a.bytes ? b : a), own)
      const victim = largest !== undefined && largest.bytes > share ? largest : own
      if (victim === undefined || size > this.maxBytes || (victim === own && this.isInFlight(oldest(own.entries)))) {
        const message = `the transient store has no room for ${size} bytes of private data: ${this.used} of ${this.maxBytes} are in use`
        throw new PrivateDataError('TRANSIENT_STORE_FULL', message, { bytes: size, limit: this.maxBytes })
      }
      this.remove(oldest(victim.entries))
      this.onEvicted()
    }
  }

  private isInFlight({ storedAt }: Entry): boolean {
    return this.clock.monotonic() - storedAt < IN_FLIGHT_MS
  }

  private entry(id: WriteSetId): Entry | undefined {
    return this.byTransaction.get(id.txId)?.get(keyOf(id))
  }

  private add(set: TransientWriteSet, record: TransientRecord): Entry {
    const { txId, namespace, collection, height, offeredAtHeight = 0, expiresAtHeight, isMember } = set
    const entry: Entry = {
      txId,
      namespace,
      collection,
      hash: new Uint8Array(set.hash),
      // The write set is the record's last field.
      rwset: record.bytes.subarray(record.bytes.length - set.rwset.length),
      account: set.account,
      height,
      offeredAtHeight,
      expiresAtHeight,
      isMember,
      record,
      storedAt: this.clock.monotonic(),
      durable: undefined,
      older: this.latest.get(latestKeyOf(set)),
      newer: undefined,
    }
    if (entry.older !== undefined) entry.older.newer = entry
    this.latest.set(latestKeyOf(set), entry)
    const siblings = this.byTransaction.get(txId) ?? new Map<string, Entry>()
    this.byTransaction.set(txId, siblings.set(keyOf(set), entry))
    const account = this.accounts.get(set.account) ?? { entries: new Set(), bytes: 0 }
    this.accounts.set(set.account, account)
    account.entries.add(entry)
    account.bytes += sizeOf(record)
    this.used += sizeOf(record)
    return entry
  }

  private remove(entry: Entry): void {
    const account = this.accounts.get(entry.account)
    if (account?.entries.delete(entry) !== true) return
    account.bytes -= sizeOf(entry.record)
    this.used -= sizeOf(entry.record)
    if (account.entries.size === 0) this.accounts.delete(entry.account)
    const siblings = this.byTransaction.get(entry.txId)!
    if (siblings.size === 1) this.byTransaction.delete(entry.txId)
    else siblings.delete(keyOf(entry))
    const { older, newer } = entry
    if (older !== undefined) older.newer = newer
    if (newer !== undefined) newer.older = older
    else if (older !== undefined) this.latest.set(latestKeyOf(entry), older)
    else this.latest.delete(latestKeyOf(entry))
    this.files.remove(entry.record)
  }
}

function keyOf({ namespace, collection, hash }: WriteSetId): string {
  return `${namespace}\u0000${collection}\u0000${asBuffer(hash).toString('latin1')}`
}

function latestKeyOf({ txId, namespace, collection }: WriteSetId): string {
  return `${namespace}\u0000${collection}\u0000${txId}`
}

function sizeOf({ bytes }: TransientRecord): number {
  return bytes.length + ENTRY_OVERHEAD_BYTES
}

function oldest(entries: Set<Entry>): Entry {
  return entries.values().next().value!
}
