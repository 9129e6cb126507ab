import type { PluginFactory } from '@heddle/api/utilities'
import type { StateServerOptions } from '@heddle/storage'
import { conformance, TcpProxy } from '@heddle/testkit'
import { beforeAll, describe, it, type TestContext } from 'vitest'
import { peerTests } from './peer-tests.ts'
import { queryTests } from './query-tests.ts'
import { RECORDED_LEDGERS, replayRecorded } from './recorded-ledgers.ts'
import { restoreTests } from './restore-tests.ts'
import { serverTests } from './server-tests.ts'
import { slowReadTests } from './slow-read-tests.ts'
import { type CouchStore, type PostgresStore, type ServerStore, withStore } from './stores.ts'

type Store = CouchStore | PostgresStore

/** Registers a test that gets the store on its running server. */
export type StoreTest = (title: string, body: (store: Store, context: TestContext) => Promise<unknown>) => void

/** Only detects hangs. */
const RULE_TIMEOUT_MS = 600_000

/** Registers the tests that each state database passes on its real server, which they share. Returns the function that adds one. */
export function storeSuite(
  name: string,
  plugin: PluginFactory<'stateDb', StateServerOptions>,
  start: () => Promise<Store>,
): StoreTest {
  let store: Store
  beforeAll(async () => {
    store = await start()
    return () => store.stop()
  })
  const test: StoreTest = (title, body) => it(`${name}: ${title}`, (context) => body(store, context))

  serverTests(test)
  restoreTests(test)
  queryTests(test)
  peerTests(test)
  slowReadTests(test)
  for (const ledger of RECORDED_LEDGERS)
    test(`${ledger} replays with Fabric's flags and commit hashes`, () =>
      withStore(store.open(), (db) => replayRecorded(ledger, db)))
  conformance(plugin, { describe, it, timeoutMs: RULE_TIMEOUT_MS, backend: () => backend(store) })
  return test
}

async function backend(store: ServerStore) {
  const proxy = await TcpProxy.to(store.server.url)
  const options = store.options(proxy.url)
  return {
    options: { ...options },
    proxy,
    ...(store.crash && { crash: store.crash }),
    dispose: () => store.dropAll(options.prefix),
  }
}
