import type { StateDB } from '@heddle/api'
import { andThen, releaseQuietly } from '@heddle/api/internal/concurrency/awaitable'
import { compareUtf8 } from '@heddle/api/ledger'
import type { KeyedValue, StateIterator, StateQueryIterator, StateReader, VersionedValue } from '@heddle/api/state-db'
import { StateError } from '@heddle/api/state-db'
import type { Awaitable } from '@heddle/api/utilities'
import { wrapPort } from '@heddle/api/utilities'
import type { StateEntry } from '../remote/remote-state-db.ts'
import { statePath, statePathEnd } from '../remote/state-path.ts'
import type { UndoLog } from './undo-log.ts'

const ENTRIES_PER_PAGE = 256

/** Reads a store at one moment: single keys, ranges, and the entries of all namespaces. */
export type StoreReader = StateReader & Pick<StateDB, 'entries'>

/** The state between two commits, which all readers that started then share. */
export interface Generation {
  readonly reader: StoreReader
  /** The changes to undo in what `reader` returns. */
  readonly log: UndoLog
  /** The number of commits that the readers see. It is infinite once `reader` hides the later ones itself. */
  readonly seen: number
  /** Resolves when the commit that produces this state has ended. */
  readonly ready: Promise<unknown>
  /** Set when `log` no longer has all later changes. */
  readonly isExpired: boolean
}

/**
 * Reads the state of one generation, whatever is committed meanwhile. Each method reads the store first and consults the undo log
 * afterwards. A commit fills the log before it writes, so the log then has every change that the read may have seen.
 */
export class StateView implements StoreReader {
  declare readonly query?: NonNullable<StateReader['query']>
  private readonly generation: Generation
  private readonly epoch: () => number
  private onRelease: (() => void) | undefined

  /** @param epoch returns a number that changes when a commit begins or ends */
  constructor(generation: Generation, epoch: () => number, onRelease: () => void) {
    this.generation = generation
    this.epoch = epoch
    this.onRelease = onRelease
    // V8 would allocate an arrow function here in the old generation, and the view would follow it there.
    if (generation.reader.query !== undefined) this.query = this.openQuery.bind(this)
  }

  get(namespace: string, key: string): Awaitable<VersionedValue | undefined> {
    this.check()
    return andThen(this.generation.reader.get(namespace, key), (found) => this.undo(namespace, key, found))
  }

  getMany(namespace: string, keys: readonly string[], maxBytes?: number): Awaitable<readonly (VersionedValue | undefined)[]> {
    this.check()
    return andThen(this.generation.reader.getMany(namespace, keys, maxBytes), (values) =>
      values.map((found, i) => this.undo(namespace, keys[i]!, found)),
    )
  }

  range(namespace: string, start: string, end: string): StateIterator {
    let open: { readonly iterator: StateIterator; readonly epoch: number } | undefined
    let from = start
    let isClosed = false
    const read = async (count: number): Promise<readonly KeyedValue[]> => {
      // An iterator that counts positions would skip a key after a commit, so a new one continues at the next key.
      if (open?.epoch !== this.epoch()) close()
      if (isClosed) return []
      open ??= { iterator: this.generation.reader.range(namespace, from, end), epoch: this.epoch() }
      const page = await open.iterator.next(count)
      if (page.length > 0) from = `${page.at(-1)!.key}\0`
      return page
    }
    const close = (): void => {
      const closing = open
      open = undefined
      releaseQuietly(() => closing?.iterator.close())
    }
    const endPath = end === '' ? statePathEnd(namespace) : statePath(namespace, end)
    const next = this.undoPages(read, ({ key }) => statePath(namespace, key), statePath(namespace, start), endPath)
    return {
      next: async (count) => (isClosed ? [] : next(count)),
      close() {
        isClosed = true
        close()
      },
    }
  }

  async *entries(): AsyncIterable<StateEntry> {
    await this.generation.ready
    const entries = this.generation.reader.entries()[Symbol.asyncIterator]()
    const read = () => entries.next().then(({ done, value }) => (done === true ? [] : [value]))
    const next = this.undoPages<StateEntry>(read, ({ namespace, key }) => statePath(namespace, key), '', undefined)
    try {
      for (let page = await next(ENTRIES_PER_PAGE); page.length > 0; page = await next(ENTRIES_PER_PAGE)) yield* page
    } finally {
      await entries.return?.()
    }
  }

  release(): void {
    const { onRelease } = this
    this.onRelease = undefined
    onRelease?.()
  }

  private openQuery(...[namespace, ...rest]: Parameters<NonNullable<StateReader['query']>>): StateQueryIterator {
    const { generation } = this
    const iterator = generation.reader.query!(namespace, ...rest)
    iterator.useEarlier?.(generation.log.earlierValues(namespace, () => generation.seen))
    const next = async (count: number): Promise<readonly KeyedValue[]> => {
      await generation.ready
      this.check()
      const page = await iterator.next(count)
      this.check()
      if (iterator.useEarlier !== undefined || !generation.log.hasChanged(namespace, generation.seen)) return page
      throw new StateError('STATE_SNAPSHOT_EXPIRED', `a block changed namespace ${namespace} during a rich query; try again`)
    }
    return wrapPort(iterator, { next })
  }

  private undo(namespace: string, key: string, found: VersionedValue | undefined): VersionedValue | undefined {
    this.check()
    const { log, seen } = this.generation
    const change = log.bytes === 0 ? undefined : log.change(statePath(namespace, key), seen)
    return change === undefined ? found : change.before
  }

  /** Merges pages that the store returns in path order with the undo log, from the path `start` up to `end`. */
  private undoPages<T>(
    read: (count: number) => Promise<readonly T[]>,
    pathOf: (entry: T) => string,
    start: string,
    end: string | undefined,
  ): (count: number) => Promise<(T | StateEntry)[]> {
    let stored: readonly T[] = []
    let at = 0
    let isExhausted = false
    let from = start
    const merge = (count: number): (T | StateEntry)[] => {
      const { log, seen } = this.generation
      const page: (T | StateEntry)[] = []
      const paths = log.pathsIn(from, end)
      let logged = paths.next().value
      while (page.length < count && (at < stored.length || (isExhausted && logged !== undefined))) {
        const storedPath = at < stored.length ? pathOf(stored[at]!) : undefined
        const path =
          storedPath === undefined || (logged !== undefined && compareUtf8(logged, storedPath) < 0) ? logged! : storedPath
        const current = path === storedPath ? stored[at++] : undefined
        const change = path === logged ? log.change(path, seen) : undefined
        if (path === logged) logged = paths.next().value
        const entry = change === undefined ? current : change.before
        if (entry !== undefined) page.push(entry)
        from = `${path}\0`
      }
      return page
    }
    return async (count) => {
      await this.generation.ready
      for (;;) {
        this.check()
        const page = merge(count)
        if (page.length > 0 || isExhausted || count <= 0) return page
        stored = await read(count)
        at = 0
        isExhausted = stored.length === 0
      }
    }
  }

  private check(): void {
    if (this.onRelease === undefined) throw new StateError('STATE_SNAPSHOT_RELEASED', 'the snapshot was released')
    if (!this.generation.isExpired) return
    throw new StateError(
      'STATE_SNAPSHOT_EXPIRED',
      'blocks have overwritten values that the peer could not keep for this read; try again',
    )
  }
}
