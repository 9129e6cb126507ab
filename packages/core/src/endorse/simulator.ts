import { HeddleError } from '@heddle/api'
import type { KeyModification } from '@heddle/api/chaincode-runtime'
import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import { andThen, releaseQuietly } from '@heddle/api/internal/concurrency/awaitable'
import { checkKey, checkWritten } from '@heddle/api/internal/endorsement/argument-checks'
import {
  defaultSimulationLimits,
  QUERY_CHAR_BYTES,
  READ_SLICE_BYTES,
  raiseLimit,
  type SimulationLimits,
} from '@heddle/api/internal/endorsement/limits'
import { hashedKey, hashedNamespace, LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import { RANGE_MERKLE_DEGREE } from '@heddle/api/internal/model/protocol-limits'
import type { PrivateWriteSet } from '@heddle/api/internal/ports/private-data'
import { compareUtf8, privateNamespace } from '@heddle/api/ledger'
import type { ChaincodeInterest } from '@heddle/api/model'
import { KVMetadataWrite } from '@heddle/api/model'
import { isAbove, type StateIterator, type StateSnapshot, type VersionedValue } from '@heddle/api/state-db'
import type { Awaitable } from '@heddle/api/utilities'
import { completeScan, isUnavailable, refuseValue } from '../private-data/complete-reads.ts'
import type { CollectionName } from '../private-data/index-layout.ts'
import { approvedPackage } from './approved-package.ts'
import type { EndorserChannel } from './endorser-channel.ts'
import { interestOf } from './interest.ts'
import type { KeyPolicyWrite } from './key-policy-check.ts'
import { MissedReads } from './missed-reads.ts'
import { openScan, RangeRecord, type Scan, type ScanBatch } from './range-scan.ts'
import { ReadBudget } from './read-budget.ts'
import { ReadWriteSetBuilder } from './read-write-set.ts'

export interface SimulationResults {
  /** The serialized rwset.TxReadWriteSet, which the endorser signs and the ledger stores. */
  readonly bytes: Uint8Array
  /** The private writes in plaintext. `bytes` has only their hashes. */
  readonly privateSets: readonly PrivateWriteSet[]
  readonly hasWrites: boolean
  readonly hasRanges: boolean
}

export interface Page {
  /** The page size. With a bookmark, 0 means the limit of query results. */
  readonly size: number
  readonly bookmark: string
}

export interface SimulatorOptions {
  readonly limits?: SimulationLimits
  readonly channel?: Pick<EndorserChannel, 'packageIds' | 'onQuery'>
  /** The budget of the transaction, which its simulators on all channels share. */
  readonly budget?: ReadBudget | undefined
  /** Called for the first read that is refused, which the chaincode may handle without telling anyone. */
  readonly onRefusedRead?: (code: string) => void
}

/** The estimated overhead of an entry in the read-write set, beyond its key and value. */
const ENTRY_BYTES = 24

/**
 * Runs one transaction against a view of the state. Reads come from the view and are recorded; writes are only
 * collected. A transaction therefore never reads its own writes, and only its last write to a key counts.
 *
 * The chaincode may handle a ChaincodeError, and a store's error with the duty `fix-input`, such as that for a bad query. Any
 * other error is a failure of the store: `results` rethrows it, so a chaincode that swallows it is not endorsed. So it
 * does if the peer lacks values of a collection that the chaincode scans.
 */
export class TransactionSimulator {
  private readonly view: StateSnapshot
  readonly limits: SimulationLimits
  readonly budget: ReadBudget
  private readonly channel: SimulatorOptions['channel']
  private onRefusedRead: SimulatorOptions['onRefusedRead']
  /** A write that goes directly into it must have passed `checkWrite`. */
  readonly set = new ReadWriteSetBuilder()
  readonly missed = new MissedReads()
  private readonly ranges: RangeRecord[] = []
  private scans: Set<Scan> | undefined
  private bytes = 0
  private wrote = false
  private paged = false
  private queriedPrivate = false
  private failure: unknown
  private failed = false
  private released = false

  constructor(view: StateSnapshot, options: SimulatorOptions = {}) {
    this.view = view
    this.limits = options.limits ?? defaultSimulationLimits
    this.budget = options.budget ?? new ReadBudget(this.limits)
    this.channel = options.channel
    this.onRefusedRead = options.onRefusedRead
  }

  /** Returns the value, metadata and version of a key, and records the read. An absent key is recorded without a version. */
  read(namespace: string, key: string): Awaitable<VersionedValue | undefined> {
    this.checkReadKey(key)
    const found = this.stored(namespace, key)
    if (found instanceof Promise) return found.then((entry) => this.recordRead(namespace, key, entry))
    return this.recordRead(namespace, key, found)
  }

  getState(namespace: string, key: string): Awaitable<Uint8Array | undefined> {
    const found = this.read(namespace, key)
    return found instanceof Promise ? found.then((entry) => entry?.value) : found?.value
  }

  getStates(namespace: string, keys: readonly string[]): Awaitable<(Uint8Array | undefined)[]> {
    for (const key of keys) this.checkReadKey(key)
    const fetch = (size: number, offset: number) =>
      andThen(this.view.getMany(namespace, keys.slice(offset, offset + size)), (found) =>
        found.map((entry, i) => this.recordRead(namespace, keys[offset + i]!, entry)),
      )
    return this.guard(
      () => this.budget.many(keys.length, fetch),
      (found) => found.map((entry) => entry?.value),
    )
  }

  /** Reads a key without recording the read. Use it only for the peer's own decisions, never for data that chaincode can see. */
  peek(namespace: string, key: string): Awaitable<VersionedValue | undefined> {
    return this.stored(namespace, key)
  }

  /** Returns whether a key has a value, without recording the read. A contract may only refuse a transaction because of it. */
  exists(namespace: string, key: string, collection?: string): Awaitable<boolean> {
    this.checkReadKey(key)
    const found =
      collection === undefined ? this.stored(namespace, key) : this.stored(hashedNamespace(namespace, collection), hashedKey(key))
    return andThen(found, (entry) => entry !== undefined)
  }

  /** An empty value deletes, as in Fabric. */
  putState(namespace: string, key: string, value: Uint8Array): void {
    this.checkWrite(key, value.length)
    this.set.write(namespace, key, value)
  }

  deleteState(namespace: string, key: string): void {
    this.checkWrite(key, 0)
    this.set.write(namespace, key, undefined)
  }

  /** Returns all metadata of a key by name, and records a read of the key. */
  getStateMetadata(namespace: string, key: string, collection?: string): Awaitable<ReadonlyMap<string, Uint8Array> | undefined> {
    return andThen(
      collection === undefined ? this.read(namespace, key) : this.readHashed(namespace, collection, key),
      (found) => {
        if (found?.metadata === undefined) return undefined
        return new Map(KVMetadataWrite.decode(found.metadata).entries.map(({ name, value }) => [name, value]))
      },
    )
  }

  /** Replaces all metadata of the key. For an absent key this has no effect at commit. */
  putStateMetadata(namespace: string, key: string, entries: ReadonlyMap<string, Uint8Array>, collection?: string): void {
    let size = 0
    for (const [name, value] of entries) size += name.length + value.length
    this.checkWrite(key, size)
    this.set.writeMetadata(namespace, key, entries, collection)
  }

  /** Scans the keys from `start` inclusive to `end` exclusive. An empty `end` means the end of the namespace. */
  range(namespace: string, start: string, end: string, page?: Page, collection?: string): Scan {
    this.checkReadKey(start)
    this.checkReadKey(end)
    if (collection !== undefined)
      return this.scanPrivate({ namespace, collection }, page, undefined, (values) => this.view.range(values, start, end))
    const size = this.openPage(page)
    const from = page === undefined || page.bookmark === '' ? start : page.bookmark
    this.checkReadKey(from)
    if (compareUtf8(from, start) < 0 || (end !== '' && from !== start && compareUtf8(from, end) >= 0)) {
      throw new ChaincodeError('CHAINCODE_BAD_BOOKMARK', 'the bookmark lies outside the range', { bookmark: from, start, end })
    }
    this.charge(from.length + end.length)
    const record = new RangeRecord(namespace, from, end)
    this.ranges.push(record)
    let count = 0
    const scan = openScan(this.view.range(namespace, from, end), { size, budget: this.budget, isRichQuery: false }, (result) => {
      if (result !== undefined) this.countResult(++count, result.key.length)
      record.observe(result)
    })
    return this.track(scan)
  }

  /** Runs a rich query in the store's own language. Its results are recorded as reads, but there is no phantom protection. */
  query(namespace: string, query: string, page?: Page, collection?: string): Scan {
    if (this.view.query === undefined) {
      throw new ChaincodeError('CHAINCODE_QUERY_NOT_SUPPORTED', 'this state database has no rich queries')
    }
    this.budget.charge(query.length * QUERY_CHAR_BYTES)
    const queried = collection === undefined ? namespace : privateNamespace(namespace, collection)
    this.channel?.onQuery?.(queried, query)
    if (collection !== undefined)
      return this.scanPrivate({ namespace, collection }, page, query, () => this.view.query!(queried, query))
    const size = this.openPage(page)
    const iterator = this.view.query(namespace, query, size === undefined ? undefined : { size, bookmark: page!.bookmark })
    let count = 0
    const scan = openScan(iterator, { size, budget: this.budget, isRichQuery: true }, (result) => {
      if (result === undefined) return
      this.countResult(++count, result.key.length)
      this.set.read(namespace, result.key, result.version)
    })
    return this.track(this.budget.richQueries.admit(scan, query.length))
  }

  /** Returns the next `count` modifications of a key, or all that remain. They are not recorded. */
  history(iterator: AsyncIterator<KeyModification>, count: number): Awaitable<KeyModification[]> {
    // Each modification is read from its block.
    async function fetch(size: number): Promise<KeyModification[]> {
      const changes: KeyModification[] = []
      for (let bytes = 0; changes.length < size && bytes < READ_SLICE_BYTES; ) {
        const { done, value } = await iterator.next()
        if (done === true) break
        changes.push(value)
        bytes += value.value.length
      }
      return changes
    }
    return this.guard(
      () => this.budget.many<KeyModification>(count, fetch, true),
      (results) => results,
    )
  }

  /** Returns the ledger's hash of a private value, and records a hashed read. */
  getPrivateDataHash(namespace: string, collection: string, key: string): Awaitable<Uint8Array | undefined> {
    return andThen(this.readHashed(namespace, collection, key), (found) => found?.value)
  }

  /**
   * @param isCopy whether other organizations have the value in their own collections, and so can endorse the read too
   * @throws ChaincodeError PRIVATE_DATA_UNAVAILABLE if the ledger has the hash but the peer does not have the value
   */
  getPrivateData(namespace: string, collection: string, key: string, isCopy = false): Awaitable<Uint8Array | undefined> {
    return andThen(this.readHashed(namespace, collection, key), (hash) => {
      if (!isCopy) this.set.noteValueRead(namespace, collection)
      if (hash === undefined) return undefined
      return andThen(this.peekPrivate(namespace, collection, key, hash), (value) => {
        if (value !== undefined) return value
        return refuseValue(this.view, { namespace, collection }, hash.version).catch((error: unknown) => {
          if (!isUnavailable(error)) return this.fail(error)
          // The lifecycle does without approvals that the peer has lost.
          if (namespace !== LIFECYCLE_NAMESPACE) this.missed.add(error)
          throw error
        })
      })
    })
  }

  /** Returns the private value that belongs to a hash, if the peer has it. No read is recorded. */
  peekPrivate(namespace: string, collection: string, key: string, hash: VersionedValue): Awaitable<Uint8Array | undefined> {
    return andThen(this.stored(privateNamespace(namespace, collection), key), (found) => {
      if (found !== undefined && !isAbove(hash.version, found.version)) return found.value
      return namespace === LIFECYCLE_NAMESPACE
        ? approvedPackage(hash.value, this.channel?.packageIds?.() ?? [])?.value
        : undefined
    })
  }

  /**
   * An undefined or empty value deletes.
   *
   * @param isPurge whether the delete also erases the key's earlier values
   */
  putPrivateData(namespace: string, collection: string, key: string, value: Uint8Array | undefined, isPurge = false): void {
    this.checkWrite(key, value?.length ?? 0)
    this.set.writePrivate(namespace, collection, key, value, isPurge)
  }

  get hasWrites(): boolean {
    return this.wrote
  }

  get resultsBytesLeft(): number {
    return this.limits.maxResultsBytes - this.bytes
  }

  /** Checks that the transaction may make a write of this size, and counts it. */
  checkWrite(key: string, size: number): void {
    if (this.paged) throw pagedAndWrite('a write after a paged query')
    if (this.queriedPrivate)
      throw privateQueryAndWrite('Transaction has already performed queries on pvt data. Writes are not allowed')
    checkWritten(key, size, this.limits)
    this.charge(key.length + size)
    this.budget.memory?.hold(this.bytes)
    this.wrote = true
  }

  /**
   * Finishes the simulation and encodes its results.
   *
   * @throws the error of the state database, if it failed
   */
  results(): SimulationResults {
    if (this.failed) throw this.failure
    for (const record of this.ranges) this.set.range(record.namespace, record.done())
    this.ranges.length = 0
    return { bytes: this.set.encode(), privateSets: this.set.privateSets(), hasWrites: this.wrote, hasRanges: this.set.hasRanges }
  }

  /** Returns the key-level policies that the transaction sets. */
  keyPolicies(): readonly KeyPolicyWrite[] {
    return this.set.keyPolicies()
  }

  /** Fails this simulation too if the store has failed in one on another channel, whose own results are discarded. */
  inheritFailure(other: TransactionSimulator): void {
    this.missed.addAll(other.missed)
    if (this.failed || !other.failed) return
    this.failed = true
    this.failure = other.failure
  }

  /** Returns the chaincode interest with which discovery finds further endorsers. Call it before `release`. */
  interest(isSystem: (namespace: string) => boolean): Awaitable<ChaincodeInterest> {
    return interestOf(this.set.uses(), isSystem, (namespace, key) => this.stored(namespace, key))
  }

  /** Releases the view and its iterators. It must always be called. */
  release(): void {
    if (this.released) return
    this.released = true
    for (const scan of this.scans ?? []) scan.close()
    releaseQuietly(() => this.view.release())
  }

  private recordRead(namespace: string, key: string, found: VersionedValue | undefined): VersionedValue | undefined {
    this.charge(key.length)
    this.set.read(namespace, key, found?.version)
    return found
  }

  /** Reads from the view. An error of the store fails the simulation. */
  private stored(namespace: string, key: string): Awaitable<VersionedValue | undefined> {
    try {
      const found = this.budget.one(() => this.view.get(namespace, key))
      return found instanceof Promise ? found.catch((error: unknown) => this.fail(error)) : found
    } catch (error) {
      return this.fail(error)
    }
  }

  private readHashed(namespace: string, collection: string, key: string): Awaitable<VersionedValue | undefined> {
    this.checkReadKey(key)
    return this.guard(
      () => this.budget.one(() => this.view.get(hashedNamespace(namespace, collection), hashedKey(key))),
      (found) => {
        this.charge(32)
        this.set.readHashed(namespace, collection, key, found?.version)
        return found
      },
    )
  }

  /** Peers that are not members could not validate a query of private data, so it is not recorded and excludes all writes. */
  private scanPrivate(
    name: CollectionName,
    page: Page | undefined,
    query: string | undefined,
    open: (values: string) => StateIterator,
  ): Scan {
    if (page !== undefined) throw new ChaincodeError('CHAINCODE_BAD_ARGUMENT', 'a query of private data cannot be paginated')
    if (this.wrote) throw privateQueryAndWrite('Queries on pvt data is supported only in a read-only transaction')
    this.openPage(undefined)
    this.queriedPrivate = true
    let count = 0
    const options = { size: undefined, budget: this.budget, isRichQuery: query !== undefined }
    const stored = open(privateNamespace(name.namespace, name.collection))
    const iterator = name.namespace === LIFECYCLE_NAMESPACE ? stored : completeScan(this.view, name, stored)
    const scan = openScan(iterator, options, (result) => result && this.countResult(++count, 0))
    return this.track(query === undefined ? scan : this.budget.richQueries.admit(scan, query.length))
  }

  private openPage(page: Page | undefined): number | undefined {
    if ((this.scans?.size ?? 0) >= this.limits.maxOpenQueries) {
      throw new ChaincodeError('CHAINCODE_TOO_MANY_QUERIES', `more than ${this.limits.maxOpenQueries} queries are open`)
    }
    // Fabric treats a page size of 0 without a bookmark as an unpaged query.
    if (page === undefined || (page.size === 0 && page.bookmark === '')) return undefined
    if (!Number.isInteger(page.size) || page.size < 0 || page.size > 0x7fffffff) {
      throw new ChaincodeError('CHAINCODE_BAD_ARGUMENT', `a page cannot have ${page.size} results`, { pageSize: page.size })
    }
    if (this.wrote) throw pagedAndWrite('a paged query after a write')
    this.paged = true
    return page.size === 0 ? this.limits.maxQueryResults : Math.min(page.size, this.limits.maxQueryResults)
  }

  private track(scan: Scan): Scan {
    let failure: { readonly error: unknown } | undefined
    // A failed batch has skipped results, so the scan must not continue. The chaincode may also have no cursor to close.
    const abandon = (error: unknown): never => {
      failure ??= { error }
      tracked.close()
      return this.fail(error)
    }
    const finish = (batch: ScanBatch): ScanBatch => {
      if (!batch.more) tracked.close()
      return batch
    }
    const tracked: Scan = {
      next() {
        if (failure !== undefined) throw failure.error
        try {
          const batch = scan.next()
          return batch instanceof Promise ? batch.then(finish, abandon) : finish(batch)
        } catch (error) {
          return abandon(error)
        }
      },
      close: () => {
        if (this.scans!.delete(tracked)) scan.close()
      },
    }
    this.scans ??= new Set()
    this.scans.add(tracked)
    return tracked
  }

  private countResult(count: number, keyLength: number): void {
    if (count > this.limits.maxQueryResults) {
      throw new ChaincodeError('CHAINCODE_QUERY_TOO_LARGE', `a query returned more than ${this.limits.maxQueryResults} results`)
    }
    // A long range leaves only hashes in the read set.
    if (count <= RANGE_MERKLE_DEGREE) this.charge(keyLength)
  }

  private checkReadKey(key: string): void {
    checkKey(key, this.limits)
  }

  private charge(size: number): void {
    this.bytes += size + ENTRY_BYTES
    if (this.bytes > this.limits.maxResultsBytes) {
      const limit = this.limits.maxResultsBytes
      throw new ChaincodeError(
        'CHAINCODE_RESULTS_TOO_LARGE',
        `a transaction reads and writes more than ${limit} bytes; ${raiseLimit('readWriteSetBytes')}`,
        {
          limit,
        },
      )
    }
  }

  /** Runs a read. A failure of the store fails the simulation. */
  private guard<T, R>(read: () => Awaitable<T>, next: (value: T) => R): Awaitable<R> {
    try {
      const value = read()
      return value instanceof Promise ? value.then(next).catch((error: unknown) => this.fail(error)) : next(value)
    } catch (error) {
      return this.fail(error)
    }
  }

  private fail(error: unknown): never {
    if (error instanceof ChaincodeError ? !isUnavailable(error) : error instanceof HeddleError && error.duty === 'fix-input') {
      this.onRefusedRead?.((error as HeddleError).code)
      this.onRefusedRead = undefined
    } else if (!this.failed) {
      this.failed = true
      this.failure = error
    }
    throw error
  }
}

/** @param fabricText the words of Fabric's peer */
function privateQueryAndWrite(fabricText: string): ChaincodeError {
  return new ChaincodeError('PRIVATE_DATA_QUERY_AND_WRITE', `unsupported transaction. ${fabricText}`)
}

function pagedAndWrite(what: string): ChaincodeError {
  return new ChaincodeError('CHAINCODE_PAGED_QUERY_AND_WRITE', `${what}: paged queries are for transactions that only read`)
}
