// How each store meets wrong settings, other owners, interrupted commits and a server that changes behind its back.
import assert from 'node:assert/strict'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { StateDB } from '@heddle/api/state-db'
import type { StateServerOptions } from '@heddle/storage'
import { TcpProxy } from '@heddle/testkit'
import { retrying } from '../../../packages/testkit/src/backend.ts'
import { drain } from '../../../packages/testkit/src/state-db-conformance/subject.ts'
import { isFull } from '../support/settings.ts'
import { SERVER_TLS } from './servers.ts'
import type { StoreTest } from './store-suite.ts'
import { CouchStore, peerContext, put, type ServerStore, withStore } from './stores.ts'

const text = async (db: StateDB, key: string) => Buffer.from((await db.get('cc', key))?.value ?? []).toString()
const nameOf = ({ prefix }: StateServerOptions): string => `${prefix}_peer0_org1_main`
const opens = (store: ServerStore, options: StateServerOptions) => withStore(store.open(options), (db) => put(db, [['k', 'v']]))

export function serverTests(test: StoreTest): void {
  test('the password comes from a file or the environment, and no error shows it', async (store) => {
    using folder = mkdtempDisposableSync(join(tmpdir(), 'heddle-secret-'))
    const url = new URL(store.server.url)
    const [username, password] = [url.username, url.password].map(decodeURIComponent) as [string, string]
    url.username = url.password = ''
    const file = join(folder.path, 'password')
    writeFileSync(file, `${password}\n`)
    process.env.HEDDLE_TEST_PASSWORD = password
    await opens(store, { ...store.options(url.href), username, password: { file } })
    await opens(store, { ...store.options(url.href), username, password: { env: 'HEDDLE_TEST_PASSWORD' } })
    await assert.rejects(opens(store, { ...store.options(), password: { env: 'HEDDLE_TEST_UNSET' } }), {
      code: 'STATE_DB_OPTIONS_WRONG',
    })
    Object.assign(url, { username, password: 'wrong-secret' })
    await assert.rejects(opens(store, store.options(url.href)), {
      code: 'STATE_DB_ACCESS_DENIED',
      message: /^(?!.*wrong-secret).*password/,
    })
  })

  test("TLS verifies the server's certificate and name", async (store, { skip }) => {
    const { tlsUrl } = store.server
    if (tlsUrl === undefined) return skip('a server from the environment has no known certificate')
    const { ca } = SERVER_TLS
    await opens(store, { ...store.options(tlsUrl), tls: { ca } })
    await opens(store, { ...store.options(tlsUrl), tls: { ca, serverName: 'database.example' } })
    for (const tls of [true, { ca, serverName: 'other.example' }])
      await assert.rejects(opens(store, { ...store.options(tlsUrl), tls }), { code: 'STATE_DB_ACCESS_DENIED' })
  })

  test("another peer's database is refused and left unchanged, even if the peers have the same name", async (store) => {
    const [options, context] = [store.options(), peerContext()]
    await withStore(store.open(options, context), (db) => put(db, [['k', 'mine']]))
    const other = await store.provider(options)
    await assert.rejects(other.open('main'), { code: 'STATE_DB_FOREIGN', message: /belongs to peer0.org1 on channel main/ })
    await assert.rejects(other.openStaging!('main'), { code: 'STATE_DB_FOREIGN' })
    await other.close()
    assert.equal(await withStore(store.open(options, context), (db) => text(db, 'k')), 'mine')
  })

  test("another application's database is refused", async (store) => {
    const options = store.options()
    const name = nameOf(options)
    if (store instanceof CouchStore) for (const path of [name, `${name}/theirs`]) await store.request('PUT', path, {})
    else await store.query(`CREATE SCHEMA ${name}; CREATE TABLE ${name}.ledger (account int)`)
    await assert.rejects(store.open(options), { code: 'STATE_DB_FOREIGN', message: /not a Heddle state database/ })
  })

  for (const reopens of [false, true]) {
    test(`a commit that is cut off halfway is all or nothing ${reopens ? 'after a restart' : 'for the running peer'}`, async (store) => {
      using proxy = await TcpProxy.to(store.server.url)
      const [options, context] = [store.options(proxy.url), peerContext()]
      let db = await store.open(options, context)
      await put(db, [['deleted', 'old']])
      // Each store sends a batch of this size in several requests.
      const values = Array.from({ length: 80 }, (_, i) => [`k${i}`, 'v'.repeat(60_000)] as const)
      let requests = 0
      proxy.onData = (data) => {
        if (/_bulk_docs|INSERT INTO/.test(data.toString('latin1')) && ++requests === 2) proxy.disconnect()
      }
      await assert.rejects(put(db, [...values, ['deleted', undefined]]), { code: 'STATE_DB_OUTCOME_UNKNOWN' })
      proxy.reconnect()
      if (reopens) db = await db.close().then(() => store.open(options, context))
      const entries = await retrying(() => drain(db.range('cc', '', '')))
      // CouchDB has recorded the batch and finishes it. PostgreSQL has rolled it back.
      assert.deepEqual([(await db.savePoint())?.blockNumber, entries.length], store instanceof CouchStore ? [2, 80] : [1, 1])
      await put(db, [['k0', 'next']])
      await db.close()
    })
  }

  test('a batch that is longer than a string in base64 or hex is committed, and found after a restart', async (store, {
    skip,
  }) => {
    skip(!isFull, 'it writes 400 MB, so it needs --full')
    const [options, context] = [store.options(), peerContext()]
    const version = { blockNumber: 1, txNumber: 0 }
    const [value, metadata] = [Uint8Array.of(1), Buffer.alloc(9 << 20, 1)]
    const writes = Array.from({ length: 44 }, (_, i) => ({ namespace: 'cc', key: `k${i}`, value, metadata, version }))
    await withStore(store.open(options, context), async (db) => db.commit(writes, version))
    await withStore(store.open(options, context), async (db) =>
      assert.ok(metadata.equals((await db.get('cc', 'k43'))!.metadata!)),
    )
  })

  test('a page of large values ends early, and no result is lost', async (store) => {
    using proxy = await TcpProxy.to(store.server.url)
    await withStore(store.open(store.options(proxy.url)), async (db) => {
      const keys = Array.from({ length: 40 }, (_, i) => `k${i + 10}`)
      const text = 'x'.repeat(900_000)
      await db.setIndexes!('cc', [{ name: 'a', fields: ['a'] }])
      await put(
        db,
        keys.map((key) => [key, { a: 1, b: 1, text }]),
      )
      const queries = ['a', 'b'].map((field) => db.query!('cc', JSON.stringify({ selector: { [field]: 1 } })))
      for (const iterator of [db.range('cc', '', ''), ...queries]) {
        let received = 0
        proxy.onData = (data, sender) => {
          if (sender === 'server') received += data.length
        }
        const first = await iterator.next(1)
        assert.ok(received < keys.length * text.length, `${received} bytes were sent for one result`)
        assert.deepEqual(
          [...first, ...(await drain(iterator))].map(({ key }) => key),
          keys,
        )
      }
      assert.equal((await db.getMany('cc', keys, 2 * text.length)).length, 2)
    })
  })

  test('a query that meets an outage continues where it was', async (store) => {
    using proxy = await TcpProxy.to(store.server.url)
    await withStore(store.open(store.options(proxy.url)), async (db) => {
      await put(
        db,
        Array.from({ length: 300 }, (_, i) => [`k${i}`, { i }]),
      )
      const results = db.query!('cc', '{"selector":{"i":{"$gte":0}}}')
      const first = await results.next(10)
      proxy.disconnect()
      await assert.rejects(async () => results.next(290), { code: 'STATE_DB_UNAVAILABLE' })
      proxy.reconnect()
      assert.equal(new Set([...first, ...(await retrying(async () => results.next(400)))].map(({ key }) => key)).size, 300)
    })
  })

  test('a server that has lost a block is noticed before anything is read from it', async (store) => {
    using proxy = await TcpProxy.to(store.server.url)
    const options = store.options(proxy.url)
    await withStore(store.open(options), async (db) => {
      for (const value of ['1', '2']) await put(db, [['k', value]])
      proxy.disconnect()
      const ledger = `${nameOf(options)}/ledger`
      if (store instanceof CouchStore)
        await store.request('PUT', ledger, {
          ...(await store.request<object>('GET', ledger)),
          savePoint: { blockNumber: 1, txNumber: 0 },
        })
      else await store.query(`UPDATE ${nameOf(options)}.ledger SET block = 1`)
      proxy.reconnect()
      let outcome: unknown
      do outcome = await text(db, 'k').catch(({ code }) => code)
      while (outcome === 'STATE_DB_UNAVAILABLE')
      assert.equal(outcome, 'STATE_DB_DIVERGED')
    })
  })

  test('a copy of a peer cannot overwrite what the other has committed', async (store) => {
    const [options, context] = [store.options(), peerContext()]
    await withStore(store.open(options, context), (first) =>
      withStore(store.open(options, context), async (copy) => {
        for (const value of ['1', '2']) await put(first, [['k', value]])
        const version = { blockNumber: 1, txNumber: 0 }
        await assert.rejects(async () =>
          copy.commit([{ namespace: 'cc', key: 'k', value: undefined, metadata: undefined, version }], version),
        )
        await assert.rejects(async () => copy.savePoint(), { code: 'STATE_DB_DIVERGED', message: /another process/ })
        assert.equal(await text(first, 'k'), '2')
      }),
    )
  })

  test("the server's own tools read JSON values, and a value that they change is not served", async (store) => {
    const options = store.options()
    await withStore(store.open(options), async (db) => {
      await put(db, [['alice', { balance: 1357 }]])
      if (store instanceof CouchStore) {
        const selector = { namespace: 'cc', 'value.balance': 1357 }
        const [document] = (await store.request<{ docs: { _id: string }[] }>('POST', `${nameOf(options)}/_find`, { selector }))
          .docs
        assert.equal(document?._id, '/cc alice')
        await store.request('POST', nameOf(options), { ...document, text: '{"balance":9357}' })
      } else {
        const rows = await store.query(`SELECT namespace, key, document->'balance' AS balance FROM ${nameOf(options)}.documents`)
        assert.deepEqual(rows, [{ namespace: 'cc', key: 'alice', balance: 1357 }])
        await store.query(`UPDATE ${nameOf(options)}.state SET value = '{"balance":9357}' WHERE head <> ''`)
      }
      await assert.rejects(text(db, 'alice'), { code: 'STATE_DB_CORRUPT' })
      await assert.rejects(drain(db.range('cc', '', '')), { code: 'STATE_DB_CORRUPT' })
    })
  })

  test('a staging store replaces the current one only when it is promoted', async (store) => {
    const options = store.options()
    const provider = await store.provider(options)
    await withStore(provider.open('main'), (db) => put(db, [['k', 'first']]))
    for (const [before, next] of [
      ['first', 'second'],
      ['second', 'third'],
    ] as const) {
      await withStore(provider.openStaging!('main'), (db) => put(db, [['interrupted', 'yes']]))
      await withStore(provider.openStaging!('main'), (db) => put(db, [['k', next]]))
      assert.equal(await withStore(provider.open('main'), (db) => text(db, 'k')), before)
      await provider.promoteStaging!('main')
      assert.equal(
        await withStore(provider.open('main'), async (db) => (await text(db, 'k')) + (await text(db, 'interrupted'))),
        next,
      )
      assert.equal((await store.list(`${options.prefix}_`)).length, 1)
    }
    await provider.close()
  })
}
