/**
 * `npm run test:state -- [--full] [--only PATTERN]` tests the state databases on Apache CouchDB and PostgreSQL, which it
 * installs, starts on loopback ports and stops afterwards. HEDDLE_TEST_COUCHDB_URL and HEDDLE_TEST_POSTGRES_URL select
 * running servers instead, which are not killed. Exits with status 2 if a server cannot be installed.
 */
import assert from 'node:assert/strict'
import { mkdtempDisposableSync, mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { builtin, loadPlugin } from '@heddle/core'
import { CertificateAuthority, type StateDB, seededRandom, systemClock } from '@heddle/core/plugin'
import { fileDisk } from '@heddle/core/testing'
import { conformance } from '@heddle/testkit'
import { runHistory } from '../histories/history.ts'
import { Checks } from '../support/checks.ts'
import { ServerUnavailableError } from '../support/install.ts'
import { peerChecks, rebuildCheck } from './peer-checks.ts'
import { queryChecks } from './query-checks.ts'
import { queryDifferential } from './query-differential.ts'
import { RECORDED_LEDGERS, replayRecorded } from './recorded-ledgers.ts'
import { serverChecks, withStore } from './server-checks.ts'
import { startCouchDb, startPostgres } from './servers.ts'
import { CouchStore, PostgresStore, peerContext, Relay, type ServerStore } from './stores.ts'

/** Only detects hangs. */
const TIMEOUT_MS = 600_000

async function main(): Promise<void> {
  const { values } = parseArgs({ options: { full: { type: 'boolean', default: false }, only: { type: 'string' } } })
  const checks = new Checks(values.only === undefined ? undefined : new RegExp(values.only, 'i'))
  const authority = CertificateAuthority.createRoot({ commonName: 'test' }, { clock: systemClock, random: seededRandom('test') })
  const { certificate, privateKey } = authority.issueTls('database', ['127.0.0.1', 'database.example'])
  const tls = { certificate, key: privateKey! }
  const [couchServer, postgresServer] = await Promise.all([startCouchDb(tls), startPostgres(tls)])
  const stores = [new CouchStore(couchServer), new PostgresStore(postgresServer)] as const
  using folder = mkdtempDisposableSync(join(tmpdir(), 'heddle-state-'))
  try {
    // The servers are independent, and each leaves a core idle while it waits for its disk.
    await Promise.all(
      stores.map(async (store) => {
        await serverChecks(checks, store, authority.chain[0]!)
        await queryChecks(checks, store)
        await peerChecks(checks, store)
        for (const name of RECORDED_LEDGERS)
          await checks.check(`${store.name}: ${name} replays with Fabric's flags and commit hashes`, () =>
            withStore(store.open(), (db) => replayRecorded(name, db)),
          )
        await checks.suite((api) => conformance(store.plugin, { ...api, timeoutMs: TIMEOUT_MS, backend: () => backend(store) }))()
      }),
    )
    const openers = Object.fromEntries(stores.map((store) => [store.name, () => store.open()]))
    await queryDifferential(checks, couchServer.url, { LevelDB: () => openLevel(folder.path), ...openers }, values.full)
    await rebuildCheck(checks, ...stores)
    for (let seed = 0; seed < (values.full ? 20 : 1); seed++) await history(checks, stores, seed)
  } finally {
    for (const store of stores) await store.stop()
  }
  checks.end()
}

async function openLevel(parent: string): Promise<StateDB> {
  const provider = await (await loadPlugin('stateDb', builtin.level())).create(
    peerContext(fileDisk(mkdtempSync(join(parent, 'level-')))),
  )
  return provider.open('main')
}

async function backend(store: ServerStore) {
  const relay = await Relay.to(store.server.url)
  const options = store.options(relay.url)
  return {
    options: { ...options },
    ...(store.crash && { crash: store.crash }),
    disconnect() {
      relay.disconnect()
      return () => relay.reconnect()
    },
    async dispose() {
      relay[Symbol.dispose]()
      await store.dropAll(options.prefix)
    },
  }
}

function history(checks: Checks, [couch, postgres]: readonly [ServerStore, ServerStore], seed: number): Promise<void> {
  const name = `peers on LevelDB, CouchDB and PostgreSQL agree with each other and a model in random history ${seed}`
  const servers = {
    stateDbByPeer: { 'peer0.org2': couch.plugin(couch.options()), 'peer0.org3': postgres.plugin(postgres.options()) },
    crashes: [couch, postgres].flatMap(({ crash }) => crash ?? []),
  }
  const run = async (): Promise<string> => {
    const { complaints, attempts, blocks, faults } = await runHistory({ seed, size: 150, rounds: 2, servers })
    assert.equal(complaints.length, 0, complaints.join('\n'))
    return `${attempts} calls, ${blocks} blocks, ${Object.entries(faults)
      .map(([fault, count]) => `${count} ${fault}`)
      .join(', ')}`
  }
  return checks.check(name, run, TIMEOUT_MS)
}

try {
  await main()
} catch (error) {
  if (!(error instanceof ServerUnavailableError)) throw error
  process.stdout.write(`${error.message}\n`)
  process.exitCode = 2
}
