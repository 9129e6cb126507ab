import { handled } from '@heddle/api/internal/concurrency/handled'
import { hashedKey, hashedNamespace, splitPrivateNamespace } from '@heddle/api/internal/model/namespace'
import type { HistoryEntry } from '@heddle/api/internal/ports/history'
import type { TxRwSet } from '@heddle/api/ledger'
import { compareUtf8 } from '@heddle/api/ledger'
import { type KVRead, KVRWSet } from '@heddle/api/model'
import {
  type Height,
  isAbove,
  type KeyedValue,
  type StateIterator,
  type StateQueryIterator,
  type StateSnapshot,
  type VersionedValue,
} from '@heddle/api/state-db'
import { show } from '@heddle/chaincode-node/internal/debug/ledger-call'
import { keyHistory } from '@heddle/core/internal/commit/key-history'
import { RECORDED_KEYS } from '@heddle/core/internal/endorse/calls/contract-questions'
import { hashedWriteSets } from '@heddle/core/internal/private-data/block-writes'
import { isUnavailable } from '@heddle/core/internal/private-data/complete-reads'
import { findCopy } from '@heddle/core/internal/private-data/copies'
import { keyOfHash } from '@heddle/core/internal/validate/block-state'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
import { actionOf } from '../block-view.ts'
import type { InspectedLedger } from '../inspected-ledger.ts'
import { LedgerPast, type PastChange } from '../ledger-past.ts'
import { MAX_LIST_ITEMS } from '../limits.ts'
import { WorkBudget } from '../work-budget.ts'
import { ReplayError } from './errors.ts'

/**
 * The state that a committed transaction read. A key in its read set has the recorded version, which matters if the transaction lost a
 * conflict. Any other key has the value that it had when the transaction was validated.
 */
export class PastState implements StateSnapshot {
  readonly height: Height
  /** What the ledger could not provide. */
  readonly gaps = new Set<string>()
  /** Why some results may be wrong. A replay without differences proves them right. */
  readonly doubts = new Set<string>()
  private readonly ledger: InspectedLedger
  private readonly past: LedgerPast
  private readonly rwset: TxRwSet
  /** By namespace and key, the position just after the version that was read; null for an absent key. */
  private readonly reads = new Map<string, Map<string, Height | null>>()

  constructor(ledger: InspectedLedger, at: Height, rwset: TxRwSet) {
    this.ledger = ledger
    this.past = new LedgerPast(ledger)
    this.height = at
    this.rwset = rwset
    const after = (version: KVRead['version']) =>
      version ? { blockNumber: Number(version.blockNum), txNumber: Number(version.txNum) + 1 } : null
    for (const { namespace, kv, collections } of rwset.namespaces) {
      const reads = [...kv.reads, ...kv.rangeQueriesInfo.flatMap(({ rawReads }) => rawReads?.kvReads ?? [])]
      this.reads.set(namespace, new Map(reads.map(({ key, version }) => [key, after(version)])))
      for (const { name, hashed } of collections) {
        const hashes = hashed.hashedReads.map(({ keyHash, version }) => [keyOfHash(keyHash), after(version)] as const)
        this.reads.set(hashedNamespace(namespace, name), new Map(hashes))
      }
    }
  }

  /** Records what the ledger lacks, and returns the error for the chaincode. */
  lacks(what: string): ReplayError {
    if (this.gaps.size < MAX_LIST_ITEMS) this.gaps.add(what)
    return new ReplayError('REPLAY_DATA_MISSING', `the replay lacks ${what}`)
  }

  async get(namespace: string, key: string): Promise<VersionedValue | undefined> {
    const owner = splitPrivateNamespace(namespace)
    if (owner !== undefined) return this.privateValue(namespace, owner, key)
    const before = this.positionOf(namespace, key)
    return before === null ? undefined : this.valueBefore(namespace, key, before)
  }

  private async valueBefore(namespace: string, key: string, before: Height): Promise<VersionedValue | undefined> {
    if (namespace.includes('\0')) return this.hash(namespace, key, before)
    const [found] = await this.past.valuesBefore(namespace, [key], before, new WorkBudget())
    if (found === undefined) throw this.lacks(`the earlier value of ${show(key)} in ${namespace}: its block is not stored`)
    return found ?? undefined
  }

  async getMany(namespace: string, keys: readonly string[]): Promise<(VersionedValue | undefined)[]> {
    const values = []
    for (const key of keys) values.push(await this.get(namespace, key))
    return values
  }

  /** Returns the metadata of a key, which `get` omits for a changed key because only a search of the blocks finds it. */
  async metadata(namespace: string, key: string): Promise<Uint8Array | undefined> {
    const before = this.positionOf(namespace, key)
    if (before === null) return undefined
    const isMatch = ({ isDelete, metadata }: PastChange) => isDelete || metadata !== undefined
    const current = await this.unchanged(namespace, key, before)
    if (current !== undefined) return current.metadata
    if (await this.isKeptSince(namespace, key, before, isMatch)) return (await this.ledger.state.get(namespace, key))?.metadata
    const change = await this.lastChange(namespace, key, before, isMatch)
    // A commit ignores the metadata of a key that has no value.
    const value = change?.metadata && (await this.valueBefore(namespace, key, { ...change.at, txNumber: change.at.txNumber + 1 }))
    return value && change?.metadata
  }

  range(namespace: string, start: string, end: string): StateIterator {
    this.requirePublic(namespace)
    const entries = this.entries(namespace, this.keysIn(namespace, start, end))
    return {
      next: () => entries.next().then(({ done, value }) => (done ? [] : [value])),
      close: async () => void (await entries.return(undefined)),
    }
  }

  /** The results of the original query are in the read set, so it gives them again from just those keys. */
  query(namespace: string, query: string, page?: { size: number; bookmark: string }): StateQueryIterator {
    this.requirePublic(namespace)
    this.lacks(`the earlier state of ${namespace} for a rich query, which saw only the keys that the transaction had read`)
    const open = async () => {
      const known = new MemoryStateDB()
      await known.open()
      const writes = []
      for await (const entry of this.entries(namespace, this.reads.get(namespace)?.keys() ?? []))
        writes.push({ namespace, ...entry })
      await known.commit(writes, this.height)
      return known.query(namespace, query, page)
    }
    const results = handled(open())
    return { next: async (count) => (await results).next(count), close: () => {} }
  }

  history(namespace: string, key: string): AsyncIterable<HistoryEntry> {
    const { ledger } = this
    if (key !== RECORDED_KEYS)
      this.doubts.add(`the history of a key in ${namespace} as the endorser saw it: it may have grown before the commit`)
    if (ledger.first) this.lacks(`the history of ${show(key)} before block ${ledger.first}`)
    const writes = async (_namespace: string, _key: string, count: number, before = this.height) => {
      const found: Height[] = []
      while (found.length < count) {
        const change = await ledger.changedBefore(namespace, key, found.at(-1) ?? before)
        if (change === undefined) break
        found.push(change)
      }
      return found
    }
    return keyHistory({ writes }, { get: (number) => ledger.block(number) }, namespace, key)
  }

  release(): void {}

  private positionOf(namespace: string, key: string): Height | null {
    const read = this.reads.get(namespace)?.get(key)
    return read === undefined ? this.height : read
  }

  private async unchanged(namespace: string, key: string, before: Height): Promise<VersionedValue | undefined> {
    const current = await this.ledger.state.get(namespace, key)
    return current !== undefined && isAbove(before, current.version) ? current : undefined
  }

  /** Whether no such change has happened from a position on. For a recent transaction, that is a shorter search than into the past. */
  private async isKeptSince(namespace: string, key: string, from: Height, isMatch: (change: PastChange) => boolean) {
    const end = { blockNumber: this.ledger.height - 1, txNumber: Number.POSITIVE_INFINITY }
    for await (const change of this.past.changesBefore(end, new WorkBudget())) {
      if (isAbove(from, change.at)) return true
      if (change.namespace === namespace && change.key === key && isMatch(change)) return false
    }
    return false
  }

  private async lastChange(namespace: string, key: string, before: Height, isMatch: (change: PastChange) => boolean) {
    const changes = this.past.changesBefore(before, new WorkBudget())
    for (;;) {
      const { done, value } = await changes.next()
      if (done && value) return undefined
      if (done) throw this.lacks(`the last change of ${show(key)} in ${show(namespace)}: it is too far back, or not stored`)
      if (value.namespace === namespace && value.key === key && isMatch(value)) return value
    }
  }

  private async hash(namespace: string, key: string, before: Height): Promise<VersionedValue | undefined> {
    const current = await this.unchanged(namespace, key, before)
    if (current !== undefined) return current
    const change = await this.lastChange(namespace, key, before, ({ metadata }) => metadata === undefined)
    if (change === undefined || change.isDelete) return undefined
    const block = await this.ledger.block(change.at.blockNumber)
    const { namespaces } = actionOf(block!.envelope(change.at.txNumber))!.rwset()
    const { valueHash } = namespaces
      .flatMap((each) => (each.namespace === change.chaincode ? each.collections : []))
      .flatMap(({ name, hashed }) => (name === change.collection ? hashed.hashedWrites : []))
      .findLast(({ keyHash }) => keyOfHash(keyHash) === key)!
    return { value: valueHash, metadata: undefined, version: change.at }
  }

  private async privateValue(
    namespace: string,
    { chaincode, collection }: { chaincode: string; collection: string },
    key: string,
  ) {
    const [hashes, keyHash] = [hashedNamespace(chaincode, collection), hashedKey(key)]
    const hash = await this.get(hashes, keyHash)
    if (hash === undefined) return undefined
    const before = { ...hash.version, txNumber: hash.version.txNumber + 1 }
    // The peer may lack the present value, and still have the earlier one.
    const current = await this.unchanged(namespace, key, before).catch((error) =>
      isUnavailable(error) ? undefined : Promise.reject(error),
    )
    if (current !== undefined && !isAbove(hash.version, current.version)) return current
    const at = (await this.lastChange(hashes, keyHash, before, ({ metadata }) => metadata === undefined))?.at ?? hash.version
    const value = await this.writtenAt(at, chaincode, collection, key)
    if (value !== undefined) return { ...hash, value }
    throw this.lacks(
      `the private value of ${show(key)} in ${collection}: only a member's Heddle peer has it, beside its folder of blocks, until it expires or is purged`,
    )
  }

  /** Returns the private value that the transaction has written. A typed contract takes the salt from it. */
  async writtenValue(chaincode: string, collection: string, key: string): Promise<Uint8Array | undefined> {
    const value = await this.writtenAt(this.height, chaincode, collection, key)
    if (value === undefined)
      this.doubts.add(
        `the salt of ${show(key)} in ${collection}: only a member's Heddle peer has it, and only for a valid transaction`,
      )
    return value
  }

  /** The peer of another party has the same write in its own implicit collection. */
  private async writtenAt(at: Height, chaincode: string, collection: string, key: string): Promise<Uint8Array | undefined> {
    const block = await this.ledger.block(at.blockNumber)
    const hashed = block === undefined ? [] : hashedWriteSets(block).filter(({ txNumber }) => txNumber === at.txNumber)
    const held = ((await this.ledger.privateWrites?.(at.blockNumber)) ?? []).filter(({ txNumber }) => txNumber === at.txNumber)
    const set =
      held.find((each) => each.namespace === chaincode && each.collection === collection) ??
      findCopy({ namespace: chaincode, collection }, hashed, held)
    return set && KVRWSet.decode(set.rwset).writes.findLast((each) => each.key === key)?.value
  }

  private async *entries(namespace: string, keys: AsyncIterable<string> | Iterable<string>): AsyncGenerator<KeyedValue> {
    for await (const key of keys) {
      const found = await this.get(namespace, key)
      if (found !== undefined) yield { ...found, key }
    }
  }

  /** Yields the keys that may have been in a range: those that the read set lists, and beyond them today's and those deleted since. */
  private async *keysIn(namespace: string, start: string, end: string): AsyncGenerator<string> {
    const ranges = this.rwset.namespaces.find((each) => each.namespace === namespace)?.kv.rangeQueriesInfo
    const recorded = ranges?.find(({ startKey, endKey, itrExhausted }) => itrExhausted && startKey === start && endKey === end)
    if (recorded !== undefined && recorded.readsMerkleHashes === undefined)
      return yield* recorded.rawReads?.kvReads.map(({ key }) => key) ?? []
    if (ranges?.some(({ startKey, readsMerkleHashes }) => startKey === start && readsMerkleHashes !== undefined))
      this.doubts.add('a long range as it was before a conflict or a change of a policy: the transaction has only its hashes')
    const firstKeys = (ranges ?? [])
      .flatMap(({ startKey, rawReads }) => (startKey === start && rawReads ? [rawReads.kvReads.map(({ key }) => key)] : []))
      .reduce((a, b) => (a.length > b.length ? a : b), [])
      .filter((key) => end === '' || compareUtf8(key, end) < 0)
    yield* firstKeys
    const rest = firstKeys.length === 0 ? start : `${firstKeys.at(-1)}\0`
    const deleted = await this.deletedSince(namespace, rest, end)
    const current = this.ledger.state.range(namespace, rest, end)
    try {
      for (let page = await current.next(MAX_LIST_ITEMS); page.length > 0; page = await current.next(MAX_LIST_ITEMS))
        for (const { key } of page) {
          while (deleted.length > 0 && compareUtf8(deleted.at(-1)!, key) < 0) yield deleted.pop()!
          if (deleted.at(-1) !== key) yield key
        }
      yield* deleted.reverse()
    } finally {
      await current.close()
    }
  }

  /** In descending order. */
  private async deletedSince(namespace: string, start: string, end: string): Promise<string[]> {
    const keys = new Set<string>()
    const changes = this.past.changesBefore({ blockNumber: this.ledger.height - 1, txNumber: Infinity }, new WorkBudget())
    for (;;) {
      const { done, value } = await changes.next()
      if (done && !value) this.doubts.add(`the keys that were deleted long ago from the range at ${show(start)} in ${namespace}`)
      if (done || isAbove(this.height, value.at)) return [...keys].sort(compareUtf8).reverse()
      const isInRange = compareUtf8(start, value.key) <= 0 && (end === '' || compareUtf8(value.key, end) < 0)
      if (value.isDelete && value.namespace === namespace && isInRange) keys.add(value.key)
    }
  }

  private requirePublic(namespace: string): void {
    const owner = splitPrivateNamespace(namespace)
    if (owner !== undefined) throw this.lacks(`the results of a query of ${owner.collection}: the ledger does not record them`)
  }
}
