import type { StateDB } from '@heddle/api'
import { Retrier } from '@heddle/api/internal/concurrency/retrier'
import type { StateReader } from '@heddle/api/state-db'
import { StateError } from '@heddle/api/state-db'
import { manualClock, seededRandom, silentLogger } from '@heddle/api/utilities'
import { describe, expect, it } from 'vitest'
import { MemoryStateDB } from '../memory/memory-state-db.ts'
import { remoteProvider } from './remote-provider.ts'

/** A store whose reads are recorded, and answered when `gate` resolves with what they saw when they were sent. */
class SlowStore extends MemoryStateDB {
  readonly reads: string[][] = []
  gate: Promise<void> = Promise.resolve()

  override getMany(namespace: string, keys: readonly string[], maxBytes?: number): never {
    this.reads.push([...keys])
    const values = super.getMany(namespace, maxBytes === undefined ? keys : keys.slice(0, 1))
    return this.gate.then(() => values) as never
  }
}

function peer(cacheBytes = 1 << 20) {
  const clock = manualClock()
  const retrier = new Retrier({ clock, random: seededRandom('test'), logger: silentLogger })
  const server = { isDown: false, stores: new Map<string, SlowStore>() }
  const open = async (channel: string) => {
    if (server.isDown) throw new StateError('STATE_DB_UNAVAILABLE', 'the server is down')
    return server.stores.set(channel, new SlowStore()).get(channel)!
  }
  const provider = remoteProvider({ open, close: async () => {} }, cacheBytes, retrier)
  const channel = async (name: string) => {
    const db = await provider.open(name)
    await db.open()
    return { db, store: server.stores.get(name)! }
  }
  return { channel, server, clock, retrier }
}

function put(db: StateDB, blockNumber: number, key: string, value: string | undefined) {
  const version = { blockNumber, txNumber: 0 }
  return db.commit(
    [{ namespace: 'cc', key, value: value === undefined ? value : Buffer.from(value), metadata: undefined, version }],
    version,
  )
}

const text = async (db: StateReader, key: string) => {
  const found = await db.get('cc', key)
  return found && Buffer.from(found.value).toString()
}

describe('the state of a remote store', () => {
  it('reads a value or an absence once, and follows commits without reading', async () => {
    const { db, store } = await peer().channel('a')
    await put(store, 1, 'old', 'v')
    for (let i = 0; i < 2; i++) expect([await text(db, 'old'), await text(db, 'new')]).toEqual(['v', undefined])
    await put(db, 2, 'old', undefined)
    await put(db, 3, 'new', 'w')
    expect([await text(db, 'old'), await text(db, 'new')]).toEqual([undefined, 'w'])
    expect((await db.getMany('cc', ['old', 'other', 'new'])).map((each) => each?.version.blockNumber)).toEqual([
      undefined,
      undefined,
      3,
    ])
    expect(store.reads).toEqual([['old'], ['new'], ['other']])
    expect(db.savePoint()).toEqual({ blockNumber: 3, txNumber: 0 })
  })

  it('ends an answer where the store has ended it, and takes no unanswered key for absent', async () => {
    const { db, store } = await peer().channel('a')
    for (const [i, key] of ['a', 'b', 'c'].entries()) await put(store, i + 1, key, key)
    await text(db, 'b')
    expect((await db.getMany('cc', ['a', 'b', 'c', 'b'], 1)).map((each) => each?.version.blockNumber)).toEqual([1, 2])
    expect(await text(db, 'c')).toBe('c')
  })

  it('combines concurrent reads into one request', async () => {
    const { db, store } = await peer().channel('a')
    await put(store, 1, 'b', 'v')
    expect(await Promise.all(['a', 'b', 'a', 'c'].map((key) => text(db, key)))).toEqual([undefined, 'v', undefined, undefined])
    expect(store.reads).toEqual([['a', 'b', 'c']])
  })

  it('commits without waiting for a slow response, and does not cache that over the commit', async () => {
    const { db, store } = await peer().channel('a')
    const { promise, resolve } = Promise.withResolvers<void>()
    store.gate = promise
    const reading = text(db, 'k')
    await expect.poll(() => store.reads.length).toBe(1)
    await put(db, 1, 'k', 'new')
    resolve()
    await reading
    expect(await text(db, 'k')).toBe('new')
  })

  it("serves a snapshot from the cache, except for values that are newer than the snapshot's", async () => {
    const { db, store } = await peer().channel('a')
    await put(store, 1, 'loaded later', 'old')
    for (const [i, key] of ['same', 'changed'].entries()) await put(db, i + 2, key, 'old')
    const snapshot = await db.snapshot()
    await put(db, 4, 'changed', 'new')
    await put(store, 5, 'loaded later', 'new')
    expect(await text(db, 'loaded later')).toBe('new')
    // Only the cache can answer at once with the same object.
    expect(snapshot.get('cc', 'same')).toBe(db.get('cc', 'same'))
    expect([await text(snapshot, 'changed'), await text(snapshot, 'loaded later')]).toEqual(['old', 'old'])
    expect((await snapshot.getMany('cc', ['same', 'changed'])).map((each) => each?.version.blockNumber)).toEqual([2, 3])
  })

  it('reads from the snapshot again if a commit began during a load', async () => {
    const { db } = await peer().channel('a')
    const reading = text(await db.snapshot(), 'k')
    await put(db, 1, 'k', 'new')
    expect(await reading).toBeUndefined()
  })

  it('does not cache a failed read', async () => {
    const { db, store } = await peer().channel('a')
    await put(store, 1, 'k', 'v')
    store.gate = Promise.reject(new Error('lost'))
    store.gate.catch(() => {})
    await expect(text(db, 'k')).rejects.toThrow('lost')
    store.gate = Promise.resolve()
    expect(await text(db, 'k')).toBe('v')
  })

  it('fails a read that waited for an interrupted commit with a retryable error', async () => {
    const { db, store } = await peer().channel('a')
    store.commit = () => {
      throw new StateError('STATE_DB_OUTCOME_UNKNOWN', 'connection refused')
    }
    const [commit, read] = await Promise.allSettled([put(db, 1, 'k', 'v'), text(db, 'k')])
    expect(commit).toMatchObject({ reason: { duty: 'ask-status' } })
    expect(read).toMatchObject({ reason: { code: 'STATE_DB_UNAVAILABLE', duty: 'retry', message: 'connection refused' } })
  })

  it('shares one bounded cache among the channels, without mixing their keys', async () => {
    const { channel } = peer(100_000)
    const [a, b] = [await channel('a'), await channel('b')]
    await put(a.db, 1, 'k', 'of a')
    expect(await text(b.db, 'k')).toBeUndefined()
    for (let block = 1; block <= 200; block++) await put(b.db, block, `k${block}`, 'x'.repeat(1000))
    expect(await text(a.db, 'k')).toBe('of a')
    expect(a.store.reads).toEqual([['k']])
  })

  it('waits at startup, not ready, until the server is up', async () => {
    const { channel, server, clock, retrier } = peer()
    server.isDown = true
    const opening = channel('a')
    await expect.poll(() => retrier.notReadyReason).toMatch(/opening the state of channel a: the server is down/)
    server.isDown = false
    await clock.advance(1000)
    await opening
    expect(retrier.notReadyReason).toBeUndefined()
  })
})
