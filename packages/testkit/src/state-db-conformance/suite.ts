import assert from 'node:assert/strict'
import type { Height, KeyedValue, StateDB, StateDBWithoutSnapshots, StateReader, StateWrite } from '@heddle/api/state-db'
import { assertCorrectOrFailing } from '../faults/io-errors.ts'
import { cutWrite, lateWrite, storeSubject } from '../faults/store-rules.ts'
import { RandomData } from '../random-data.ts'
import { needs, type Rules, registerSuite, type SuiteOptions, type TestApi } from '../test-api.ts'
import { badQueryRules } from './bad-queries.ts'
import { contentRules } from './contents.ts'
import { modelRules } from './model.ts'
import { overlappingReadRules } from './overlapping-reads.ts'
import { drain, type StateDbSubject, viewOf } from './subject.ts'
import { stateWorkload } from './workload.ts'

export type { StateDbSubject }

/** The options of {@link stateDbConformance}. */
export interface StateDbSuite extends SuiteOptions {
  readonly name: string
  /** Creates and opens an empty store. */
  create(): Promise<StateDbSubject | StateDbSubject<StateDBWithoutSnapshots>>
}

const text = new TextEncoder()
const bytes = (value: string): Uint8Array => text.encode(value)
const height = (blockNumber: number, txNumber = 0): Height => ({ blockNumber, txNumber })

function write(
  namespace: string,
  key: string,
  value: string | undefined,
  blockNumber: number,
  txNumber = 0,
  metadata?: string,
): StateWrite {
  return {
    namespace,
    key,
    value: value === undefined ? undefined : bytes(value),
    metadata: metadata === undefined ? undefined : bytes(metadata),
    version: height(blockNumber, txNumber),
  }
}

async function value(reader: StateReader, namespace: string, key: string): Promise<string | undefined> {
  const found = await reader.get(namespace, key)
  return found && new TextDecoder().decode(found.value)
}

const keysOf = (entries: readonly KeyedValue[]): string[] => entries.map(({ key }) => key)

const tests: Rules<StateDbSubject> = {
  'a new store is empty and has no save point': async ({ db }) => {
    assert.equal(await db.savePoint(), undefined)
    assert.equal(await db.get('cc', 'k'), undefined)
    assert.deepEqual(await drain(db.range('cc', '', '')), [])
  },

  'has a query method exactly if it declares richQuery': async ({ db }) => {
    const snapshot = await viewOf(db)
    assert.equal(typeof db.query === 'function', db.capabilities.richQuery)
    assert.equal(typeof snapshot.query === 'function', db.capabilities.richQuery)
    await snapshot.release()
  },

  'reads back a committed value with its version and metadata': async ({ db }) => {
    await db.commit([write('cc', 'k', 'v', 3, 7, 'policy'), write('cc', 'plain', 'w', 3, 8)], height(3, 9))
    const found = await db.get('cc', 'k')
    assert.ok(found)
    assert.deepEqual(Buffer.from(found.value), Buffer.from('v'))
    assert.deepEqual(found.metadata && Buffer.from(found.metadata), Buffer.from('policy'))
    assert.deepEqual({ ...found.version }, height(3, 7))
    assert.equal((await db.get('cc', 'plain'))?.metadata, undefined)
    assert.deepEqual({ ...(await db.savePoint())! }, height(3, 9))
  },

  'distinguishes empty values, empty metadata and absent metadata': async ({ db }) => {
    await db.commit([write('cc', 'empty', '', 1, 0, ''), write('cc', 'none', '', 1)], height(1))
    const empty = await db.get('cc', 'empty')
    assert.equal(empty?.value.length, 0)
    assert.equal(empty?.metadata?.length, 0)
    const none = await db.get('cc', 'none')
    assert.equal(none?.value.length, 0)
    assert.equal(none?.metadata, undefined)
  },

  "copies a value out of the caller's buffer": async ({ db }) => {
    const buffer = new Uint8Array(64).fill(7)
    await db.commit(
      [{ namespace: 'cc', key: 'k', value: buffer.subarray(8, 16), metadata: buffer.subarray(16, 24), version: height(1) }],
      height(1),
    )
    buffer.fill(9)
    const found = await db.get('cc', 'k')
    assert.deepEqual([...found!.value], new Array(8).fill(7))
    assert.deepEqual([...found!.metadata!], new Array(8).fill(7))
  },

  'the last write to a key in a batch wins': async ({ db }) => {
    await db.commit([write('cc', 'k', 'a', 1, 0), write('cc', 'k', 'b', 1, 1)], height(1, 1))
    assert.equal(await value(db, 'cc', 'k'), 'b')
    await db.commit([write('cc', 'k', 'c', 2, 0), write('cc', 'k', undefined, 2, 1)], height(2, 1))
    assert.equal(await value(db, 'cc', 'k'), undefined)
    await db.commit([write('cc', 'k', undefined, 3, 0), write('cc', 'k', 'd', 3, 1)], height(3, 1))
    assert.equal(await value(db, 'cc', 'k'), 'd')
  },

  'a deletion removes key and metadata': async ({ db }) => {
    await db.commit([write('cc', 'k', 'v', 1, 0, 'policy')], height(1))
    await db.commit([write('cc', 'k', undefined, 2), write('cc', 'never', undefined, 2)], height(2))
    assert.equal(await db.get('cc', 'k'), undefined)
    assert.deepEqual(await drain(db.range('cc', '', '')), [])
    await db.commit([write('cc', 'k', 'again', 3)], height(3))
    assert.equal((await db.get('cc', 'k'))?.metadata, undefined)
  },

  'keeps namespaces separate, whatever their names': async ({ db }) => {
    const names = ['a', 'a\u0000', 'a\u0000b', 'a\u0001', 'aa', 'a\u0000\u0000', '']
    await db.commit(
      names.map((namespace, i) => write(namespace, '\u0000k', `${i}`, 1, i)),
      height(1, names.length),
    )
    for (const [i, namespace] of names.entries()) {
      assert.equal(await value(db, namespace, '\u0000k'), `${i}`)
      assert.deepEqual(keysOf(await drain(db.range(namespace, '', ''))), ['\u0000k'])
    }
  },

  'getMany returns values in the order of the keys': async ({ db }) => {
    await db.commit([write('cc', 'a', '1', 1), write('cc', 'b', '2', 1)], height(1))
    const found = await db.getMany('cc', ['b', 'missing', 'a', 'b'])
    assert.deepEqual(
      found.map((entry) => entry && new TextDecoder().decode(entry.value)),
      ['2', undefined, '1', '2'],
    )
    assert.deepEqual([...(await db.getMany('cc', []))], [])
  },

  'a range includes its start and excludes its end, in UTF-8 byte order': async ({ db }) => {
    // U+10000 is above U+FFFD in UTF-8 and below it in UTF-16.
    const keys = ['a', 'a\u0000', 'ab', 'b', 'é', '\uFFFD', '\u{10000}', '\u{10FFFF}', '\u0000k\u0000']
    await db.commit(
      keys.map((key, i) => write('cc', key, key, 1, i)),
      height(1, keys.length),
    )
    const sorted = [...keys].sort((x, y) => Buffer.compare(Buffer.from(x), Buffer.from(y)))
    assert.deepEqual(keysOf(await drain(db.range('cc', '', ''))), sorted)
    assert.deepEqual(keysOf(await drain(db.range('cc', 'a', 'b'))), ['a', 'a\u0000', 'ab'])
    assert.deepEqual(keysOf(await drain(db.range('cc', 'a\u0000', 'ab'))), ['a\u0000'])
    assert.deepEqual(keysOf(await drain(db.range('cc', '\uFFFD', ''))), ['\uFFFD', '\u{10000}', '\u{10FFFF}'])
    assert.deepEqual(keysOf(await drain(db.range('cc', 'b', 'b'))), [])
    assert.deepEqual(keysOf(await drain(db.range('cc', 'b', 'a'))), [])
  },

  'reads a range in pages of any size': async ({ db }) => {
    const keys = Array.from({ length: 1200 }, (_, i) => `k${String(i).padStart(5, '0')}`)
    await db.commit(
      keys.map((key, i) => write('cc', key, key, 1, i)),
      height(1, keys.length),
    )
    assert.deepEqual(keysOf(await drain(db.range('cc', '', ''), 1)), keys)
    assert.deepEqual(keysOf(await drain(db.range('cc', '', ''), 7)), keys)
    assert.deepEqual(keysOf(await drain(db.range('cc', '', ''), 5000)), keys)
    const iterator = db.range('cc', 'k00010', 'k00013')
    assert.deepEqual(keysOf(await iterator.next(2)), ['k00010', 'k00011'])
    assert.deepEqual(keysOf(await iterator.next(2)), ['k00012'])
    assert.deepEqual(await iterator.next(2), [])
    assert.deepEqual(await iterator.next(2), [], 'an exhausted iterator must stay exhausted')
    await iterator.close()
    await iterator.close()
  },

  'range entries have a value, metadata and a version': async ({ db }) => {
    await db.commit([write('cc', 'k', 'v', 4, 2, 'm')], height(4, 2))
    const [entry] = await drain(db.range('cc', '', ''))
    assert.deepEqual(Buffer.from(entry!.value), Buffer.from('v'))
    assert.deepEqual(Buffer.from(entry!.metadata!), Buffer.from('m'))
    assert.deepEqual({ ...entry!.version }, height(4, 2))
  },

  'a commit does not affect an open range iterator': needs('snapshot', async ({ db }) => {
    const keys = Array.from({ length: 300 }, (_, i) => `k${String(i).padStart(4, '0')}`)
    await db.commit(
      keys.map((key) => write('cc', key, 'old', 1)),
      height(1),
    )
    const iterator = db.range('cc', '', '')
    const first = await iterator.next(100)
    await db.commit(
      keys.map((key, i) => write('cc', key, i % 2 === 0 ? undefined : 'new', 2)).concat(write('cc', 'k0150a', 'added', 2)),
      height(2),
    )
    const rest = await drain(iterator)
    assert.deepEqual([...keysOf(first), ...keysOf(rest)], keys)
    assert.ok([...first, ...rest].every((entry) => Buffer.from(entry.value).toString() === 'old'))
  }),

  'a snapshot does not see later commits': needs('snapshot', async (subject) => {
    const { db } = subject
    await db.commit([write('cc', 'a', '1', 1), write('cc', 'b', '1', 1)], height(1))
    const first = await db.snapshot()
    await db.commit([write('cc', 'a', '2', 2), write('cc', 'b', undefined, 2), write('cc', 'c', '2', 2)], height(2))
    const second = await db.snapshot()
    await db.commit([write('cc', 'a', undefined, 3), write('cc', 'b', '3', 3), write('cc', 'c', undefined, 3)], height(3))
    const third = await db.snapshot()

    assert.deepEqual({ ...first.height! }, height(1))
    assert.deepEqual(await Promise.all(['a', 'b', 'c'].map((key) => value(first, 'cc', key))), ['1', '1', undefined])
    assert.deepEqual(keysOf(await drain(first.range('cc', '', ''))), ['a', 'b'])
    assert.deepEqual(await Promise.all(['a', 'b', 'c'].map((key) => value(second, 'cc', key))), ['2', undefined, '2'])
    assert.deepEqual(keysOf(await drain(second.range('cc', '', ''))), ['a', 'c'])
    assert.deepEqual(await Promise.all(['a', 'b', 'c'].map((key) => value(third, 'cc', key))), [undefined, '3', undefined])
    const many = await second.getMany('cc', ['c', 'b', 'a'])
    assert.deepEqual(
      many.map((entry) => entry?.version.blockNumber),
      [2, undefined, 2],
    )
    await first.release()
    assert.equal(await value(second, 'cc', 'c'), '2')
    await second.release()
    await third.release()
    assert.equal(await value(db, 'cc', 'b'), '3')
  }),

  'a snapshot taken during a commit sees all of it or none of it': needs('snapshot', async ({ db }) => {
    const keys = Array.from({ length: 200 }, (_, i) => `k${i}`)
    await db.commit(
      keys.map((key) => write('cc', key, 'old', 1)),
      height(1),
    )
    const running = Promise.resolve(
      db.commit(
        keys.map((key) => write('cc', key, 'new', 2)),
        height(2),
      ),
    )
    const snapshot = await db.snapshot()
    const before = await snapshot.getMany('cc', keys)
    await running
    const after = await snapshot.getMany('cc', keys)
    const expected = snapshot.height?.blockNumber
    assert.ok(expected === 1 || expected === 2)
    for (const entry of [...before, ...after]) assert.equal(entry?.version.blockNumber, expected)
    await snapshot.release()
    assert.equal(await value(db, 'cc', 'k0'), 'new')
  }),

  'a released snapshot rejects reads': needs('snapshot', async ({ db }) => {
    const snapshot = await db.snapshot()
    await snapshot.release()
    await snapshot.release()
    await assert.rejects(
      async () => snapshot.get('cc', 'k'),
      (error: { code?: string }) => error.code === 'STATE_SNAPSHOT_RELEASED',
    )
  }),

  'rejects a commit whose height does not ascend': async ({ db }) => {
    await db.commit([], height(2, 5))
    for (const wrong of [height(2, 5), height(2, 4), height(1, 9)]) {
      await assert.rejects(
        async () => db.commit([write('cc', 'k', 'v', 2)], wrong),
        (error: { code?: string }) => error.code === 'STATE_DB_NOT_ASCENDING',
      )
    }
    assert.equal(await db.get('cc', 'k'), undefined)
    assert.deepEqual({ ...(await db.savePoint())! }, height(2, 5))
    await db.commit([], height(2, 6))
  },

  'entries lists everything by namespace, then key, in UTF-8 byte order': async ({ db }) => {
    const names = ['b', 'a', 'a\u0000c', '\u{10000}', '\uFFFD']
    await db.commit(
      names.flatMap((namespace) => [write(namespace, 'y', namespace, 1, 0, 'm'), write(namespace, 'x', namespace, 1)]),
      height(1),
    )
    const seen: string[] = []
    for await (const entry of db.entries()) {
      assert.ok(seen.push(`${entry.namespace}/${entry.key}`) <= 2 * names.length, 'entries yields too many entries')
      assert.equal(new TextDecoder().decode(entry.value), entry.namespace)
    }
    const sorted = [...names].sort((x, y) => Buffer.compare(Buffer.from(x), Buffer.from(y)))
    assert.deepEqual(
      seen,
      sorted.flatMap((name) => [`${name}/x`, `${name}/y`]),
    )
  },

  'stores large values and long keys intact': async ({ db }) => {
    const large = new RandomData('value').bytes(1 << 20)
    const key = new RandomData('key').text(20_000)
    await db.commit(
      [{ namespace: 'cc', key, value: large, metadata: undefined, version: height(2 ** 40, 2 ** 20) }],
      height(2 ** 40),
    )
    const found = await db.get('cc', key)
    assert.equal(Buffer.compare(found!.value, large), 0)
    assert.deepEqual({ ...found!.version }, height(2 ** 40, 2 ** 20))
  },

  'behaves like a sorted map under random commits': async ({ db }) => {
    const model = new Map<string, { value: string; block: number }>()
    let seed = 12345
    const random = (limit: number): number => {
      seed = (seed * 1103515245 + 12345) % 2 ** 31
      return Math.floor((seed / 2 ** 31) * limit)
    }
    for (let block = 1; block <= 60; block++) {
      const writes: StateWrite[] = []
      for (let i = 0; i < 40; i++) {
        const key = `k${random(300)}`
        const deleted = random(3) === 0
        writes.push(write('cc', key, deleted ? undefined : `${block}.${i}`, block, i))
        if (deleted) model.delete(key)
        else model.set(key, { value: `${block}.${i}`, block })
      }
      const held = block % 3 === 0 && db.capabilities.snapshot ? await db.snapshot() : undefined
      await db.commit(writes, height(block))
      await held?.release()
      if (block % 10 !== 0) continue
      const all = await drain(db.range('cc', '', ''), 17)
      assert.deepEqual(keysOf(all), [...model.keys()].sort())
      for (const entry of all) {
        assert.equal(Buffer.from(entry.value).toString(), model.get(entry.key)!.value)
        assert.equal(entry.version.blockNumber, model.get(entry.key)!.block)
      }
    }
  },

  'state and save point survive a restart': needs('durable', async (subject) => {
    await subject.db.commit([write('cc', 'k', 'v', 3, 1, 'm')], height(3, 4))
    assert.ok(subject.reopen, 'a durable store must provide reopen')
    const db = await subject.reopen()
    assert.deepEqual({ ...(await db.savePoint())! }, height(3, 4))
    assert.equal(await value(db, 'cc', 'k'), 'v')
    await db.commit([write('cc', 'k', 'w', 4)], height(4))
    assert.equal(await value(db, 'cc', 'k'), 'w')
  }),
}

const faultRules = {
  'a read after close fails or is correct, and never reports a key as absent': needs<StateDbSubject>(
    'durable',
    async ({ db, reopen }) => {
      const workload = stateWorkload()
      const position = await workload.write(db, 0)
      // A store that was just opened has nothing in its cache.
      const closed = await reopen!()
      // The next reopening closes it. A store need not allow a second `close`.
      await reopen!()
      await assertCorrectOrFailing(workload.reads(closed, position))
    },
  ),
  'a commit whose connection is cut at any point is applied completely or not at all, and the save point says which': cutWrite(
    stateWorkload(),
  ),
  'a failed commit can be repeated although its request arrives after the save point was read': lateWrite(
    stateWorkload(),
    'a read',
  ),
  'a request of a failed commit that arrives after later commits changes nothing': lateWrite(stateWorkload(), 'writes'),
}

/** Registers the conformance tests of the StateDB port. */
export function stateDbConformance(api: TestApi, suite: StateDbSuite): void {
  registerSuite<StateDbSubject & { store: StateDB }>(
    api,
    {
      name: `StateDB: ${suite.name}`,
      rules: { ...tests, ...contentRules, ...badQueryRules, ...modelRules, ...overlappingReadRules, ...faultRules },
      async create() {
        // The rules call `snapshot` only if the store declares it.
        const given = (await suite.create()) as StateDbSubject
        const subject = storeSubject(given, given.db)
        return { ...subject, db: subject.store }
      },
      dispose: (subject) => subject.dispose(),
      features: (subject) => ({ ...subject.db.capabilities, ...subject }),
    },
    suite,
  )
}
