import type { StateDB } from '@heddle/api'
import type { Height, StateDBWithoutSnapshots, StateIterator, StateSnapshot, StateWrite } from '@heddle/api/state-db'
import { wrapPort } from '@heddle/api/utilities'
import type { StateEntry } from '../remote/remote-state-db.ts'
import { type Generation, StateView, type StoreReader } from './state-view.ts'
import { MAX_UNDO_BYTES, UndoLog } from './undo-log.ts'

/** Reads the current state of a store, until it is moved to a snapshot in the store's server. */
export interface RetainableReader extends StoreReader {
  /**
   * Called before a commit. If it resolves with true, no read of this reader sees that commit or a later one, including the reads
   * in flight. It resolves with false if the server has no snapshot to spare.
   */
  retain(): Promise<boolean>
  /** Called after `retain`, when the last read has ended. */
  release(): void
}

interface HeldGeneration extends Generation {
  readonly retainable: RetainableReader | undefined
  seen: number
  isExpired: boolean
  /** The number of open snapshots and iterators. */
  holders: number
  /** The save point. It is unknown at the start, and after a commit has failed. */
  saved?: { readonly height: Height | undefined }
}

/**
 * Gives snapshots to a store that has none, so that a commit never waits for a reader. All commits must go through the result.
 *
 * Readers use the store's current state until a commit begins. If any are still open then, the commit first preserves their state:
 * in a snapshot of the server if `createReader` provides one, and otherwise by keeping the values that it overwrites in memory.
 * A read whose values could not be kept fails with STATE_SNAPSHOT_EXPIRED.
 */
export function withSnapshots(store: StateDBWithoutSnapshots, createReader?: () => RetainableReader): StateDB {
  const generations = new Generations(store, createReader)
  return wrapPort(store as StateDB, {
    capabilities: { ...store.capabilities, snapshot: true },
    snapshot: () => generations.snapshot(),
    commit: (writes, savePoint) => generations.commit(writes, savePoint),
    range: (...args) => ownIterator(generations.view(), (view) => view.range(...args)),
    ...(store.query && { query: (...args) => ownIterator(generations.view(), (view) => view.query!(...args)) }),
    async *entries(): AsyncIterable<StateEntry> {
      const view = generations.view()
      try {
        yield* view.entries()
      } finally {
        view.release()
      }
    },
  })
}

class Generations {
  private readonly store: StateDBWithoutSnapshots
  private readonly createReader: (() => RetainableReader) | undefined
  private readonly log = new UndoLog()
  /** The earlier generations that have readers and depend on the log, oldest first. */
  private readonly logged = new Set<HeldGeneration>()
  private current: HeldGeneration
  private epoch = 0

  constructor(store: StateDBWithoutSnapshots, createReader: (() => RetainableReader) | undefined) {
    this.store = store
    this.createReader = createReader
    this.current = this.generation(0, Promise.resolve())
  }

  /** Returns a view of the state after the commits that have begun. */
  view(): StateView {
    const generation = this.current
    generation.holders++
    return new StateView(
      generation,
      () => this.epoch,
      () => this.drop(generation),
    )
  }

  async snapshot(): Promise<StateSnapshot> {
    for (;;) {
      const generation = this.current
      const view = this.view()
      try {
        await generation.ready
        if (generation.saved === undefined) {
          const height = await this.store.savePoint()
          // If another commit has begun, the save point may be that commit's.
          if (generation === this.current) generation.saved = { height }
        }
      } finally {
        if (generation.saved === undefined) view.release()
      }
      if (generation.saved !== undefined) return Object.assign(view, generation.saved)
    }
  }

  async commit(writes: readonly StateWrite[], savePoint: Height): Promise<void> {
    const previous = this.current
    const ended = Promise.withResolvers<void>()
    const next = this.generation(previous.seen + 1, ended.promise)
    this.current = next
    try {
      if (previous.holders > 0) await this.retain(previous)
      if (this.logged.size > 0) await this.keepOverwritten(writes, next.seen)
      this.epoch++
      await this.store.commit(writes, savePoint)
      next.saved = { height: savePoint }
    } finally {
      this.epoch++
      ended.resolve()
    }
  }

  private generation(seen: number, ready: Promise<void>): HeldGeneration {
    const retainable = this.createReader?.()
    return { reader: retainable ?? this.store, retainable, log: this.log, seen, ready, isExpired: false, holders: 0 }
  }

  private async retain(generation: HeldGeneration): Promise<void> {
    generation.holders++
    // The reader of a retained state sees no later commit, so there is nothing to undo.
    if (await generation.retainable?.retain().catch(() => false)) generation.seen = Number.POSITIVE_INFINITY
    else this.logged.add(generation)
    this.drop(generation)
  }

  /** Fills the undo log. Whatever goes wrong here fails the readers, and not the commit. */
  private async keepOverwritten(writes: readonly StateWrite[], commit: number): Promise<void> {
    const newest = [...this.logged].at(-1)!.seen
    const isRecorded = await this.log.record(this.store, writes, commit, newest).catch(() => false)
    this.trim()
    for (const oldest of this.logged) {
      if (isRecorded && this.log.bytes <= MAX_UNDO_BYTES) break
      oldest.isExpired = true
      this.logged.delete(oldest)
      this.trim()
    }
  }

  private drop(generation: HeldGeneration): void {
    if (--generation.holders > 0 || generation === this.current) return
    generation.retainable?.release()
    if (this.logged.delete(generation)) this.trim()
  }

  private trim(): void {
    this.log.trim(this.logged.values().next().value?.seen ?? Number.POSITIVE_INFINITY)
  }
}

/** Opens an iterator that releases its view when it is exhausted or closed. */
function ownIterator<T extends StateIterator>(view: StateView, open: (view: StateView) => T): T {
  let iterator: T
  try {
    iterator = open(view)
  } catch (error) {
    view.release()
    throw error
  }
  let isDone = false
  const finish = (): void => {
    isDone = true
    view.release()
  }
  return wrapPort<StateIterator>(iterator, {
    async next(count) {
      const page = isDone ? [] : await iterator.next(count)
      if (page.length === 0 && count > 0) finish()
      return page
    },
    close() {
      finish()
      return iterator.close()
    },
  }) as T
}
