import type { ClassicLevel } from 'classic-level'
import { checkMarks, countOf } from './batch-marks.ts'
import type { LevelBatch } from './level-batch.ts'
import { LevelFailure } from './level-failure.ts'
import { checkTables, usedTables } from './table-check.ts'
import { agree, disagreement, FILLER_KEY, WITNESS_PREFIX, witnessKey } from './witness.ts'

interface Store {
  get(key: string): Buffer | undefined
  batch(): LevelBatch
  write(batch: LevelBatch): Promise<void>
}

const FORMAT_KEY = '\0f'
const CONTENTS_KEY = '\0k'
/** It is present until every entry of a store from release 0.4 or 0.5 has a witness. */
const MIGRATING_KEY = '\0u'
/** It follows the adapter's format, so that releases which would not write witnesses refuse the store. */
const WITH_WITNESSES = 'w'
const FIRST_ADAPTER_KEY = Buffer.of(1)
const PAGE_ENTRIES = 4000

/** Checks that a database is the expected store, and gives a new one its format. One without witnesses gets them. */
export async function prepareStore(
  store: Store,
  db: ClassicLevel<string, Buffer>,
  { contents, format }: { readonly contents: string; readonly format: string },
): Promise<void> {
  const [stored, storedContents] = [FORMAT_KEY, CONTENTS_KEY].map((key) => {
    const value = db.getSync(key)
    const witness = db.getSync<Buffer, string>(witnessKey(key), { keyEncoding: 'buffer', valueEncoding: 'utf8' })
    if (witness !== undefined && !agree(value, witness)) throw disagreement()
    return value?.toString()
  })
  const current = format + WITH_WITNESSES
  const isMigrating = stored === format || (stored === current && store.get(MIGRATING_KEY) !== undefined)
  // Damage must not get witnesses, and must not pass for the store of something else, which nothing would rebuild.
  if (isMigrating || stored !== current || storedContents !== contents) await checkTables(db, usedTables(db))
  const isForeign = stored === undefined && countOf(db) === 0 && (await db.keys({ limit: 1 }).all()).length > 0
  // Stores of older releases do not record their contents.
  const found = storedContents ?? (isForeign ? 'a database that Heddle did not create' : contents)
  if (found !== contents) {
    const message = `${db.location} holds ${found}, not ${contents}: move it aside, and the right contents are rebuilt from the blocks`
    throw new LevelFailure('foreign', message)
  }
  if (stored === undefined && countOf(db) !== 0) throw new LevelFailure('corrupt', 'its first batch is lost')
  if (stored !== undefined && stored !== format && stored !== current)
    throw new LevelFailure('format', `${db.location} has format ${stored}; this version reads format ${current}`)
  await checkMarks(db, stored === format)
  if (stored !== current) {
    const batch = store.batch().put(FORMAT_KEY, current).put(CONTENTS_KEY, contents)
    await store.write(isMigrating ? batch.put(MIGRATING_KEY, '1') : batch)
  }
  if (isMigrating) await addWitnesses(store, db)
}

/** Witnesses are added in the order of their keys, so the last one tells where an interrupted migration goes on. */
async function addWitnesses(store: Store, db: ClassicLevel<string, Buffer>): Promise<void> {
  const binary = { keyEncoding: 'buffer', fillCache: false, highWaterMarkBytes: 1 << 20 }
  const [last] = await db.keys<Buffer>({ gte: witnessKey(FIRST_ADAPTER_KEY), reverse: true, limit: 1, ...binary }).all()
  for (let gte = last?.subarray(WITNESS_PREFIX.length) ?? FIRST_ADAPTER_KEY; ; ) {
    // An iterator for all pages would keep every table that is compacted meanwhile, on disk and in memory.
    await using entries = db.iterator<Buffer, Buffer>({ gte, lt: FILLER_KEY, ...binary })
    const page = await entries.nextv(PAGE_ENTRIES)
    if (page.length === 0) break
    const batch = store.batch()
    for (const [key, value] of page) batch.witness(key, value)
    await store.write(batch)
    gte = Buffer.concat([page.at(-1)![0], Buffer.of(0)])
  }
  await store.write(store.batch().del(MIGRATING_KEY))
}
