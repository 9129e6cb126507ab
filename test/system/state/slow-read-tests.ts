// Slow readers beside commits, on the real servers.
import assert from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { StateSnapshot } from '@heddle/api/state-db'
import { createNetwork, defineChaincode } from '@heddle/sdk'
import { TcpProxy } from '@heddle/testkit'
import { eventually } from '../support/eventually.ts'
import type { StoreTest } from './store-suite.ts'
import { PostgresStore, put, withStore } from './stores.ts'

const UNINDEXED = '{"selector":{"n":{"$gte":0}}}'
const OPEN_SNAPSHOTS = "SELECT pid FROM pg_stat_activity WHERE application_name = 'heddle' AND state = 'idle in transaction'"

export function slowReadTests(test: StoreTest): void {
  test('more slow calls than connections hold up no commit, and each reads the state at its start', async (store) => {
    using folder = mkdtempDisposableSync(join(tmpdir(), 'heddle-state-'))
    const resume = Promise.withResolvers<void>()
    let started = Promise.withResolvers<void>()
    const chaincode = defineChaincode({
      async set(stub, n) {
        for (const key of ['hot', `k${n}`]) await stub.putState(key, `{"n":${n}}`)
        await stub.deleteState(`k${Number(n) - 1}`)
      },
      async slow(stub) {
        started.resolve()
        await resume.promise
        const seen = [`${Buffer.from(await stub.getState('hot'))}`]
        for (const results of [stub.getStateByRange('', ''), stub.getQueryResult(UNINDEXED)])
          for await (const { key, value } of results) seen.push(`${key}${Buffer.from(value)}`)
        return seen.join()
      },
    })
    const network = await createNetwork({
      organizations: ['Org1'],
      chaincodes: { assets: { chaincode } },
      storage: { folder: folder.path },
      stateDb: store.plugin({ ...store.options(), connections: 5 }),
      log: { level: 'silent' },
    })
    try {
      const contract = network.gateway('Org1', { timeouts: { evaluate: 30_000 } }).contract('assets')
      const calls: Promise<Uint8Array>[] = []
      for (let n = 0; n < 8; n++) {
        await contract.submit('set', `${n}`)
        started = Promise.withResolvers()
        calls.push(contract.evaluate('slow'))
        await started.promise
      }
      await contract.submit('set', '8')
      resume.resolve()
      for (const [n, result] of (await Promise.all(calls)).entries()) {
        const value = `{"n":${n}}`
        assert.equal(`${Buffer.from(result)}`, `${value},hot${value},k${n}${value},hot${value},k${n}${value}`)
      }
    } finally {
      await network.stop()
    }
  })

  test('queries that wait for the server leave connections for commits', async (store) => {
    using proxy = await TcpProxy.to(store.server.url)
    await withStore(store.open({ ...store.options(proxy.url), connections: 3 }), async (db) => {
      await put(db, [['k', { n: 1 }]])
      // On CouchDB, it is an index that can keep a query waiting.
      if (!(store instanceof PostgresStore)) await db.setIndexes!('cc', [{ name: 'byN', fields: ['n'] }])
      let answered = 0
      const queries = Array.from({ length: 6 }, async () => {
        const page = await db.query!('cc', UNINDEXED).next(1)
        answered++
        return page
      })
      const held = await proxy.hold(0, Promise.all(queries))
      await put(db, [['other', 'v']])
      // Their share is one connection, so the others wait for the first although the pool has two more.
      assert.equal(answered, 0)
      held!.release()
      for (const page of await Promise.all(queries)) assert.equal(page[0]?.key, 'k')
    })
  })

  test('snapshots are transactions on a share of the connections, and expire if they lose theirs', async (store, { skip }) => {
    if (!(store instanceof PostgresStore)) return skip('CouchDB has no transactions')
    await withStore(store.open({ ...store.options(), connections: 5 }), async (db) => {
      const snapshots: StateSnapshot[] = []
      for (let n = 0; n < 4; n++) {
        await put(db, [['k', { n }]])
        snapshots.push(await db.snapshot())
      }
      await put(db, [['k', undefined]])
      // The snapshots have no entries of this index.
      await db.setIndexes!('cc', [{ name: 'byN', fields: ['n'] }])
      const read = async (snapshot: StateSnapshot) => `${Buffer.from((await snapshot.query!('cc', UNINDEXED).next(1))[0]!.value)}`
      assert.deepEqual(await Promise.all(snapshots.map(read)), ['{"n":0}', '{"n":1}', '{"n":2}', '{"n":3}'])
      assert.equal((await store.query(OPEN_SNAPSHOTS)).length, 2)

      await snapshots[0]!.release()
      await eventually('one snapshot is left', async () => (await store.query(OPEN_SNAPSHOTS)).length === 1)
      await store.query(`SELECT pg_terminate_backend(pid, 10000) FROM (${OPEN_SNAPSHOTS}) AS open`)
      await assert.rejects(read(snapshots[1]!), { code: 'STATE_SNAPSHOT_EXPIRED' })
      assert.equal(await read(snapshots[2]!), '{"n":2}')
    })
  })
}
