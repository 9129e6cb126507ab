import { inSlices, WorkSlices } from '@heddle/api/internal/concurrency/work-slices'
import type { Steps } from '@heddle/api/internal/model/steps'
import type { BlockWriteSet } from '@heddle/api/internal/ports/private-data'
import type { Block } from '@heddle/api/ledger'
import { isLocalNamespace } from '@heddle/api/ledger'
import { sha256 } from '@heddle/api/model'
import type { Height, StateWrite } from '@heddle/api/state-db'
import { Mutex } from '@heddle/api/utilities'
import { type HashedWriteSet, hashedWriteSets } from './block-writes.ts'
import { Eraser, type PrivateLedgerDeps } from './eraser.ts'
import type { WantedWriteSet } from './exchange.ts'
import {
  type CollectionName,
  collectionsWith,
  distinctWrites,
  INDEX_NAMESPACE,
  indexDelete,
  keysNamespace,
  missingEntry,
  scanIndex,
  type WriteRef,
  writtenEntry,
} from './index-layout.ts'
import { gapCountWrites } from './missing-values.ts'
import { PrivateState } from './private-state.ts'
import { BlockWrites, decodeWriteSet, encodeWriteSet, expectedHashes, type KeyWrite, matches, setId } from './write-set.ts'

/** A private write set of a valid transaction of which the peer lacks at least one key. */
export interface MissingWriteSet extends CollectionName, Height {}

/**
 * The private data of one channel on one peer.
 *
 * Write sets are durable in the private data store before their block is stored, and the state changes last. The state's
 * private part is a function of the blocks and that store, so the usual replay of blocks completes it after a crash.
 * Nothing is stored before it has been verified, key by key, against the hashes in the chain.
 */
export class PrivateLedger {
  private readonly deps: PrivateLedgerDeps
  private readonly privateState: PrivateState
  private readonly eraser: Eraser
  /** Serializes changes to the write sets of committed blocks. */
  private readonly mutex = new Mutex()
  /** What `prepare` stored for the block that commits next, which saves reading it back. */
  private prepared: { readonly blockNumber: number; readonly sets: HashedWriteSet[]; readonly held: BlockWrites } | undefined

  constructor(deps: PrivateLedgerDeps) {
    this.deps = deps
    this.privateState = new PrivateState(deps.state)
    this.eraser = new Eraser(deps, this.privateState, this.mutex)
  }

  /** Starts background erasure. Call it after recovery. */
  async start(): Promise<void> {
    const { state, amend } = this.deps
    // A state that comes from a snapshot or from an earlier release has not stored its numbers of missing values.
    await amend(async () => this.gapCounts(await collectionsWith(state, writtenEntry), []))
    await this.eraser.start()
  }

  /** Erases what is due, and stops. */
  async stop(): Promise<void> {
    await this.eraser.stop()
    await this.mutex.idle()
  }

  /**
   * Obtains, verifies and stores the private write sets of the next block. Returns undefined if it has none.
   *
   * @param collect returns those of the wanted sets that are available
   */
  prepare(
    block: Block,
    flags: Uint8Array,
    collect: (wanted: readonly WantedWriteSet[]) => Promise<readonly BlockWriteSet[]>,
  ): Promise<void> | undefined {
    const sets = hashedWriteSets(block, flags)
    this.prepared = { blockNumber: block.number, sets, held: new BlockWrites() }
    return sets.length === 0 ? undefined : this.obtain(block.number, sets, this.prepared.held, collect)
  }

  /**
   * Returns the private writes that go with a block's public ones, or undefined if there are none.
   *
   * @param writes the block's other writes to the state
   */
  stateWrites(block: Block, writes: readonly StateWrite[]): Promise<StateWrite[]> | undefined {
    const prepared = this.prepared?.blockNumber === block.number ? this.prepared : undefined
    this.prepared = undefined
    const sets = prepared?.sets ?? hashedWriteSets(block)
    const hashWrites = writes.filter(({ namespace }) => namespace.includes('\u0000') && !isLocalNamespace(namespace))
    if (sets.length + hashWrites.length === 0) return undefined
    return (async () => {
      const held = prepared?.held ?? new BlockWrites(await this.deps.store.get(block.number))
      const derived = await this.privateState.blockWrites(block.number, sets, held, hashWrites)
      this.eraser.note(derived)
      return derived
    })()
  }

  /** Starts no erasure until the returned function is called. It would wait in vain for a long view of the state. */
  holdErasure(): () => void {
    return this.eraser.hold()
  }

  /** Erases what has expired or was purged up to a committed block. Returns false if that has failed or must wait. */
  eraseThrough(block: number): Promise<boolean> {
    return this.eraser.eraseThrough(block)
  }

  /** Reports that the ledger's height has grown. */
  committed(): void {
    this.eraser.schedule()
  }

  /**
   * Returns the write sets of a committed block, including those of invalid transactions, without expired sets and purged
   * keys. As in Fabric, a set whose keys were all purged is returned empty.
   */
  async get(blockNumber: number): Promise<BlockWriteSet[]> {
    const { store, height } = this.deps
    const visible: BlockWriteSet[] = []
    for (const set of blockNumber < height() ? await store.get(blockNumber) : []) {
      if (await this.privateState.isExpired(set, blockNumber, height())) continue
      const entries = decodeWriteSet(set.rwset) ?? new Map()
      const purged = await this.privateState.purged({ ...set, blockNumber }, [...entries.keys()])
      for (const keyHash of purged) entries.delete(keyHash)
      visible.push(purged.length === 0 ? set : { ...set, rwset: encodeWriteSet(entries.values()) })
    }
    return visible
  }

  /** Returns whether a write set that was simulated at a height has a value whose key has been purged since. */
  async isPurgedSince(set: CollectionName & { readonly rwset: Uint8Array }, height: number): Promise<boolean> {
    const keys = [...(decodeWriteSet(set.rwset) ?? [])].flatMap(([keyHash, { value }]) => (value === undefined ? [] : keyHash))
    return (await this.privateState.purged({ ...set, blockNumber: height, txNumber: 0 }, keys)).length > 0
  }

  /** Returns the collections of which the peer lacks data, whether or not it is a member. */
  incompleteCollections(): Promise<CollectionName[]> {
    return collectionsWith(this.deps.state, missingEntry)
  }

  /** Yields the unexpired write sets of a collection that the peer lacks, oldest first. */
  async *missing(namespace: string, collection: string): AsyncGenerator<MissingWriteSet, void> {
    let last: Height | undefined
    for await (const { key } of scanIndex(this.deps.state, missingEntry.prefix({ namespace, collection }))) {
      const ref = missingEntry.parse(key)
      const { blockNumber, txNumber } = ref
      if (last?.blockNumber === blockNumber && last.txNumber === txNumber) continue
      if (await this.privateState.isExpired(ref, blockNumber, this.deps.height())) continue
      if ((await this.privateState.purged(ref, [ref.keyHash])).length > 0) continue
      last = ref
      yield { namespace, collection, blockNumber, txNumber }
    }
  }

  /**
   * Fills gaps with write sets from other peers. Keys that are not missing, have expired or were purged are ignored.
   *
   * @returns the number of sets that supplied a missing key, and the number that were rejected because they contradict a hash
   */
  async restore(sets: readonly (BlockWriteSet & Height)[]): Promise<{ restored: number; mismatched: number }> {
    const counts = { restored: 0, mismatched: 0 }
    for (const [blockNumber, ofBlock] of Map.groupBy(sets, (set) => set.blockNumber)) {
      await this.addLate(blockNumber, async () => {
        const late: LateWrite[] = []
        for (const set of ofBlock) {
          const verified = await this.verifyLate(set)
          if (verified === undefined) counts.mismatched++
          else if (verified.length > 0) counts.restored++
          for (const write of verified ?? []) late.push(write)
        }
        return late
      })
    }
    return counts
  }

  /** Runs a task that may change the stored write sets of committed blocks. Neither erasure nor reconciliation does so meanwhile. */
  exclusively<T>(task: (stores: Pick<PrivateLedgerDeps, 'store' | 'state' | 'amend'>) => Promise<T>): Promise<T> {
    return this.mutex.run(() => task(this.deps))
  }

  /** Commits entries of the index, and schedules the erasure that they ask for. */
  async addEntries(writes: readonly StateWrite[]): Promise<void> {
    await this.deps.amend(async () => {
      this.eraser.note(writes)
      return inSlices(distinctWrites(writes))
    })
    this.eraser.schedule()
  }

  /** For reading. A change needs `exclusively`. */
  get store(): PrivateLedgerDeps['store'] {
    return this.deps.store
  }

  private async obtain(
    blockNumber: number,
    sets: readonly HashedWriteSet[],
    held: BlockWrites,
    collect: (wanted: readonly WantedWriteSet[]) => Promise<readonly BlockWriteSet[]>,
  ): Promise<void> {
    const { store, logger } = this.deps
    const slices = new WorkSlices()
    // The store is ahead of the blocks after a crash between the two writes.
    const stored = await store.get(blockNumber)
    const hashes = new Map(stored.map((set) => [setId(set), sha256(set.rwset)]))
    // A transaction can name a collection many times, but has only one write set for it.
    const byId = await slices.run(lastOfEach(sets))
    const isStored = (set: HashedWriteSet): boolean => Buffer.compare(hashes.get(setId(set)) ?? NONE, set.hash) === 0
    const wanted = [...byId.values()].filter((set) => !isStored(set))
    const collected = wanted.length === 0 ? [] : await collect(wanted)
    for (const set of [...stored, ...collected]) {
      const hashed = byId.get(setId(set))?.hashed
      await slices.spend(HASH_STEPS * (hashed?.hashedWrites.length ?? 0))
      const expected = hashed && (await slices.run(expectedHashes(hashed)))
      const entries = decodeWriteSet(set.rwset)
      if (
        expected !== undefined &&
        entries !== undefined &&
        [...entries].every(([keyHash, write]) => matches(write, expected.get(keyHash)))
      ) {
        held.add(set, entries)
      } else {
        const { txNumber, namespace, collection } = set
        logger.warn(
          { block: blockNumber, txNumber, namespace, collection },
          'dropped private data that does not match its hashes',
        )
      }
    }
    if (collected.length > 0) await store.put(blockNumber, held.encode())
  }

  /** Returns the keys of a set that fill gaps, or undefined if the set is malformed or contradicts a hash. */
  private async verifyLate(set: BlockWriteSet & Height): Promise<LateWrite[] | undefined> {
    const { namespace, collection, blockNumber, txNumber } = set
    const entries = decodeWriteSet(set.rwset)
    if (entries === undefined) return undefined
    for (const keyHash of await this.privateState.purged(set, [...entries.keys()])) entries.delete(keyHash)
    const writes = [...entries].map(([keyHash, write]) => ({
      ref: { namespace, collection, blockNumber, txNumber, keyHash },
      write,
    }))
    const expected = await this.deps.state.getMany(
      INDEX_NAMESPACE,
      writes.map(({ ref }) => missingEntry.key(ref)),
    )
    const late = writes.filter(({ write }, i) => matches(write, expected[i]?.value))
    // A snapshot has a key's hash at the version of its last metadata write, whose set has no value.
    const isMismatched = writes.some(({ write }, i) => expected[i] && write.value && !matches(write, expected[i].value))
    if (isMismatched) return undefined
    return late.length > 0 && (await this.privateState.isExpired(set, blockNumber, this.deps.height())) ? [] : late
  }

  /** Adds writes to a committed block. No block commits between `verified` and the change, so no purge can be missed. */
  private addLate(blockNumber: number, verified: () => Promise<readonly LateWrite[]>): Promise<void> {
    const { store, amend } = this.deps
    return this.mutex.run(() =>
      amend(async () => {
        const late = await verified()
        if (late.length === 0) return []
        const held = new BlockWrites(await store.get(blockNumber))
        const writes: StateWrite[] = []
        for (const { ref, write } of late) {
          held.add(ref, [[ref.keyHash, write]])
          writes.push(indexDelete(missingEntry.key(ref), ref), ...(await this.privateState.lateValueWrites(ref, write)))
        }
        await store.put(blockNumber, held.encode())
        const distinct = await inSlices(distinctWrites(writes))
        const names = new Map(late.map(({ ref }) => [keysNamespace(ref), ref]))
        return distinct.concat(await this.gapCounts(names.values(), distinct))
      }),
    )
  }

  /** Returns the writes that bring the numbers of missing values up to date with an amendment of the state. */
  private async gapCounts(names: Iterable<CollectionName>, amendment: readonly StateWrite[]): Promise<StateWrite[]> {
    const { state, height } = this.deps
    const batch = Map.groupBy(amendment, ({ namespace }) => namespace)
    const writes: StateWrite[] = []
    for (const name of names)
      writes.push(...(await gapCountWrites(state, name, batch, { blockNumber: height() - 1, txNumber: 0 })))
    return writes
  }
}

const NONE = new Uint8Array(0)
const HASH_STEPS = 5

function* lastOfEach(sets: readonly HashedWriteSet[]): Steps<Map<string, HashedWriteSet>> {
  const byId = new Map<string, HashedWriteSet>()
  for (const set of sets) {
    byId.set(setId(set), set)
    yield 1
  }
  return byId
}

interface LateWrite {
  readonly ref: WriteRef
  readonly write: KeyWrite
}
