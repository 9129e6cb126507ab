// A server that goes back in time, or loses part of the state, while its connections stay open.
import assert from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { StateDB } from '@heddle/api/state-db'
import { createNetwork, defineChaincode } from '@heddle/sdk'
import { drain } from '../../../packages/testkit/src/state-db-conformance/subject.ts'
import { eventually } from '../support/eventually.ts'
import type { StoreTest } from './store-suite.ts'
import { CouchStore, type PostgresStore, put, withStore } from './stores.ts'

const TABLES = ['ledger', 'state', 'indexes', 'index_entries']
export const BY_N = [{ name: 'byN', fields: ['n'] }]

/** Each kind of read, as a function that returns the number of values. A complete state has the keys `a` and `b`. */
export const readsOf = (db: StateDB): (() => Promise<number>)[] => [
  async () => (await db.getMany('cc', ['a', 'b'])).filter(Boolean).length,
  async () => (await drain(db.range('cc', '', ''))).length,
  async () => (await drain(db.query!('cc', '{"selector":{"n":{"$gt":0}}}'))).length,
  async () => (await drain(db.query!('cc', '{"selector":{"other":{"$exists":false}}}'))).length,
]

/** Copies a database, and returns the function that puts the copy in its place, with or without the values. */
async function backUp(store: CouchStore | PostgresStore, name: string): Promise<(hasValues: boolean) => Promise<unknown>> {
  if (store instanceof CouchStore) {
    const docs = await store.documents(name)
    return (hasValues) =>
      store.drop(name).then(() =>
        store.load(
          name,
          docs.filter(({ _id }) => hasValues || !_id.startsWith('/')),
        ),
      )
  }
  await store.query(
    `CREATE SCHEMA ${name}_copy; ${TABLES.map((t) => `CREATE TABLE ${name}_copy.${t} AS TABLE ${name}.${t}`).join(';')}`,
  )
  return (hasValues) => {
    const loads = TABLES.filter((t) => hasValues || t !== 'state').map((t) => `INSERT INTO ${name}.${t} TABLE ${name}_copy.${t}`)
    return store.query(`TRUNCATE ${TABLES.map((t) => `${name}.${t}`)}; ${loads.join(';')}`)
  }
}

const sums = defineChaincode({
  write: (stub, key, value) => stub.putState(key, value),
  read: async (stub, key) => `${Buffer.from(await stub.getState(key))}`,
  async total(stub) {
    let sum = 0
    for await (const { value } of stub.getStateByRange('a', 'b')) sum += Number(Buffer.from(value))
    await stub.putState('total', `${sum}`)
    return `${sum}`
  },
})

export function restoreTests(test: StoreTest): void {
  for (const isOlder of [true, false])
    test(`no read or commit accepts ${isOlder ? 'an older copy' : 'the current save point without the values'}`, async (store) => {
      const options = store.options()
      await withStore(store.open(options), async (db) => {
        await db.setIndexes!('cc', BY_N)
        await put(db, [['a', { n: 1 }]])
        const name = `${options.prefix}_peer0_org1_main`
        const older = isOlder ? await backUp(store, name) : undefined
        await put(db, [['b', { n: 2 }]])
        for (const read of readsOf(db)) assert.equal(await read(), 2)
        await (older ?? (await backUp(store, name)))(isOlder)
        for (const read of readsOf(db)) await assert.rejects(read, { code: 'STATE_DB_DIVERGED' })
        const version = { blockNumber: 3, txNumber: 0 }
        await assert.rejects(async () =>
          db.commit([{ namespace: 'cc', key: 'a', value: undefined, metadata: undefined, version }], version),
        )
        await assert.rejects(async () => db.savePoint(), { code: 'STATE_DB_DIVERGED' })
      })
    })

  test('a peer whose server is restored, half restored or dropped catches up by itself, and agrees with the others', async (store) => {
    using folder = mkdtempDisposableSync(join(tmpdir(), 'heddle-state-'))
    const options = store.options()
    await using network = await createNetwork({
      organizations: ['Org1', 'Org2'],
      storage: { folder: folder.path },
      stateDbByPeer: { 'peer0.org2': store.plugin(options) },
      chaincodes: { sums: { chaincode: sums, endorsement: "OR('Org1MSP.peer')" } },
      log: { level: 'silent' },
    })
    const contract = network.gateway('Org1').contract('sums')
    let total = 0
    for (const loss of ['restored', 'half restored', 'dropped']) {
      const name = (await store.list(`${options.prefix}_`))[0]!
      const restore = await backUp(store, name)
      await contract.submit('write', `a${total++}`, '1')
      await network.channel('main').synchronize()
      await (loss === 'dropped' ? store.drop(name) : restore(loss === 'restored'))
      if (!(store instanceof CouchStore)) await store.drop(`${name}_copy`)
      // Validation repeats the range scan, which gives another result on the old state.
      await contract.submit('total')
      const read = () => contract.evaluate('read', 'total', { endorsingOrganizations: ['Org2MSP'] }).catch(() => [])
      await eventually(
        `the peer has caught up after its state was ${loss}`,
        async () => `${Buffer.from(await read())}` === `${total}`,
      )
      assert.equal(network.peer('peer0.org2').commitHash('main'), network.peer('peer0.org1').commitHash('main'))
    }
  })
}
