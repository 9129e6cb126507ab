import assert from 'node:assert/strict'
import type { Height, StateDB, StateReader, StateWrite, VersionedValue } from '@heddle/api/state-db'
import { assertTransient, duringOutage, retrying } from '../backend.ts'
import { graceOf } from '../faults/grace.ts'
import { assertCorrectOrFailing, type Reads } from '../faults/io-errors.ts'
import { cutAtEachPoint } from '../faults/points.ts'
import { byUtf8, fingerprint, RandomData } from '../random-data.ts'
import { needs, type Rules } from '../test-api.ts'
import { turn } from '../wait.ts'
import { drain, MAX_ENTRIES, type StateDbSubject, type View, viewOf } from './subject.ts'

const NAMESPACES = ['cc', 'CC', 'cc\u0000private', 'c', '_lifecycle']
/** A default TextDecoder drops the byte order mark of the second key. */
const LOOKALIKES = ['bom', '\uFEFFbom']

/** The expected state after a block: for each namespace, the summary of each key's value. */
type State = ReadonlyMap<string, ReadonlyMap<string, string>>

export const summary = (entry: VersionedValue | undefined): string | undefined =>
  entry &&
  `${fingerprint(entry.value)}, metadata ${entry.metadata && fingerprint(entry.metadata)}, ` +
    `version ${JSON.stringify([entry.version.blockNumber, entry.version.txNumber])}`

/** Escapes non-ASCII characters, because keys that differ in them may look alike. */
const quote = (text: string): string =>
  JSON.stringify(text).replace(/[^ -~]/gu, (each) => `\\u{${each.codePointAt(0)!.toString(16)}}`)

const label = (key: string): string =>
  key.length <= 40 ? quote(key) : `${quote(key.slice(0, 20))}... (${fingerprint(Buffer.from(key))})`

/** Generates random blocks, remembers the state after each, and compares a store with it. */
class Model {
  readonly random = new RandomData('state')
  /** Indexed by block number. Block 0 is the empty state. */
  private readonly states: State[] = [new Map()]
  private readonly keys: readonly string[]

  constructor() {
    // Long keys with a common prefix collide in a backend that truncates its index.
    const prefix = this.random.text(4000)
    const long = [`${prefix}a`, `${prefix}b`, this.random.text(300), this.random.text(10_000)]
    this.keys = [...Array.from({ length: 120 }, () => this.random.key()), ...long]
  }

  /** Returns the arguments of the next commit. By default it has random writes and deletions. */
  next(writes: readonly Omit<StateWrite, 'version'>[] = this.randomWrites()): [StateWrite[], Height] {
    const blockNumber = this.states.length
    const state = new Map(NAMESPACES.map((name) => [name, new Map(this.states.at(-1)!.get(name))]))
    const batch = writes.map((write, txNumber) => ({ ...write, version: { blockNumber, txNumber } }))
    for (const { namespace, key, value, ...rest } of batch) {
      if (value === undefined) state.get(namespace)!.delete(key)
      else state.get(namespace)!.set(key, summary({ value, ...rest })!)
    }
    this.states.push(state)
    return [batch, { blockNumber, txNumber: batch.length }]
  }

  private randomWrites(): Omit<StateWrite, 'version'>[] {
    const { random } = this
    return Array.from({ length: 20 + random.below(80) }, () => {
      const value = random.below(4) === 0 ? undefined : random.value()
      const metadata = value !== undefined && random.below(3) === 0 ? random.bytes(random.below(400)) : undefined
      return { namespace: random.pick(NAMESPACES), key: random.pick(this.keys), value, metadata }
    })
  }

  private expected(block: number, namespace: string, start = '', end = ''): string[] {
    assert.ok(block in this.states, `the store reports block ${block}, which was never committed`)
    return [...(this.states[block]!.get(namespace) ?? [])]
      .filter(([key]) => byUtf8(key, start) >= 0 && (end === '' || byUtf8(key, end) < 0))
      .sort(([a], [b]) => byUtf8(a, b))
      .map(([key, value]) => `${label(key)}: ${value}`)
  }

  async compareGet(reader: StateReader, block: number, namespace: string, key: string): Promise<void> {
    const expected = this.states[block]!.get(namespace)?.get(key)
    assertSame([summary(await reader.get(namespace, key))], [expected], `get(${label(namespace)}, ${label(key)})`)
  }

  async compareMany(reader: StateReader, block: number, namespace: string, keys = this.keys): Promise<void> {
    const expected = keys.map((key) => this.states[block]!.get(namespace)?.get(key))
    assertSame(
      (await reader.getMany(namespace, keys)).map(summary),
      expected,
      `getMany(${label(namespace)}, ${keys.length} keys)`,
    )
  }

  async compareRange(
    reader: StateReader,
    block: number,
    namespace: string,
    start = '',
    end = '',
    page = this.random.pick([3, 100, 5000]),
  ): Promise<void> {
    const found = await drain(reader.range(namespace, start, end), page)
    assertSame(
      found.map((entry) => `${label(entry.key)}: ${summary(entry)}`),
      this.expected(block, namespace, start, end),
      `range(${[namespace, start, end].map(label).join(', ')})`,
    )
  }

  /** Compares every kind of read with the state after a block. */
  async compare(reader: StateReader, block: number): Promise<void> {
    const key = (): string => this.random.pick(this.keys)
    for (const namespace of NAMESPACES) {
      await this.compareRange(reader, block, namespace)
      await this.compareRange(reader, block, namespace, key(), key())
      await this.compareRange(reader, block, namespace, key())
      await this.compareMany(reader, block, namespace)
      for (let i = 0; i < 8; i++) await this.compareGet(reader, block, namespace, key())
    }
  }

  /** Compares a whole store with the state at its save point, and returns the block of the save point. */
  async compareStore(db: StateDB): Promise<number> {
    const block = (await db.savePoint())?.blockNumber ?? 0
    const found: string[] = []
    for await (const entry of db.entries())
      assert.ok(
        found.push(`${label(entry.namespace)} ${label(entry.key)}: ${summary(entry)}`) <= MAX_ENTRIES,
        'entries does not end',
      )
    const expected = NAMESPACES.toSorted(byUtf8).flatMap((name) =>
      this.expected(block, name).map((each) => `${label(name)} ${each}`),
    )
    assertSame(found, expected, `entries() at the save point ${block}`)
    await this.compare(db, block)
    return block
  }
}

/** Reports only the first difference, because the lists are long. */
export function assertSame(found: readonly unknown[], expected: readonly unknown[], call: string): void {
  for (let i = 0; i < Math.max(found.length, expected.length); i++) {
    if (found[i] !== expected[i])
      assert.fail(`${call} differs from the model at index ${i}\n  found:    ${found[i]}\n  expected: ${expected[i]}`)
  }
}

async function filled(db: StateDB, blocks: number): Promise<Model> {
  const model = new Model()
  for (let i = 0; i < blocks; i++) await db.commit(...model.next())
  return model
}

/**
 * Returns each way to read an entry that a store holds.
 *
 * @param given the snapshot to read. Default: a new one for each read.
 */
export function stateReads(db: StateDB, { namespace, key, value, ...rest }: StateWrite, given?: View): Reads {
  const expected = summary({ value: value!, ...rest })
  const ways: Record<string, (reader: StateReader) => Promise<VersionedValue | undefined>> = {
    get: async (reader) => reader.get(namespace, key),
    getMany: async (reader) => (await reader.getMany(namespace, [key]))[0],
    range: async (reader) => (await drain(reader.range(namespace, key, ''))).find((each) => each.key === key),
  }
  const reads: Record<string, () => Promise<void>> = {}
  for (const [name, read] of Object.entries(ways)) {
    reads[name] = async () => assert.equal(summary(await read(db)), expected)
    if (!db.capabilities.snapshot) continue
    reads[`${name} of a snapshot`] = async () => {
      const snapshot = given ?? (await db.snapshot())
      assert.equal(summary(await read(snapshot).finally(() => given ?? snapshot.release())), expected)
    }
  }
  reads.entries = async () => {
    for await (const entry of db.entries())
      if (entry.namespace === namespace && entry.key === key) return assert.equal(summary(entry), expected)
    assert.fail('it ended before a stored key')
  }
  return reads
}

/** The rules that compare a store with a model on random data. */
export const modelRules: Rules<StateDbSubject> = {
  'every read matches a model under random commits of incompressible data': async ({ db }) => {
    const model = new Model()
    for (let block = 1; block <= 24; block++) {
      await db.commit(...model.next())
      if (block % 4 === 0) assert.equal(await model.compareStore(db), block, 'the save point must be that of the last commit')
    }
  },

  'a write of an unchanged value still changes its version': async ({ db }) => {
    const model = new Model()
    const [value, metadata] = [model.random.bytes(20), model.random.bytes(20)]
    const writes = [
      { namespace: 'cc', key: 'plain', value, metadata: undefined },
      { namespace: 'cc', key: 'with metadata', value, metadata },
    ]
    await db.commit(...model.next(writes))
    await db.commit(...model.next(writes))
    await model.compareGet(db, 2, 'cc', 'plain')
    await model.compareStore(db)
  },

  'returns a key that starts with a byte order mark unchanged': async ({ db }) => {
    const model = new Model()
    await db.commit(
      ...model.next(LOOKALIKES.map((key) => ({ namespace: 'cc', key, value: Buffer.from(key), metadata: undefined }))),
    )
    await model.compareStore(db)
  },

  'a snapshot reads the latest commit in the same order as the store': needs('snapshot', async ({ db }) => {
    const model = await filled(db, 8)
    const snapshot = await db.snapshot()
    assert.equal(snapshot.height?.blockNumber, 8)
    await model.compare(snapshot, 8)
    await snapshot.release()
  }),

  'every read of a snapshot matches the model at its height, however late it is first read': needs('snapshot', async ({ db }) => {
    const model = await filled(db, 4)
    const snapshots = []
    const versions = async (entries: ReturnType<StateDB['entries']>): Promise<string[]> => {
      const found = []
      for await (const { namespace, key, version } of entries) found.push(JSON.stringify([namespace, key, version]))
      return found
    }
    for (let block = 4; block < 7; block++) {
      snapshots.push({ block, snapshot: await db.snapshot(), entries: await versions(db.entries()) })
      await db.commit(...model.next())
    }
    for (const { block, snapshot, entries } of snapshots) {
      await model.compare(snapshot, block)
      if (snapshot.allEntries !== undefined) assert.deepEqual(await versions(snapshot.allEntries()), entries)
      await snapshot.release()
    }
  }),

  'released snapshots and closed iterators free their resources': async ({ db }) => {
    const model = await filled(db, 2)
    // A leak exhausts a connection pool long before this count.
    for (let i = 0; i < 150; i++) {
      const snapshot = await viewOf(db)
      const iterator = (i % 2 === 0 ? snapshot : db).range('cc', '', '')
      await iterator.next(1)
      await iterator.close()
      await snapshot.release()
    }
    await db.commit(...model.next())
  },

  'commits 15,000 writes and a value of 5 MB in one batch': async ({ db }) => {
    // Five columns per write exceed the 65,535 parameters of an SQL statement.
    const model = new Model()
    const keys = Array.from({ length: 15_000 }, (_, i) => `k${i}`)
    const value = (i: number): Uint8Array => (i === 7 ? model.random.bytes(5_000_000) : Uint8Array.of(i, i >> 8))
    await db.commit(...model.next(keys.map((key, i) => ({ namespace: 'cc', key, value: value(i), metadata: undefined }))))
    await model.compareMany(db, 1, 'cc', keys.slice(0, 2500))
    await model.compareRange(db, 1, 'cc')
  },

  'the state matches the model after a restart': needs('durable', async ({ db, reopen }) => {
    const model = await filled(db, 8)
    assert.ok(reopen, 'a durable store must provide reopen')
    assert.equal(await model.compareStore(await reopen()), 8)
  }),

  'after a crash during commits, the state is exactly that of the save point': needs(['durable', 'crash'], async (subject) => {
    const model = await filled(subject.db, 6)
    let hasCrashed = false
    const commitUntilCrash = async (): Promise<void> => {
      while (!hasCrashed) await turn().then(() => subject.db.commit(...model.next()))
    }
    const crash = async (): Promise<void> => subject.crash!()
    await Promise.all([commitUntilCrash().catch(assertTransient), crash().finally(() => (hasCrashed = true))])
    await model.compareStore(await retrying(() => subject.reopen!()))
  }),

  'during an outage a read fails with a temporary error, and never reports a key as absent': needs(
    'disconnect',
    async (subject) => {
      const { db } = subject
      const model = await filled(db, 5)
      const grace = await graceOf(subject.proxy, () => db.commit(...model.next()))
      const entry = (await drain(db.range('cc', '', '')))[0]!
      const present = entry.key
      // A snapshot from before the outage reaches the backend only when it is read.
      const snapshot = await viewOf(db)
      const reads = stateReads(db, { namespace: 'cc', ...entry }, snapshot)
      await duringOutage(
        subject,
        grace,
        () => model.compareGet(db, 6, 'cc', present),
        () => model.compareMany(db, 6, 'cc'),
        () => model.compareRange(db, 6, 'cc'),
        async () => assert.equal((await db.savePoint())?.blockNumber, 6, 'the save point is wrong'),
        ...Object.entries(reads).map(
          ([name, read]) =>
            () =>
              assertCorrectOrFailing({ [name]: read }),
        ),
      )
      await snapshot.release()
      await retrying(() => db.savePoint())
      await model.compareStore(db)
    },
  ),

  'a read whose connection is cut at any point is correct or fails with a temporary error': needs(
    'proxy',
    async ({ db, proxy }) => {
      const model = new Model()
      const keys = [...'abcde']
      const writes = keys.map((key) => ({ namespace: 'cc', key, value: model.random.bytes(100), metadata: undefined }))
      const grace = await graceOf(proxy, () => db.commit(...model.next(writes)))
      const call = async (): Promise<void> => {
        await model.compareGet(db, 1, 'cc', 'a')
        await model.compareMany(db, 1, 'cc', keys)
        await model.compareRange(db, 1, 'cc', '', '', 3)
        assert.equal((await db.savePoint())?.blockNumber, 1, 'the save point is wrong')
      }
      await cutAtEachPoint(proxy!, grace, { call, check: () => retrying(call) })
    },
  ),

  'a commit during an outage is applied completely or not at all, and can be repeated': needs('disconnect', async (subject) => {
    const { db } = subject
    const model = await filled(db, 1)
    const grace = await graceOf(subject.proxy, () => db.commit(...model.next()))
    const batch = model.next()
    const [outcome] = await duringOutage(subject, grace, () => db.commit(...batch))
    await retrying(() => db.savePoint())
    if ((await model.compareStore(db)) === 3) return
    assert.equal(outcome!.status, 'rejected', 'the commit resolved, but was not applied')
    await db.commit(...batch)
    assert.equal(await model.compareStore(db), 3)
  }),
}
