import type { StateDB } from '@heddle/api'
import { inSlices } from '@heddle/api/internal/concurrency/work-slices'
import type { BlockWriteSet, PrivateDataStore } from '@heddle/api/internal/ports/private-data'
import { privateNamespace } from '@heddle/api/ledger'
import { isAbove, type StateWrite } from '@heddle/api/state-db'
import { type Clock, type Logger, Mutex, type Timer } from '@heddle/api/utilities'
import {
  distinctWrites,
  EXPIRE,
  eraseEntry,
  expiryOf,
  firstEntry,
  INDEX_NAMESPACE,
  indexDelete,
  indexPut,
  keysKey,
  keysNamespace,
  missingEntry,
  PURGE,
  scanIndex,
  type WriteRef,
  writtenEntry,
} from './index-layout.ts'
import type { PrivateState } from './private-state.ts'
import { decodeWriteSet, encodeWriteSet, type KeyWrite, setId } from './write-set.ts'

/** The bounds of the delay between a commit that hides private data and the start of its erasure. */
const MIN_ERASE_DELAY_MS = 1_000
const MAX_ERASE_DELAY_MS = 60_000
/** The delay is this multiple of the last erasure's duration, so that steady expiry costs about 5 % of the time. */
const DELAY_FACTOR = 20
/** The number of queue entries in one round. */
const ROUND_ENTRIES = 50_000
/** The bytes of write sets that are held in memory before the stores are rewritten. */
const REWRITE_BYTES = 32 << 20

export interface PrivateLedgerDeps {
  readonly store: PrivateDataStore
  readonly state: StateDB
  readonly clock: Clock
  readonly logger: Logger
  /** Returns the number of committed blocks. */
  readonly height: () => number
  /** Computes and commits writes to the state between two blocks. */
  readonly amend: (writes: () => Promise<readonly StateWrite[]>) => Promise<void>
}

/**
 * Removes the bytes of expired and purged private data from the stores, in the background. Its queue is in the state,
 * and an entry is deleted only after both stores have erased the data, so a crash merely delays the erasure.
 */
export class Eraser {
  private readonly deps: PrivateLedgerDeps
  private readonly privateState: PrivateState
  private readonly mutex: Mutex
  /** No entry of the queue is due before this block. */
  private nextDue = Number.POSITIVE_INFINITY
  private delay = MIN_ERASE_DELAY_MS
  private timer: Timer | undefined
  private running: Promise<void> | undefined
  private readonly rounds = new Mutex()
  private holds = 0
  private isStopped = false

  /** @param mutex held while write sets are rewritten */
  constructor(deps: PrivateLedgerDeps, privateState: PrivateState, mutex: Mutex) {
    this.deps = deps
    this.privateState = privateState
    this.mutex = mutex
  }

  async start(): Promise<void> {
    await this.readNextDue()
    this.schedule()
  }

  async stop(): Promise<void> {
    this.isStopped = true
    this.timer?.cancel()
    await this.running
    if (this.isDue) await this.run()
  }

  /** Takes note of the queue entries among writes to the state. */
  note(writes: readonly StateWrite[]): void {
    for (const { namespace, key, value } of writes) {
      if (namespace === INDEX_NAMESPACE && (value === EXPIRE || value === PURGE))
        this.nextDue = Math.min(this.nextDue, eraseEntry.parse(key).due)
    }
  }

  hold(): () => void {
    this.holds++
    return () => {
      this.holds--
      this.schedule()
    }
  }

  /** Erases at once what is due after a block, and returns whether nothing of that is left. */
  async eraseThrough(block: number): Promise<boolean> {
    if (this.nextDue <= block && this.holds === 0) await this.run()
    return this.nextDue > block
  }

  /** Plans an erasure if anything is due. */
  schedule(): void {
    if (!this.isDue || this.isStopped || this.holds > 0 || this.timer !== undefined) return
    this.timer = this.deps.clock.setTimer(this.delay, () => {
      this.running = (this.holds > 0 ? Promise.resolve() : this.run()).then(() => {
        this.timer = undefined
        this.schedule()
      })
    })
  }

  private get isDue(): boolean {
    return this.nextDue < this.deps.height()
  }

  /** Erases everything that is due now. It never rejects. */
  private async run(): Promise<void> {
    const { clock, logger } = this.deps
    const started = clock.monotonic()
    const height = this.deps.height()
    try {
      await this.rounds.run(async () => {
        while (this.nextDue < height) await this.round(height)
      })
      this.delay = Math.min(Math.max(MIN_ERASE_DELAY_MS, DELAY_FACTOR * (clock.monotonic() - started)), MAX_ERASE_DELAY_MS)
    } catch (err) {
      this.delay = MAX_ERASE_DELAY_MS
      logger.error({ err }, 'failed to erase expired or purged private data; it stays hidden, and erasure will be retried')
    }
  }

  private async round(height: number): Promise<void> {
    const { state, amend } = this.deps
    const erased: WriteRef[] = []
    const writes: StateWrite[] = []
    let count = 0
    for await (const { key, value } of scanIndex(state, eraseEntry.all)) {
      const task = eraseEntry.parse(key)
      if (task.due >= height || ++count > ROUND_ENTRIES) break
      writes.push(indexDelete(key, task))
      if (value[0] === PURGE[0]) {
        for await (const entry of scanIndex(state, writtenEntry.prefix(task))) {
          const ref = writtenEntry.parse(entry.key)
          if (!isAbove(ref, task)) erased.push(ref)
        }
        continue
      }
      // A rebuild of the state needs the write set of a value for as long as the value lives.
      const renewed = await this.privateState.currentVersion(task)
      const due = renewed && expiryOf(renewed.blockNumber, await this.privateState.blockToLive(task))
      if (due === undefined || due < height) erased.push(task)
      else writes.push(indexPut(eraseEntry.key(due, task), task, EXPIRE))
    }
    await this.mutex.run(() => this.rewrite(erased))
    for (const ref of erased) writes.push(indexDelete(writtenEntry.key(ref), ref), indexDelete(missingEntry.key(ref), ref))
    await amend(async () => inSlices(distinctWrites(writes)))
    // No block commits meanwhile, so none of its entries is overlooked.
    await amend(() => this.readNextDue().then(() => []))
  }

  /** The state goes first, because only the write sets tell where it has the values. */
  private async rewrite(erased: readonly WriteRef[]): Promise<void> {
    const { store, state } = this.deps
    let replacements = new Map<number, BlockWriteSet[]>()
    let writes = new Map<WriteRef, KeyWrite | undefined>()
    let bytes = 0
    const flush = async (): Promise<void> => {
      await eraseValues(state, writes)
      if (replacements.size > 0) await store.erase(replacements)
      replacements = new Map()
      writes = new Map()
      bytes = 0
    }
    for (const [blockNumber, refs] of [...Map.groupBy(erased, (ref) => ref.blockNumber)].sort(([a], [b]) => a - b)) {
      for (const ref of refs) writes.set(ref, undefined)
      const stored = await store.get(blockNumber)
      if (stored.length === 0) continue
      const bySet = Map.groupBy(refs, setId)
      const remaining: BlockWriteSet[] = []
      for (const set of stored) {
        const entries = decodeWriteSet(set.rwset) ?? new Map()
        const own = bySet.get(setId(set)) ?? []
        for (const ref of own) writes.set(ref, entries.get(ref.keyHash))
        for (const { keyHash } of own) entries.delete(keyHash)
        if (entries.size > 0 || !(await this.privateState.isExpired(set, blockNumber, this.deps.height())))
          remaining.push({ ...set, rwset: encodeWriteSet(entries.values()) })
        bytes += set.rwset.length
      }
      replacements.set(blockNumber, remaining)
      if (bytes >= REWRITE_BYTES) await flush()
    }
    await flush()
  }

  private async readNextDue(): Promise<void> {
    const first = await firstEntry(this.deps.state, eraseEntry.all)
    this.nextDue = first === undefined ? Number.POSITIVE_INFINITY : eraseEntry.parse(first.key).due
  }
}

/** Removes the values of some writes from the state's files. */
async function eraseValues(state: StateDB, writes: ReadonlyMap<WriteRef, KeyWrite | undefined>): Promise<void> {
  if (state.erase === undefined) return
  const values = new Map<string, { key: string; value: Uint8Array }[]>()
  const add = (namespace: string, key: string, value: Uint8Array): unknown =>
    values.get(namespace)?.push({ key, value }) ?? values.set(namespace, [{ key, value }])
  const whole = new Set<string>()
  for (const [ref, write] of writes) {
    const namespace = privateNamespace(ref.namespace, ref.collection)
    if (write?.value !== undefined) {
      add(namespace, write.key, write.value)
      add(keysNamespace(ref), keysKey(ref.keyHash), Buffer.from(write.key))
    }
    // The peer has had this write, but its set is gone. The value may be anywhere in the collection.
    else if (write === undefined && (await state.get(INDEX_NAMESPACE, missingEntry.key(ref))) === undefined)
      whole.add(namespace).add(keysNamespace(ref))
  }
  for (const namespace of whole) values.delete(namespace)
  if (whole.size + values.size > 0) await state.erase([...whole, ...values.keys()], values)
}
