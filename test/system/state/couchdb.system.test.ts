import { globSync, readFileSync } from 'node:fs'
import { couchdb } from '@heddle/statedb-couchdb'
import { expect } from 'vitest'
import { SERVER_TLS, startCouchDb } from './servers.ts'
import { storeSuite } from './store-suite.ts'
import { CouchStore, put, withStore } from './stores.ts'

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
