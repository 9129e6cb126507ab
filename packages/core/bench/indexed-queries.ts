import process from 'node:process'
import { type BenchmarkRow, row } from '@heddle/testkit/benchmark'
import type { StateDB } from '../src/ports/state-db.ts'

/* Measures how the CPU time of an indexed query grows with the state. Each query reads a page of ten, at a scattered place. */

const SIZES = [10_000, 1_000_000] as const
const QUERIES_PER_KIND = 1_000
const BATCH = 2_000
const RECORDS_PER_OWNER = 20
const NAMESPACE = 'orders'

const ownerOf = (serial: number): string => `owner ${Math.floor(serial / RECORDS_PER_OWNER)}`
const QUERIES: Readonly<Record<string, (serial: number) => object>> = {
  'one-by-serial': (serial) => ({ selector: { serial } }),
  'ten-of-owner': (serial) => ({ selector: { owner: ownerOf(serial) } }),
  'newest-ten-before': (serial) => ({ selector: { serial: { $lte: serial } }, sort: [{ serial: 'desc' }] }),
}

/** Returns the CPU time of some work, with that of LevelDB's threads, in microseconds for each of `count` operations. */
async function cpuEach(count: number, work: () => Promise<void>): Promise<number> {
  const before = process.cpuUsage()
  await work()
  const { user, system } = process.cpuUsage(before)
  return (user + system) / count
}

async function load(db: StateDB, from: number, to: number): Promise<void> {
  for (let first = from; first < to; first += BATCH) {
    const version = { blockNumber: first / BATCH, txNumber: 0 }
    const writes = Array.from({ length: BATCH }, (_, i) => {
      const serial = first + i
      const value = Buffer.from(JSON.stringify({ serial, owner: ownerOf(serial), note: 'n'.repeat(150) }))
      return { namespace: NAMESPACE, key: `order${serial}`, value, metadata: undefined, version }
    })
    await db.commit(writes, version)
  }
}

async function run(db: StateDB, size: number, query: (serial: number) => object, first: number): Promise<void> {
  for (let i = first; i < first + QUERIES_PER_KIND; i++) {
    const results = db.query!(NAMESPACE, JSON.stringify(query((i * 104_729) % size)), { size: 10, bookmark: '' })
    if ((await results.next(10)).length === 0) throw new Error('a query found nothing')
    await results.close()
  }
}

/** Fills an empty store. The reference of each query is its cost in the smaller state. */
export async function indexedQueries(
  db: StateDB,
  reopen: () => Promise<void>,
  log: (line: string) => void,
): Promise<BenchmarkRow[]> {
  await db.setIndexes!(NAMESPACE, [
    { name: 'bySerial', fields: ['serial'] },
    { name: 'byOwner', fields: ['owner'] },
  ])
  const rows: BenchmarkRow[] = []
  const small = new Map<string, number>()
  let loaded = 0
  for (const size of SIZES) {
    log(`loading ${size} records`)
    const write = await cpuEach(size - loaded, () => load(db, loaded, size))
    loaded = size
    // This moves both states from the write buffer into tables.
    await reopen()
    for (const [name, query] of Object.entries(QUERIES)) {
      await run(db, size, query, 0)
      const cost = await cpuEach(QUERIES_PER_KIND, () => run(db, size, query, QUERIES_PER_KIND))
      if (size === SIZES[0]) small.set(name, cost)
      else rows.push(row(`query-${name}-1m-records`, 'µs CPU', cost, { name: '10,000 records', value: small.get(name)! }))
    }
    if (size !== SIZES[0]) rows.push(row('write-with-two-indexes', 'µs CPU', write))
  }
  return rows
}
