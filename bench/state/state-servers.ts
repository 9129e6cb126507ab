import process from 'node:process'
import { type BenchmarkRow, row } from '@heddle/testkit/benchmark'
import { startCouchDb, startPostgres } from '../../test/system/state/servers.ts'
import { CouchStore, PostgresStore, type ServerStore } from '../../test/system/state/stores.ts'
import { inFlight, settled, twoOrganizations } from '../pipeline/two-organizations.ts'
import { indexedQueries } from './indexed-queries.ts'

/*
 * Compares the CPU time of a transaction on each server with that on LevelDB. It includes a client, an orderer, two peers and
 * the server. Each transaction reads one key and overwrites it. The stores take turns, so that all meet the same machine.
 */

const KEYS = 3_000
const KEYS_PER_FILL = 500
const ROUNDS = 3
const TRANSACTIONS_PER_ROUND = 1_000
const IN_FLIGHT = 100

/** Returns the CPU time of this process and a store's server, in microseconds. */
function cpuTime(store: ServerStore | undefined): number {
  const { user, system } = process.cpuUsage()
  return user + system + 1000 * (store?.server.process?.cpuMs() ?? 0)
}

async function transactions(stores: readonly ServerStore[], log: (line: string) => void): Promise<BenchmarkRow[]> {
  await using stack = new AsyncDisposableStack()
  const subjects = []
  for (const store of [undefined, ...stores]) {
    const bench = stack.use(await twoOrganizations({ stateDb: store?.plugin(store.options()) ?? 'level' }))
    for (let from = 0; from < KEYS; from += KEYS_PER_FILL) await bench.fill(from, KEYS_PER_FILL)
    subjects.push({ store, bench, cpu: 0 })
  }
  // Round 0 is the warm-up.
  for (let round = 0; round <= ROUNDS; round++) {
    log(`transactions, round ${round} of ${ROUNDS}`)
    for (const subject of subjects) {
      const { store, bench } = subject
      await settled(bench.network)
      const before = cpuTime(store)
      await inFlight(TRANSACTIONS_PER_ROUND, IN_FLIGHT, (i) =>
        bench.write(`key${((round * TRANSACTIONS_PER_ROUND + i) * 7919) % KEYS}`),
      )
      await settled(bench.network)
      if (round > 0) subject.cpu += (cpuTime(store) - before) / (ROUNDS * TRANSACTIONS_PER_ROUND)
    }
  }
  const [level, ...others] = subjects
  return others.map(({ store, cpu }) =>
    row(`transaction-${store!.name.toLowerCase()}`, 'µs CPU', cpu, { name: 'LevelDB', value: level!.cpu }),
  )
}

/** @param records the size of the larger state for indexed queries, or 0 to omit those */
export async function stateServers(records: number, log: (line: string) => void): Promise<BenchmarkRow[]> {
  const stores = [new PostgresStore(await startPostgres()), new CouchStore(await startCouchDb())]
  try {
    if (stores.some(({ server }) => server.process === undefined))
      log('the CPU time of a server from the environment is not counted')
    const rows = await transactions(stores, log)
    for (const store of records === 0 ? [] : stores) {
      const db = await store.open()
      const subject = { db, records, queries: 200, cpuTime: () => cpuTime(store), settle: async () => {} }
      const measured = await indexedQueries(subject, log).finally(() => db.close())
      rows.push(...measured.map((each) => ({ ...each, metric: `${each.metric}-${store.name.toLowerCase()}` })))
    }
    return rows
  } finally {
    for (const store of stores) await store.stop()
  }
}
