import type { StateDB } from '@heddle/api/state-db'
import { type BenchmarkRow, row } from '@heddle/testkit/benchmark'

/* Measures how the CPU time of an indexed query grows with the state. Each query reads a page of ten, at a scattered place. */

const SMALL = 10_000
const BATCH = 2_000
const RECORDS_PER_OWNER = 20
const NAMESPACE = 'orders'

const ownerOf = (serial: number): string => `owner ${Math.floor(serial / RECORDS_PER_OWNER)}`
const QUERIES: Readonly<Record<string, (serial: number) => object>> = {
  'one-by-serial': (serial) => ({ selector: { serial } }),
  'ten-of-owner': (serial) => ({ selector: { owner: ownerOf(serial) } }),
  'newest-ten-before': (serial) => ({ selector: { serial: { $lte: serial } }, sort: [{ serial: 'desc' }] }),
}

/** An empty store, and how to measure it. */
export interface QuerySubject {
  readonly db: StateDB
  /** The size of the larger state. */
  readonly records: number
  /** The number of queries of each kind. */
  readonly queries: number
  /** Returns the CPU time so far, with that of the store's threads or server, in microseconds. */
  cpuTime(): number
  /** Called after each load. */
  settle(): Promise<void>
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

async function run({ db, queries }: QuerySubject, size: number, query: (serial: number) => object, first: number): Promise<void> {
  for (let i = first; i < first + queries; i++) {
    const results = db.query!(NAMESPACE, JSON.stringify(query((i * 104_729) % size)), { size: 10, bookmark: '' })
    if ((await results.next(10)).length === 0) throw new Error('a query found nothing')
    await results.close()
  }
}

/** Fills an empty store. The reference of each query is its cost in the smaller state. */
export async function indexedQueries(subject: QuerySubject, log: (line: string) => void): Promise<BenchmarkRow[]> {
  const { db, records, queries, cpuTime } = subject
  const cpuEach = async (count: number, work: () => Promise<void>): Promise<number> => {
    const before = cpuTime()
    await work()
    return (cpuTime() - before) / count
  }
  await db.setIndexes!(NAMESPACE, [
    { name: 'bySerial', fields: ['serial'] },
    { name: 'byOwner', fields: ['owner'] },
  ])
  const rows: BenchmarkRow[] = []
  const small = new Map<string, number>()
  let loaded = 0
  for (const size of [SMALL, records]) {
    log(`loading ${size} records`)
    const write = await cpuEach(size - loaded, () => load(db, loaded, size))
    loaded = size
    await subject.settle()
    for (const [name, query] of Object.entries(QUERIES)) {
      await run(subject, size, query, 0)
      const cost = await cpuEach(queries, () => run(subject, size, query, queries))
      if (size === SMALL) small.set(name, cost)
      else
        rows.push(
          row(`query-${name}-${records / 1000}k-records`, 'µs CPU', cost, { name: '10,000 records', value: small.get(name)! }),
        )
    }
    if (size !== SMALL) rows.push(row('write-with-two-indexes', 'µs CPU', write))
  }
  return rows
}
