import type { StateDB } from '@heddle/api'
import { andThen } from '@heddle/api/internal/concurrency/awaitable'
import { isTransient } from '@heddle/api/internal/model/errors'
import type { WatchedStateDB } from '@heddle/api/internal/ports/state-support'
import type { Height, StateIterator, StateSnapshot, StateWrite, VersionedValue } from '@heddle/api/state-db'
import { StateError } from '@heddle/api/state-db'
import type { Awaitable, Environment, Timer } from '@heddle/api/utilities'
import type { CachedValue, ValueCache } from '../level/value-cache.ts'

/** An idle peer asks the server for its save point this often, so that it reports an outage before a request meets it. */
const PROBE_INTERVAL_MS = 5_000
/** The maximum number of single reads that are combined into one request. */
const MAX_BATCH_KEYS = 256

type Values = readonly (VersionedValue | undefined)[]

/** Single reads in one namespace that go to the server together. */
interface ReadBatch {
  /** The position of each key in `values`. */
  readonly keys: Map<string, number>
  readonly values: Promise<Values>
  isSent: boolean
}

/**
 * Serves the point reads and the save point of a remote store from memory. The peer is the store's only writer, so
 * commits keep the cache current and nothing expires. Absent keys are cached too. Ranges and queries go to the store.
 */
export class CachedStateDB implements WatchedStateDB {
  private readonly failing = Promise.withResolvers<unknown>()
  readonly unusable = this.failing.promise
  readonly capabilities: StateDB['capabilities']
  declare readonly query?: NonNullable<StateDB['query']>
  declare readonly setIndexes?: NonNullable<StateDB['setIndexes']>
  declare readonly erase?: NonNullable<StateDB['erase']>
  private readonly store: StateDB
  private readonly cache: ValueCache
  private readonly scope: string
  private readonly environment: Pick<Environment, 'clock' | 'logger'>
  /** The number of commits that have begun. A cached value has not changed since the commit with the number in its `since`. */
  private commits = 0
  /** Resolves when the commit in flight has ended. Loads wait for it, so that nothing is cached from half a block. */
  private committing: Promise<void> | undefined
  /** The newest batch of each namespace that is being read. */
  private readonly batches = new Map<string, ReadBatch>()
  private saved: Height | undefined
  private probe: Timer | undefined
  /** The error of all reads after a failed commit, because the cache and the store may then differ. */
  private failure: { readonly error: unknown } | undefined

  /** @param scope separates this store's entries from those of others in the same cache */
  constructor(store: StateDB, cache: ValueCache, scope: number, environment: Pick<Environment, 'clock' | 'logger'>) {
    this.capabilities = store.capabilities
    this.store = store
    this.cache = cache
    this.scope = `${scope} `
    this.environment = environment
    if (store.query) this.query = store.query.bind(store)
    if (store.setIndexes) this.setIndexes = store.setIndexes.bind(store)
    if (store.erase) this.erase = store.erase.bind(store)
  }

  async open(): Promise<void> {
    if (this.probe !== undefined) return
    // A store in plain JavaScript may have nothing to open.
    await this.store.open?.()
    this.saved = await this.store.savePoint()
    this.scheduleProbe()
  }

  close(): Promise<void> {
    this.probe?.cancel()
    this.probe = undefined
    return this.store.close()
  }

  savePoint(): Awaitable<Height | undefined> {
    return this.failure === undefined ? this.saved : Promise.reject(this.failure.error)
  }

  get(namespace: string, key: string): Awaitable<VersionedValue | undefined> {
    const cached = this.cache.get(this.scope + namespace, key)
    if (cached !== undefined) return cached.value
    const { keys, values } = this.batchOf(namespace)
    const position = keys.get(key) ?? keys.size
    keys.set(key, position)
    return values.then((found) => found[position])
  }

  getMany(namespace: string, keys: readonly string[], maxBytes?: number): Awaitable<Values> {
    const cached = this.cached(namespace, keys)
    return cached.includes(undefined) ? this.load(namespace, keys, maxBytes) : cached.map((each) => each!.value)
  }

  range(namespace: string, start: string, end: string): StateIterator {
    return this.store.range(namespace, start, end)
  }

  /** Returns the store's snapshot, with those point reads served from the cache that no later commit has affected. */
  async snapshot(): Promise<StateSnapshot> {
    while (this.committing !== undefined) await this.committing
    if (this.failure !== undefined) throw this.failure.error
    const seen = this.commits
    const snapshot = await this.store.snapshot()
    // The snapshot may or may not include a commit that has begun meanwhile.
    if (seen !== this.commits) return snapshot
    let isReleased = false
    const isUnchanged = (cached: CachedValue | undefined) => !isReleased && cached !== undefined && cached.since <= seen
    const load = <T>(current: () => Awaitable<T>, earlier: () => Awaitable<T>): Awaitable<T> =>
      isReleased || seen !== this.commits ? earlier() : andThen(current(), (found) => (seen === this.commits ? found : earlier()))
    return {
      height: snapshot.height,
      get: (namespace, key) => {
        const cached = this.cache.get(this.scope + namespace, key)
        if (isUnchanged(cached)) return cached!.value
        return load(
          () => this.get(namespace, key),
          () => snapshot.get(namespace, key),
        )
      },
      getMany: (namespace, keys, maxBytes) => {
        const cached = this.cached(namespace, keys)
        if (cached.every(isUnchanged)) return cached.map((each) => each!.value)
        return load(
          () => this.getMany(namespace, keys, maxBytes),
          () => snapshot.getMany(namespace, keys, maxBytes),
        )
      },
      range: (namespace, start, end) => snapshot.range(namespace, start, end),
      ...(snapshot.query && { query: snapshot.query.bind(snapshot) }),
      ...(snapshot.allEntries && { allEntries: snapshot.allEntries.bind(snapshot) }),
      release() {
        isReleased = true
        return snapshot.release()
      },
    }
  }

  entries(): ReturnType<StateDB['entries']> {
    return this.store.entries()
  }

  async commit(writes: readonly StateWrite[], savePoint: Height): Promise<void> {
    const ended = Promise.withResolvers<void>()
    this.committing = ended.promise
    this.commits++
    try {
      await this.store.commit(writes, savePoint)
      for (const { namespace, key, value, metadata, version } of writes)
        this.cache.store(this.scope + namespace, key, value && { value, metadata, version }, this.commits)
      this.saved = savePoint
    } catch (error) {
      // Only the commit's outcome can be unknown. A read that waited for it had no effect.
      this.failure = {
        error: isTransient(error) ? new StateError('STATE_DB_UNAVAILABLE', error.message, {}, { cause: error }) : error,
      }
      throw error
    } finally {
      this.committing = undefined
      ended.resolve()
    }
  }

  private cached(namespace: string, keys: readonly string[]): ReturnType<ValueCache['get']>[] {
    const scoped = this.scope + namespace
    return keys.map((key) => this.cache.get(scoped, key))
  }

  /** Returns a batch that has not been sent. It is sent when the one before it has returned, so batches grow with the load. */
  private batchOf(namespace: string): ReadBatch {
    const previous = this.batches.get(namespace)
    if (previous?.isSent === false && previous.keys.size < MAX_BATCH_KEYS) return previous
    const send = async (): Promise<Values> => {
      await Promise.allSettled([previous?.values])
      batch.isSent = true
      try {
        return await this.load(namespace, [...batch.keys.keys()])
      } finally {
        if (this.batches.get(namespace) === batch) this.batches.delete(namespace)
      }
    }
    const batch: ReadBatch = { keys: new Map(), values: send(), isSent: false }
    this.batches.set(namespace, batch)
    return batch
  }

  private async load(namespace: string, keys: readonly string[], maxBytes?: number): Promise<Values> {
    while (this.committing !== undefined) await this.committing
    if (this.failure !== undefined) throw this.failure.error
    const { commits } = this
    const cached = this.cached(namespace, keys)
    const missing = keys.filter((_, i) => cached[i] === undefined)
    const loaded = missing.length === 0 ? [] : await this.store.getMany(namespace, missing, maxBytes)
    // A commit does not wait for loads, and may have replaced these values.
    if (commits === this.commits)
      for (const [i, value] of loaded.entries()) this.cache.store(this.scope + namespace, missing[i]!, value, commits)
    const values: Values[number][] = []
    let next = 0
    for (const each of cached) {
      if (each === undefined && next === loaded.length) break
      values.push(each === undefined ? loaded[next++] : each.value)
    }
    return values
  }

  /** During an outage the host repeats the call and reports that the peer is not ready. Any other error ends the probes. */
  private scheduleProbe(): void {
    const { clock, logger } = this.environment
    const probe = async (): Promise<void> => {
      await this.store.savePoint()
      if (this.probe !== undefined) this.scheduleProbe()
    }
    this.probe = clock.setTimer(PROBE_INTERVAL_MS, () => {
      probe().catch((error) => {
        if (this.probe === undefined || isTransient(error)) return
        logger.error({ err: error }, 'the state database is unusable')
        if (['STATE_DB_DIVERGED', 'STATE_DB_CORRUPT'].includes(error?.code)) this.failing.resolve(error)
      })
    })
  }
}
