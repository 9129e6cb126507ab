import { READ_OVERHEAD_BYTES } from '@heddle/api/internal/endorsement/limits'
import { QUERY_BATCH_RESULTS } from '@heddle/api/internal/model/protocol-limits'
import { compareUtf8 } from '@heddle/api/ledger'
import { sha256 } from '@heddle/api/model'
import type { Awaitable } from '@heddle/api/utilities'
import type { Scan, ScanBatch } from '../range-scan.ts'
import type { Page, TransactionSimulator } from '../simulator.ts'
import type { CallFrame } from './call-frame.ts'
import type { KeySpace } from './pending-writes.ts'

/** The reads and writes of an invocation that an earlier call can affect, or a refusal can undo. */
export type CallState = Pick<
  TransactionSimulator,
  | 'getState'
  | 'getStates'
  | 'putState'
  | 'deleteState'
  | 'getStateMetadata'
  | 'putStateMetadata'
  | 'range'
  | 'exists'
  | 'getPrivateData'
  | 'getPrivateDataHash'
  | 'putPrivateData'
>

type Entry = ScanBatch['results'][number]

const NONE = new Uint8Array(0)

const present = (value: Uint8Array): Uint8Array | undefined => (value.length === 0 ? undefined : value)

/**
 * The state for a call whose writes are held back: the view, with the writes of the transaction's earlier calls on top. As in any
 * invocation, a read does not see the call's own writes. A key that an earlier call has written does not enter the read set, because its
 * value does not depend on the view.
 */
export class IsolatedState implements CallState {
  private readonly simulator: TransactionSimulator
  private readonly frame: CallFrame
  private readonly refuse: (reason: string) => never

  /** @param refuse fails the whole transaction */
  constructor(simulator: TransactionSimulator, frame: CallFrame, refuse: (reason: string) => never) {
    this.simulator = simulator
    this.frame = frame
    this.refuse = refuse
  }

  getState(namespace: string, key: string): Awaitable<Uint8Array | undefined> {
    const value = this.earlierValue(key)
    return value === undefined ? this.simulator.getState(namespace, key) : present(value)
  }

  async getStates(namespace: string, keys: readonly string[]): Promise<(Uint8Array | undefined)[]> {
    const earlier = keys.map((key) => this.earlierValue(key))
    const unwritten = keys.filter((_, i) => earlier[i] === undefined)
    const stored = (await this.simulator.getStates(namespace, unwritten)).values()
    return earlier.map((value) => (value === undefined ? stored.next().value : present(value)))
  }

  getPrivateData(namespace: string, collection: string, key: string, isCopy = false): Awaitable<Uint8Array | undefined> {
    const value = this.earlierValue(key, collection)
    return value === undefined ? this.simulator.getPrivateData(namespace, collection, key, isCopy) : present(value)
  }

  getPrivateDataHash(namespace: string, collection: string, key: string): Awaitable<Uint8Array | undefined> {
    const value = this.earlierValue(key, collection)
    return value === undefined ? this.simulator.getPrivateDataHash(namespace, collection, key) : present(value) && sha256(value)
  }

  getStateMetadata(namespace: string, key: string, collection?: string): ReturnType<CallState['getStateMetadata']> {
    const entries = this.earlier(collection, ({ metadata }) => metadata.get(key))
    if (entries !== undefined && !this.frame.isTyped) this.refuseStaleRead()
    return entries ?? this.simulator.getStateMetadata(namespace, key, collection)
  }

  exists(namespace: string, key: string, collection?: string): Awaitable<boolean> {
    const value = this.earlierValue(key, collection)
    return value === undefined ? this.simulator.exists(namespace, key, collection) : value.length > 0
  }

  /** The simulator refuses a paged or private range after any write, so only other ranges can have earlier writes. */
  range(namespace: string, start: string, end: string, page?: Page, collection?: string): Scan {
    const isInRange = (key: string) => compareUtf8(key, start) >= 0 && (end === '' || compareUtf8(key, end) < 0)
    if (this.unseenWrites(collection).some((writes) => writes.keys().some(isInRange))) this.refuseStaleRead()
    const stored = this.simulator.range(namespace, start, end, page, collection)
    const spaces = this.spaces(collection)
    if (spaces.length === 0) return stored
    const entries = merged(stored, this.earlierRange(spaces, start, isInRange), (key) =>
      spaces.some(({ values }) => values.has(key)),
    )
    let next: IteratorResult<Entry> | undefined
    return {
      // It reads one entry ahead, because fabric-shim fails on a batch that was announced and is empty.
      async next() {
        const results: Entry[] = []
        for (next ??= await entries.next(); !next.done && results.length < QUERY_BATCH_RESULTS; next = await entries.next())
          results.push(next.value)
        return { results, more: !next.done }
      },
      close: () => stored.close(),
    }
  }

  putState(_namespace: string, key: string, value: Uint8Array): void {
    this.writable(key, value.length).setValue(key, { value, isPurge: false })
  }

  deleteState(namespace: string, key: string): void {
    this.putState(namespace, key, NONE)
  }

  putPrivateData(_namespace: string, collection: string, key: string, value: Uint8Array = NONE, isPurge = false): void {
    if (!isPurge && this.spaces(collection).some(({ values }) => values.get(key)?.isPurge))
      this.refuse(
        `a write of chaincode ${this.frame.chaincode} would cancel the purge of an earlier call; write in a later transaction`,
      )
    this.writable(key, value.length, collection).setValue(key, { value, isPurge })
  }

  putStateMetadata(_namespace: string, key: string, entries: ReadonlyMap<string, Uint8Array>, collection?: string): void {
    const size = entries.entries().reduce((sum, [name, value]) => sum + name.length + value.length, 0)
    this.writable(key, size, collection).metadata.set(key, entries)
  }

  private writable(key: string, size: number, collection?: string): KeySpace {
    const { chaincode, readOnlyReason } = this.frame
    if (readOnlyReason !== undefined)
      this.refuse(`chaincode ${chaincode} cannot write or emit events in this transaction, because ${readOnlyReason}`)
    this.simulator.checkWrite(key, size)
    return this.frame.writes.open(chaincode, collection)
  }

  private spaces(collection: string | undefined): KeySpace[] {
    const spaces = this.frame.earlierWrites().map((writes) => writes.find(this.frame.chaincode, collection))
    return spaces.filter((space) => space !== undefined)
  }

  /** Returns the newest earlier write that `find` selects. */
  private earlier<T>(collection: string | undefined, find: (space: KeySpace) => T | undefined): T | undefined {
    return this.spaces(collection)
      .map(find)
      .find((each) => each !== undefined)
  }

  /** Returns what earlier calls have written to this chaincode, if it is untyped. */
  private unseenWrites(collection: string | undefined): ReadonlyMap<string, unknown>[] {
    const { chaincode, isTyped } = this.frame
    if (isTyped) return []
    // An untyped caller above the first typed contract has let its callees write directly.
    const direct = this.simulator.set.writesTo(chaincode, collection) ?? new Map()
    return [direct, ...this.spaces(collection).map(({ values }) => values)]
  }

  /** An untyped chaincode must get Fabric's result, which is the old value. Its typed caller must not build on that. */
  private refuseStaleRead(): never {
    this.refuse(
      `chaincode ${this.frame.chaincode} reads a key that an earlier call of this transaction has written, and would get the old value; ` +
        'call it only once, or make it a typed contract of this release',
    )
  }

  /** Returns undefined if no earlier call has written the key, and no bytes if one has deleted it. */
  private earlierValue(key: string, collection?: string): Uint8Array | undefined {
    if (this.unseenWrites(collection).some((writes) => writes.has(key))) this.refuseStaleRead()
    const value = this.earlier(collection, ({ values }) => values.get(key)?.value)
    if (value !== undefined) this.simulator.budget.charge(key.length + value.length + READ_OVERHEAD_BYTES)
    return value
  }

  private *earlierRange(
    spaces: readonly KeySpace[],
    start: string,
    isInRange: (key: string) => boolean,
  ): Generator<Entry, undefined> {
    for (let from = start; ; ) {
      const [key] = spaces.flatMap((space) => space.firstKeyFrom(from) ?? []).sort(compareUtf8)
      if (key === undefined || !isInRange(key)) return
      const value = this.earlierValue(key)!
      if (value.length > 0) yield { key, value }
      from = `${key}\0`
    }
  }
}

/** Yields the entries of both sources in key order, without the stored ones that have been replaced or deleted. */
async function* merged(
  stored: Scan,
  written: Iterator<Entry, undefined>,
  isWritten: (key: string) => boolean,
): AsyncGenerator<Entry> {
  let next = written.next().value
  function* writtenUpTo(last: string | undefined): Generator<Entry> {
    for (; next !== undefined && (last === undefined || compareUtf8(next.key, last) <= 0); next = written.next().value) yield next
  }
  for (let more = true; more; ) {
    const batch = await stored.next()
    for (const entry of batch.results) {
      if (isWritten(entry.key)) continue
      yield* writtenUpTo(entry.key)
      yield entry
    }
    more = batch.more
  }
  yield* writtenUpTo(undefined)
}
