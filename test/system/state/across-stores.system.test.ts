// LevelDB, CouchDB and PostgreSQL must be indistinguishable to chaincode and to other peers.
// @module-tag extended
import { mkdtempDisposableSync, mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { StateDB } from '@heddle/api/state-db'
import { builtin, loadPlugin } from '@heddle/sdk'
import { fileDisk } from '@heddle/sdk/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { runHistory } from '../histories/history.ts'
import { once } from '../support/once.ts'
import { isFull, seedRange } from '../support/settings.ts'
import { rebuildOnEachStore } from './peer-tests.ts'
import { askCouchDb, compareAnswers } from './query-differential.ts'
import { startCouchDb, startPostgres } from './servers.ts'
import { CouchStore, PostgresStore, peerContext, withStore } from './stores.ts'

const cleanup = new AsyncDisposableStack()
let couch: CouchStore
let postgres: PostgresStore
let folder: string

beforeAll(async () => {
  folder = cleanup.use(mkdtempDisposableSync(join(tmpdir(), 'heddle-state-'))).path
  couch = cleanup.adopt(new CouchStore(await startCouchDb()), (store) => store.stop())
  postgres = cleanup.adopt(new PostgresStore(await startPostgres()), (store) => store.stop())
})
afterAll(() => cleanup.disposeAsync())

async function openLevel(): Promise<StateDB> {
  const provider = await (await loadPlugin('stateDb', builtin.level())).create(
    peerContext(fileDisk(mkdtempSync(join(folder, 'level-')))),
  )
  return provider.open('main')
}

const references = Array.from({ length: isFull ? 10 : 1 }, (_, i) =>
  once(() => askCouchDb(couch.server.url, i + 1, isFull ? 600 : 200)),
)
const openers = { LevelDB: openLevel, CouchDB: () => couch.open(), PostgreSQL: () => postgres.open() }

for (const [name, open] of Object.entries(openers))
  it(`${name}: rich queries give CouchDB's results, order and pages`, { timeout: 1_800_000 }, async () => {
    let [compared, indexed] = [0, 0]
    for (const ask of references) {
      const reference = await ask()
      indexed += await withStore(open(), (db) => compareAnswers(db, reference))
      compared += reference.answers.length
    }
    expect(indexed, 'the queries that used an index').toBeGreaterThan(compared / 4)
  })

it('heddle node rebuild moves a peer from LevelDB to PostgreSQL, to CouchDB and back', () => rebuildOnEachStore(couch, postgres))

for (const seed of seedRange(isFull ? 20 : 1))
  it(`peers on LevelDB, CouchDB and PostgreSQL agree with each other and a model in random history ${seed}`, async ({
    annotate,
  }) => {
    const servers = {
      stateDbByPeer: { 'peer0.org2': couch.plugin(couch.options()), 'peer0.org3': postgres.plugin(postgres.options()) },
      crashes: [couch, postgres].flatMap(({ crash }) => crash ?? []),
    }
    const { complaints, attempts, blocks, faults } = await runHistory({ seed, size: 150, rounds: 2, servers })
    await annotate(JSON.stringify({ attempts, blocks, faults }))
    expect(complaints).toEqual([])
  })
