import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { cp, mkdtemp, readdir, readFile, rm, truncate, utimes, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { garbageCollector } from '@heddle/sdk/host'
import { ClassicLevel } from 'classic-level'
import fc from 'fast-check'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { LevelHistory } from '../history/level-history.ts'
import { MemoryHistory } from '../history/memory-history.ts'
import { LevelStateDB } from '../state-db/level/level-state-db.ts'
import { decodeSavePoint, decodeValue, encodeSavePoint, encodeValue } from '../state-db/level/value-codec.ts'
import { nameEnd, nameKey, numberKey, parseNumberKey, splitName } from './keys.ts'
import { LevelStore } from './level-store.ts'
import { checkFolder } from './table-check.ts'
import { witnessKey } from './witness.ts'

let folder: string
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-level-'))
})
afterEach(() => rm(folder, { recursive: true }))

const name = fc.string({ unit: fc.constantFrom('a', 'b', '\0', '\u0001', 'é', '\uFFFD', '\u{10000}'), maxLength: 5 })
const compare = (a: string, b: string): number => Math.sign(Buffer.compare(Buffer.from(a), Buffer.from(b)))

it('refuses an empty value, which the native layer would leak', async () => {
  const store = await LevelStore.open(folder, { format: '1', contents: 'test', cacheBytes: 1 << 20, writeBufferBytes: 1 << 20 })
  for (const value of ['', new Uint8Array(0)]) expect(() => store.batch().put('key', value)).toThrow(RangeError)
  await store.close()
})

it('does not keep the batches that are too large to reuse', async () => {
  const store = await LevelStore.open(folder, { format: '1', contents: 'test', cacheBytes: 1 << 20, writeBufferBytes: 1 << 20 })
  const batches: WeakRef<object>[] = []
  for (let i = 0; i < 4; i++) {
    const batch = store.batch().put('key', Buffer.alloc(2 << 20))
    batches.push(new WeakRef(batch.native))
    await store.write(batch)
  }
  await new Promise(setImmediate)
  garbageCollector()!()
  expect(batches.slice(0, 3).map((each) => each.deref() === undefined)).toEqual([true, true, true])
  await store.close()
})

describe('keys', () => {
  it('sort by name and then by suffix, and can be split again', () => {
    fc.assert(
      fc.property(name, name, name, name, (a, x, b, y) => {
        assert.deepEqual(splitName(nameKey(a) + x), { name: a, rest: x })
        const expected = compare(a, b) || compare(x, y)
        assert.equal(compare(nameKey(a) + x, nameKey(b) + y), expected)
        assert.equal(compare(nameKey(a) + x, nameEnd(a)), -1)
        if (compare(a, b) < 0) assert.equal(compare(nameEnd(a), nameKey(b)), -1)
      }),
      { numRuns: 2000 },
    )
  })

  it('of numbers sort numerically', () => {
    const number = fc.oneof(fc.nat(100), fc.maxSafeNat())
    fc.assert(
      fc.property(number, number, (a, b) => {
        assert.equal(compare(numberKey(a), numberKey(b)), Math.sign(a - b))
        assert.deepEqual(parseNumberKey(`x${numberKey(a)}rest`, 1), { value: a, end: 1 + numberKey(a).length })
      }),
    )
  })
})

describe('stored values', () => {
  const height = fc.record({ blockNumber: fc.maxSafeNat(), txNumber: fc.nat() }, { noNullPrototype: true })

  it('round-trip', () => {
    fc.assert(
      fc.property(fc.uint8Array(), fc.option(fc.uint8Array(), { nil: undefined }), height, (value, metadata, version) => {
        const back = decodeValue('cc', 'k', encodeValue('cc', 'k', value, metadata, version))
        assert.deepEqual(back, { value, metadata, version })
        assert.deepEqual(decodeSavePoint(encodeSavePoint(version)), version)
      }),
    )
  })

  it('are rejected when any bit is flipped, when they are truncated, and under another key', () => {
    const bytes = Buffer.from(
      encodeValue('cc', 'k', Buffer.from('1357'), new Uint8Array(130), { blockNumber: 2 ** 40, txNumber: 9 }),
    )
    const corrupt = { code: 'STATE_DB_CORRUPT' }
    for (let bit = 0; bit < 8 * bytes.length; bit++) {
      const damaged = Buffer.from(bytes)
      damaged[bit >> 3]! ^= 1 << (bit & 7)
      assert.throws(() => decodeValue('cc', 'k', damaged), corrupt)
    }
    for (let length = 0; length < bytes.length; length++)
      assert.throws(() => decodeValue('cc', 'k', bytes.subarray(0, length)), corrupt)
    assert.throws(() => decodeValue('cc', 'j', bytes), corrupt)
    assert.throws(() => decodeValue('cb', 'k', bytes), corrupt)
  })
})

describe('level state', () => {
  const write = {
    namespace: 'cc',
    key: 'k',
    value: Uint8Array.of(1),
    metadata: undefined,
    version: { blockNumber: 1, txNumber: 0 },
  }

  async function stored(): Promise<void> {
    const db = new LevelStateDB(folder)
    await db.open()
    await db.commit([write], { blockNumber: 1, txNumber: 0 })
    await db.close()
  }

  it('cannot be opened twice', async () => {
    const db = new LevelStateDB(folder)
    await db.open()
    await assert.rejects(new LevelStateDB(folder).open(), { code: 'STATE_DB_LOCKED' })
    await db.close()
  })

  it('is rejected with the name of its folder when it is corrupt', async () => {
    await stored()
    await writeFile(join(folder, 'CURRENT'), 'MANIFEST-999999\n')
    await assert.rejects(new LevelStateDB(folder).open(), (error: { code: string; message: string }) => {
      assert.equal(error.code, 'STATE_DB_CORRUPT')
      assert.ok(error.message.includes(folder))
      return true
    })
  })

  it('is rejected when its manifest is truncated', async () => {
    await stored()
    const manifest = (await readdir(folder)).find((file) => file.startsWith('MANIFEST'))!
    await truncate(join(folder, manifest), 5)
    await assert.rejects(new LevelStateDB(folder).open(), { code: 'STATE_DB_CORRUPT' })
  })

  it('is rejected on every open when it lost a batch in the middle', async () => {
    const commit = (db: LevelStateDB, i: number) => db.commit([{ ...write, key: `k${i}` }], { blockNumber: i, txNumber: 0 })
    const db = new LevelStateDB(folder)
    await db.open()
    await commit(db, 1)
    await db.close()
    const next = new LevelStateDB(folder)
    await next.open()
    for (let i = 2; i <= 5; i++) await commit(next, i)
    // This is the state that a killed process would leave.
    const killed = `${folder}-killed`
    await cp(folder, killed, { recursive: true })
    await next.close()
    // When LevelDB skips a hole in its log, the mark that the lost batch would have deleted remains.
    const level = new ClassicLevel(killed)
    await level.put(`\0n${numberKey(3)}`, '3')
    await level.close()
    for (let time = 0; time < 3; time++) await assert.rejects(new LevelStateDB(killed).open(), { code: 'STATE_DB_CORRUPT' })
    await rm(killed, { recursive: true })
  })

  it('is rejected when any bit of a table is flipped', async () => {
    const db = new LevelStateDB(folder)
    await db.open()
    // Some values are compressible, so that LevelDB writes both compressed and plain blocks.
    const writes = Array.from({ length: 2_000 }, (_, i) => ({
      ...write,
      key: `k${i}`,
      value: i % 200 < 100 ? new Uint8Array(100) : createHash('sha512').update(`${i}`).digest(),
    }))
    await db.commit(writes, { blockNumber: 1, txNumber: 0 })
    await db.close()
    const table = join(folder, (await readdir(folder)).find((file) => file.endsWith('.ldb'))!)
    const bytes = await readFile(table)
    // The 48-byte footer has padding after its handles that is never read.
    const used = bytes.length - 40
    const assertRejected = async (content: Buffer): Promise<void> => {
      await writeFile(table, content)
      await assert.rejects(new LevelStateDB(folder).open(), { code: 'STATE_DB_CORRUPT' })
      // The recorded finding would answer for the next content too.
      await rm(join(folder, 'DAMAGED'), { force: true })
    }
    for (let i = 0; i < 100; i++) {
      const damaged = Buffer.from(bytes)
      damaged[Math.floor((i * used) / 100)]! ^= 1 << (i % 8)
      await assertRejected(damaged)
    }
    for (const size of [0, 5, used]) await assertRejected(bytes.subarray(0, size))
    // The check can be disabled, for example for hundreds of gigabytes of state.
    const unchecked = new LevelStateDB(folder, { checkTables: false })
    const damaged = Buffer.from(bytes)
    damaged[Math.floor(used / 2)]! ^= 1
    await writeFile(table, damaged)
    await unchecked.open()
    await unchecked.close()
    await writeFile(table, bytes)
    // A crash during a compaction leaves an unfinished table.
    await writeFile(join(folder, '999999.ldb'), bytes.subarray(0, used))
    await db.open()
    assert.deepEqual(db.get('cc', 'k1999')?.value, new Uint8Array(writes[1999]!.value))
    await db.close()
  })

  it('opens after a kill during a table write, although the next table reuses that number', async () => {
    const db = new LevelStateDB(folder)
    await db.open()
    // Enough data that LevelDB needs a while to replay it before writing a table.
    const writes = Array.from({ length: 10_000 }, (_, i) => ({ ...write, key: `k${i}`, value: new Uint8Array(100) }))
    await db.commit(writes, { blockNumber: 1, txNumber: 0 })
    const killed = `${folder}-killed`
    await cp(folder, killed, { recursive: true })
    await db.close()
    const last = Math.max(...(await readdir(killed)).map((file) => Number(/\d+/.exec(file)?.[0] ?? 0)))
    for (let number = last + 1; number < last + 5; number++)
      await writeFile(join(killed, `${String(number).padStart(6, '0')}.ldb`), Buffer.alloc(1000, 1))
    // Repeated so that either LevelDB or the table check can be first; code is slow on its first run.
    for (let time = 0; time < 4; time++) {
      const copy = `${killed}-${time}`
      await cp(killed, copy, { recursive: true })
      const again = new LevelStateDB(copy)
      await again.open()
      assert.equal(again.get('cc', 'k9999')?.value?.length, 100)
      await again.close()
      await rm(copy, { recursive: true })
    }
    await rm(killed, { recursive: true })
  })

  it('checks unmodified tables once a day', async () => {
    await stored()
    const name = (await readdir(folder)).find((file) => file.endsWith('.ldb'))!
    const table = join(folder, name)
    const written = new Date(1_700_000_000_000)
    await utimes(table, written, written)
    const now = Date.now()
    assert.deepEqual(await checkFolder(folder, now), [])
    // Bit rot does not change a file's modification time.
    const bytes = await readFile(table)
    bytes[20]! ^= 1
    await writeFile(table, bytes)
    await utimes(table, written, written)
    assert.deepEqual(await checkFolder(folder, now + 1), [])
    await assert.rejects(checkFolder(folder, now + 24 * 60 * 60 * 1000), { kind: 'corrupt' })
  })

  it('is rejected when its format is unknown', async () => {
    await stored()
    const level = new ClassicLevel(folder)
    await level.put('\0f', '99')
    await level.del(witnessKey('\0f'), { keyEncoding: 'buffer' })
    await level.close()
    await assert.rejects(new LevelStateDB(folder).open(), { code: 'STATE_DB_FORMAT_UNKNOWN' })
  })

  it('throws STATE_DB_CLOSED after close', async () => {
    await stored()
    const db = new LevelStateDB(folder)
    await db.open()
    await db.close()
    assert.throws(() => db.get('cc', 'k'), { code: 'STATE_DB_CLOSED' })
  })
})

describe('key history', () => {
  it('returns a key’s writes newest first and in pages, in LevelDB as in memory', async () => {
    const level = await LevelHistory.open(folder)
    const memory = new MemoryHistory()
    for (let block = 0; block < 50; block++) {
      const writes = [
        { namespace: 'cc', key: 'k', txNumber: 0 },
        { namespace: 'cc', key: block % 2 === 0 ? 'k' : 'k\0', txNumber: 3 },
        { namespace: 'c', key: 'ck', txNumber: 1 },
      ]
      await level.commit(block, writes)
      memory.commit(block, writes)
    }
    for (const key of ['k', 'k\0', 'none']) {
      const all = await level.writes('cc', key, 1000)
      assert.deepEqual(all, memory.writes('cc', key, 1000))
      const paged = []
      for (let before = undefined as undefined | (typeof all)[number]; ; ) {
        const page = await level.writes('cc', key, 7, before)
        assert.deepEqual(page, memory.writes('cc', key, 7, before))
        if (page.length === 0) break
        paged.push(...page)
        before = page.at(-1)
      }
      assert.deepEqual(paged, all)
    }
    assert.deepEqual(await level.writes('cc', 'k', 2), [
      { blockNumber: 49, txNumber: 0 },
      { blockNumber: 48, txNumber: 3 },
    ])
    assert.equal(level.savePoint(), 49)
    await level.close()
    const again = await LevelHistory.open(folder)
    assert.equal(again.savePoint(), 49)
    assert.equal((await again.writes('c', 'ck', 100)).length, 50)
    await again.close()
  })
})

describe('a batch', () => {
  const open = () =>
    LevelStore.open(join(folder, 'store'), { contents: 'a test', format: '1', cacheBytes: 1 << 20, writeBufferBytes: 1 << 20 })

  it('contains only its own operations, although batches are reused', async () => {
    const store = await open()
    await store.write(
      store
        .batch()
        .put('a', '1')
        .put('b', Buffer.from([0, 255])),
    )
    await store.write(store.batch().del('a'))
    await store.write(store.batch().put('c', 'é'))
    assert.equal(store.getText('a'), undefined)
    assert.deepEqual([...store.get('b')!], [0, 255])
    assert.equal(store.getText('c'), 'é')
    await store.close()
  })

  it('can be filled while another is being written, or after one was abandoned', async () => {
    const store = await open()
    store.batch().put('given up', '1')
    const written = store.write(store.batch().put('a', '1'))
    const next = store.batch().put('b', 'x'.repeat(2 << 20))
    await written
    await store.write(next)
    await store.write(store.batch().put('c', '3'))
    assert.deepEqual(
      ['given up', 'a', 'b', 'c'].map((key) => store.getText(key)?.length),
      [undefined, 1, 2 << 20, 1],
    )
    await store.close()
  })

  it('is rejected by a closed store, even if it was filled earlier', async () => {
    const store = await open()
    const batch = store.batch().put('a', '1')
    await store.close()
    await assert.rejects(store.write(batch), { kind: 'closed' })
    assert.throws(() => store.batch(), { kind: 'closed' })
  })
})
