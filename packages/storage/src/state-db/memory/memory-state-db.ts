import type { StateDB } from '@heddle/api'
import { SortedKeys } from '@heddle/api/internal/model/sorted-keys'
import { compareUtf8 } from '@heddle/api/ledger'
import {
  type Height,
  isAbove,
  type KeyedValue,
  StateError,
  type StateIterator,
  type StateQueryIterator,
  type StateSnapshot,
  type StateWrite,
  type VersionedValue,
} from '@heddle/api/state-db'
import { openJsonQuery } from '../rich-query/open-json-query.ts'
import { ValuePool } from './value-pool.ts'

/** The maximum number of open snapshots at distinct heights. More indicate a caller that does not release them. */
const MAX_SNAPSHOTS = 4096

/** One version of a key. Versions form a list, newest first; older ones are retained while a snapshot may see them. */
class Version implements VersionedValue {
  readonly value: Uint8Array
  readonly metadata: Uint8Array | undefined
  readonly version: Height
  /** The number of the batch that wrote this version. */
  readonly batch: number
  /** True for a deletion, in which case `value` is meaningless. */
  readonly deleted: boolean
  older: Version | undefined

  constructor(value: Uint8Array, metadata: Uint8Array | undefined, version: Height, batch: number, deleted: boolean) {
    this.value = value
    this.metadata = metadata
    this.version = version
    this.batch = batch
    this.deleted = deleted
    this.older = undefined
  }
}

interface Slot {
  readonly key: string
  newest: Version
  /** Whether the slot is queued for pruning. */
  queued: boolean
}

class NamespaceState {
  readonly slots = new Map<string, Slot>()
  readonly order = new SortedKeys()
}

const EMPTY = new Uint8Array(0)

/**
 * In-memory world state with multiversion concurrency control.
 *
 * Each key has a list of versions, of which only those visible to an open snapshot are retained. A snapshot is
 * therefore just a number, a commit's cost depends only on its writes, and neither blocks the other.
 */
export class MemoryStateDB implements StateDB {
  readonly capabilities = { snapshot: true, richQuery: true, durable: false }
  private readonly namespaces = new Map<string, NamespaceState>()
  private readonly values = new ValuePool()
  private batch = 0
  private saved: Height | undefined
  /** The holder counts of open snapshots by batch number. Insertion order is ascending. */
  private readonly openSnapshots = new Map<number, number>()
  /** Slots with older versions or deletions, in the order in which they can be pruned. */
  private pruneQueue: { readonly namespace: NamespaceState; readonly slot: Slot; readonly batch: number }[] = []
  private pruned = 0

  async open(): Promise<void> {}

  async close(): Promise<void> {}

  savePoint(): Height | undefined {
    return this.saved
  }

  get(namespace: string, key: string): VersionedValue | undefined {
    const newest = this.namespaces.get(namespace)?.slots.get(key)?.newest
    return newest === undefined || newest.deleted ? undefined : newest
  }

  getMany(namespace: string, keys: readonly string[]): (VersionedValue | undefined)[] {
    const slots = this.namespaces.get(namespace)?.slots
    const values = new Array<VersionedValue | undefined>(keys.length)
    for (let i = 0; i < keys.length; i++) {
      const newest = slots?.get(keys[i]!)?.newest
      values[i] = newest === undefined || newest.deleted ? undefined : newest
    }
    return values
  }

  range(namespace: string, start: string, end: string): StateIterator {
    // An iterator sees the state at its creation, as LevelDB's do.
    const snapshot = this.snapshot()
    const iterator = snapshot.range(namespace, start, end)
    let open = true
    const close = (): void => {
      open = false
      snapshot.release()
    }
    return {
      next: (count) => {
        const page = open ? iterator.next(count) : []
        // An exhausted iterator closes itself.
        if (page.length === 0 && count > 0) close()
        return page
      },
      close,
    }
  }

  query(namespace: string, query: string, page?: { readonly size: number; readonly bookmark: string }): StateQueryIterator {
    const snapshot = this.snapshot()
    return openJsonQuery({ range: (start) => snapshot.range(namespace, start, ''), close: () => snapshot.release() }, query, page)
  }

  snapshot(): MemorySnapshot {
    const holders = this.openSnapshots.get(this.batch)
    if (holders === undefined && this.openSnapshots.size >= MAX_SNAPSHOTS) {
      throw new StateError('STATE_TOO_MANY_SNAPSHOTS', `more than ${MAX_SNAPSHOTS} snapshots are open`, { limit: MAX_SNAPSHOTS })
    }
    this.openSnapshots.set(this.batch, (holders ?? 0) + 1)
    return new MemorySnapshot(this.namespaces, this.batch, this.saved, (batch) => this.release(batch))
  }

  commit(writes: readonly StateWrite[], savePoint: Height): void {
    const last = this.saved
    if (last !== undefined && !isAbove(savePoint, last)) {
      throw new StateError(
        'STATE_DB_NOT_ASCENDING',
        `cannot commit block ${savePoint.blockNumber}: the state is at block ${last.blockNumber}`,
      )
    }
    const batch = ++this.batch
    const newestSnapshot = lastKey(this.openSnapshots)
    let name: string | undefined
    let namespace: NamespaceState | undefined
    for (let i = 0; i < writes.length; i++) {
      const write = writes[i]!
      if (write.namespace !== name) {
        name = write.namespace
        namespace = this.namespaces.get(name)
        if (namespace === undefined) {
          namespace = new NamespaceState()
          this.namespaces.set(name, namespace)
        }
      }
      this.apply(namespace!, write, batch, newestSnapshot)
    }
    this.saved = savePoint
    if (newestSnapshot === undefined) this.prune()
  }

  async *entries(): AsyncIterable<StateWrite & { value: Uint8Array }> {
    const snapshot = this.snapshot()
    try {
      yield* snapshot.allEntries()
    } finally {
      snapshot.release()
    }
  }

  private apply(namespace: NamespaceState, write: StateWrite, batch: number, newestSnapshot: number | undefined): void {
    const value = write.value
    const deleted = value === undefined
    const version = new Version(
      deleted ? EMPTY : this.values.copy(value),
      deleted ? undefined : write.metadata && this.values.copy(write.metadata),
      write.version,
      batch,
      deleted,
    )
    let slot = namespace.slots.get(write.key)
    if (slot === undefined) {
      if (deleted) return
      slot = { key: write.key, newest: version, queued: false }
      namespace.slots.set(write.key, slot)
      namespace.order.add(write.key)
      return
    }
    const previous = slot.newest
    // All open snapshots precede this batch, so one of them sees the previous version exactly if the newest does.
    version.older = newestSnapshot !== undefined && previous.batch <= newestSnapshot ? previous : previous.older
    slot.newest = version
    if (deleted || version.older !== undefined) this.queue(namespace, slot, batch)
  }

  private queue(namespace: NamespaceState, slot: Slot, batch: number): void {
    if (slot.queued) return
    slot.queued = true
    this.pruneQueue.push({ namespace, slot, batch })
  }

  private release(batch: number): void {
    const holders = this.openSnapshots.get(batch)
    if (holders === undefined) return
    if (holders > 1) {
      this.openSnapshots.set(batch, holders - 1)
      return
    }
    const oldest = firstKey(this.openSnapshots)
    this.openSnapshots.delete(batch)
    if (oldest === batch) this.prune()
  }

  /** Drops versions that no snapshot can see. Each slot is visited once per time it was queued. */
  private prune(): void {
    const oldest = firstKey(this.openSnapshots) ?? this.batch
    const queue = this.pruneQueue
    let i = this.pruned
    const end = queue.length
    for (; i < end; i++) {
      const { namespace, slot, batch } = queue[i]!
      if (batch > oldest) break
      slot.queued = false
      if (slot.newest.batch > oldest) {
        this.queue(namespace, slot, slot.newest.batch)
        continue
      }
      slot.newest.older = undefined
      if (slot.newest.deleted) {
        namespace.slots.delete(slot.key)
        namespace.order.remove(slot.key)
      }
    }
    this.pruned = i
    if (i > 1024 && i * 2 > queue.length) {
      this.pruneQueue = queue.slice(i)
      this.pruned = 0
    } else if (i === queue.length) {
      queue.length = 0
      this.pruned = 0
    }
  }
}

class MemorySnapshot implements StateSnapshot {
  readonly height: Height | undefined
  readonly batch: number
  private readonly namespaces: ReadonlyMap<string, NamespaceState>
  private readonly onRelease: (batch: number) => void
  private released = false

  constructor(
    namespaces: ReadonlyMap<string, NamespaceState>,
    batch: number,
    height: Height | undefined,
    onRelease: (batch: number) => void,
  ) {
    this.namespaces = namespaces
    this.batch = batch
    this.height = height
    this.onRelease = onRelease
  }

  get(namespace: string, key: string): VersionedValue | undefined {
    this.check()
    return this.visible(this.namespaces.get(namespace)?.slots.get(key))
  }

  getMany(namespace: string, keys: readonly string[]): (VersionedValue | undefined)[] {
    this.check()
    const slots = this.namespaces.get(namespace)?.slots
    return keys.map((key) => this.visible(slots?.get(key)))
  }

  range(namespace: string, start: string, end: string): { next(count: number): readonly KeyedValue[]; close(): void } {
    this.check()
    let position = start
    let after = false
    let ended = end !== '' && compareUtf8(start, end) >= 0
    return {
      next: (count: number): readonly KeyedValue[] => {
        this.check()
        const state = this.namespaces.get(namespace)
        const page: KeyedValue[] = []
        if (ended || state === undefined || count <= 0) return page
        // Each page seeks again, because commits may have moved the keys meanwhile.
        for (const key of state.order.from(position, after)) {
          if (end !== '' && compareUtf8(key, end) >= 0) break
          const visible = this.visible(state.slots.get(key))
          if (visible === undefined) continue
          page.push({ key, value: visible.value, metadata: visible.metadata, version: visible.version })
          if (page.length === count) {
            position = key
            after = true
            return page
          }
        }
        ended = true
        return page
      },
      close: () => {
        ended = true
      },
    }
  }

  query(namespace: string, query: string, page?: { readonly size: number; readonly bookmark: string }): StateQueryIterator {
    this.check()
    return openJsonQuery({ range: (start) => this.range(namespace, start, '') }, query, page)
  }

  async *allEntries(): AsyncIterable<StateWrite & { value: Uint8Array }> {
    for (const namespace of [...this.namespaces.keys()].sort(compareUtf8)) {
      const iterator = this.range(namespace, '', '')
      for (let page = iterator.next(256); page.length > 0; page = iterator.next(256)) {
        for (const { key, value, metadata, version } of page) yield { namespace, key, value, metadata, version }
      }
    }
  }

  release(): void {
    if (this.released) return
    this.released = true
    this.onRelease(this.batch)
  }

  private visible(slot: Slot | undefined): VersionedValue | undefined {
    let version = slot?.newest
    while (version !== undefined && version.batch > this.batch) version = version.older
    return version === undefined || version.deleted ? undefined : version
  }

  private check(): void {
    if (this.released) throw new StateError('STATE_SNAPSHOT_RELEASED', 'the snapshot was released')
  }
}

function firstKey(map: ReadonlyMap<number, number>): number | undefined {
  for (const key of map.keys()) return key
  return undefined
}

function lastKey(map: ReadonlyMap<number, number>): number | undefined {
  let last: number | undefined
  for (const key of map.keys()) last = key
  return last
}
