// @module-tag extended

import { globSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { couchdb } from '@heddle/statedb-couchdb'
import { expect } from 'vitest'
import { httpProxy } from './http-proxy.ts'
import { BY_N, readsOf } from './restore-tests.ts'
import { SERVER_TLS, startCouchDb } from './servers.ts'
import { storeSuite } from './store-suite.ts'
import { CouchStore, peerContext, put, withStore } from './stores.ts'

const test = storeSuite('CouchDB', couchdb, async () => new CouchStore(await startCouchDb(SERVER_TLS)))

for (const [scope, isListed] of [
  ['some values', true],
  ['a namespace', false],
] as const)
  test(`after the erasure of ${scope}, no request returns a key or a value`, (store) => {
    const options = store.options()
    const name = `${options.prefix}_peer0_org1_main`
    const couch = store as CouchStore
    const get = <T>(path: string) => couch.request<T>('GET', `${name}/${path}`)
    const namespace = 'cc$$ppatients'
    const values = [
      ['secret-key', { diagnosis: 'secret-value' }],
      ['secret-oversized', { diagnosis: 'secret-value', scan: 'x'.repeat(1_100_000) }],
    ] as const

    /** Returns the kinds of requests whose responses have a secret. */
    async function leaks(): Promise<string[]> {
      const changes = await get<{ results: { id: string }[] }>('_changes')
      const responses: [string, unknown][] = [['changes', changes]]
      for (const { id } of changes.results) {
        if (id.startsWith('_design/')) {
          responses.push(['view', await get(`${id}/_view/index?reduce=false&update=false`)])
          continue
        }
        const path = encodeURIComponent(id)
        type Leaf = { ok: { _revisions: { start: number; ids: string[] } } }
        const [leaf] = await get<Leaf[]>(`${path}?open_revs=all&revs=true`)
        const { start, ids } = leaf!.ok._revisions
        for (const [i, revision] of ids.entries()) {
          type Document = { _attachments?: { bytes?: { data: string } } }
          const found = await get<Document>(`${path}?attachments=true&rev=${start - i}-${revision}`).catch(() => undefined)
          responses.push([id === 'ledger' ? 'batch' : 'revision', [found, atob(found?._attachments?.bytes?.data ?? '')]])
        }
      }
      return [...new Set(responses.flatMap(([kind, body]) => (JSON.stringify(body).includes('secret') ? kind : [])))].sort()
    }

    return withStore(store.open(options), async (db) => {
      await put(db, [...values, ['kept', { diagnosis: 'none' }], ['rewritten', { diagnosis: 'secret-value' }]], namespace)
      await db.setIndexes!(namespace, [{ name: 'byDiagnosis', fields: ['diagnosis'] }])
      await put(db, [...values.map(([key]) => [key, undefined] as const), ['rewritten', { diagnosis: 'none' }]], namespace)
      expect(await leaks()).toEqual(expect.arrayContaining(['batch', 'changes', 'revision']))
      const erased = [...values, ['rewritten', {}] as const].map(([key, value]) => ({
        key,
        value: Buffer.from(JSON.stringify(value)),
      }))
      await db.erase!([namespace], isListed ? new Map([[namespace, erased]]) : undefined)
      expect(await leaks()).toEqual([])
      // From version 3.4 on, a request returns the list of purges. That of earlier versions shows only in the file.
      if (couch.server.process !== undefined) {
        const folder = await couch.request<string>('GET', '_node/_local/_config/couchdb/database_dir')
        const files = globSync(`${folder}/shards/*/${name}.*.couch`)
        expect(files.map((file) => readFileSync(file).includes('secret'))).toEqual([false])
      }
      await put(db, [['secret-key', { diagnosis: 'none' }]], namespace)
      const found = await db.query!(namespace, '{"selector":{"diagnosis":"none"}}').next(10)
      expect(found.map(({ key }) => key)).toEqual(['kept', 'rewritten', 'secret-key'])
    })
  })

test('a proxy that alternates with a replica, which lacks one update, causes neither a wrong answer nor a lost write', async (store) => {
  const couch = store as CouchStore
  let isReplica = (_path: string): boolean => false
  using proxy = await httpProxy(store.server.url, ({ url }) => (isReplica(url!) ? url!.replace('_main', '_main_replica') : url!))
  const options = store.options(proxy.url)
  const name = `${options.prefix}_peer0_org1_main`
  await withStore(store.open(options), async (db) => {
    await db.setIndexes!('cc', BY_N)
    await put(db, [['a', { n: 1 }]])
    await put(db, [['b', { n: 2 }]])
    await couch.load(
      `${name}_replica`,
      (await couch.documents(name)).filter(({ _id }) => _id !== '/cc b'),
    )
    const outcomes = new Set<unknown>()
    for (const period of [2, 3])
      for (const read of readsOf(db))
        for (let phase = 0; phase < period; phase++) {
          let requests = phase
          isReplica = () => requests++ % period === 0
          outcomes.add(await read().catch(({ code }) => code))
        }
    expect(outcomes).toEqual(new Set([2, 'STATE_DB_DIVERGED']))

    isReplica = (path) => path.endsWith('_bulk_docs')
    await expect(put(db, [['a', { n: 0 }]])).rejects.toMatchObject({ code: 'STATE_DB_OUTCOME_UNKNOWN' })
    isReplica = () => false
    expect((await db.savePoint())?.blockNumber).toBe(3)
    expect(await readsOf(db)[2]!()).toBe(1)
  })
})

test('a changed password is sent once, however many requests fail, and the new one works at once', async (store) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'heddle-secret-'))
  const file = join(folder.path, 'password')
  const password = decodeURIComponent(new URL(store.server.url).password)
  let [isChanged, failures] = [false, 0]
  using proxy = await httpProxy(store.server.url, ({ url, headers }) => {
    if (isChanged && headers.authorization !== undefined) failures++
    return isChanged ? 401 : url!
  })
  writeFileSync(file, password)
  await withStore(store.open({ ...store.options(proxy.url), password: { file } }), async (db) => {
    writeFileSync(file, 'old')
    isChanged = true
    for (let round = 0; round < 3; round++) {
      const reads = await Promise.allSettled(Array.from({ length: 20 }, () => db.get('cc', 'k')))
      for (const read of reads) expect(read).toMatchObject({ reason: { code: 'STATE_DB_UNAVAILABLE' } })
    }
    // On a slow machine, the one early retry may have become due.
    expect([1, 2]).toContain(failures)
    isChanged = false
    writeFileSync(file, password)
    expect(await db.get('cc', 'k')).toBeUndefined()
  })
})

test('a restore into the database that has replaced the lost one is noticed', async (store) => {
  const [couch, options, context] = [store as CouchStore, store.options(), peerContext()]
  const name = `${options.prefix}_peer0_org1_main`
  await withStore(store.open(options, context), (db) => put(db, [['k', 'old']]))
  const old = await couch.documents(name)
  await couch.drop(name)
  await withStore(store.open(options, context), async (db) => {
    for (const key of ['a', 'b']) await put(db, [[key, 'new']])
    await couch.load(name, old)
    await expect(db.get('cc', 'k')).rejects.toMatchObject({ code: 'STATE_DB_DIVERGED' })
  })
  await expect(store.open(options, context)).rejects.toMatchObject({ code: 'STATE_DB_CORRUPT' })
})

test('a database of format 1 is converted', async (store) => {
  const [couch, options, context] = [store as CouchStore, store.options(), peerContext()]
  const name = `${options.prefix}_peer0_org1_main`
  await withStore(store.open(options, context), (db) => put(db, Object.entries({ a: { n: 1 }, b: { n: 2 } })))
  const old = (await couch.documents(name)).map((doc) =>
    doc._id === 'ledger' ? { ...doc, format: 1, origin: undefined, indexes: undefined, entries: undefined } : doc,
  )
  await couch.drop(name)
  await couch.load(name, old)
  await couch.request('POST', name, { _id: '?cc a', oversized: true })
  await withStore(store.open(options, context), async (db) => {
    await db.setIndexes!('cc', BY_N)
    for (const read of readsOf(db)) expect(await read()).toBe(2)
    await put(db, [['c', {}]])
  })
  expect(JSON.stringify(await couch.request('GET', `${name}/_changes`))).not.toContain('?cc')
})
