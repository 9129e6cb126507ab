import { postgres } from '@heddle/statedb-postgres'
import pg from 'pg'
import { expect } from 'vitest'
import { BY_N, readsOf } from './restore-tests.ts'
import { SERVER_TLS, startPostgres } from './servers.ts'
import { storeSuite } from './store-suite.ts'
import { PostgresStore, peerContext, put, withStore } from './stores.ts'

const test = storeSuite('PostgreSQL', postgres, async () => new PostgresStore(await startPostgres(SERVER_TLS)))

test('the statistics keep no erased value, even if it was the last one in an index', (store) => {
  const options = store.options()
  const schema = `${options.prefix}_peer0_org1_main`
  const query = (text: string, values?: unknown[]) => (store as PostgresStore).query<{ column: string }>(text, values)
  const columnsWithSecret = async () => {
    const text = `SELECT tablename || '.' || attname AS column FROM pg_stats
      WHERE schemaname = $1 AND concat(most_common_vals, histogram_bounds) ~ ('secret|' || encode('secret', 'hex'))`
    return (await query(text, [schema])).map(({ column }) => column)
  }
  return withStore(store.open(options), async (db) => {
    const [namespace, keys] = ['cc$$ppatients', ['secret1', 'secret2']]
    await db.setIndexes!(namespace, [{ name: 'byDiagnosis', fields: ['diagnosis'] }])
    await put(db, [['public', {}]])
    await put(
      db,
      keys.map((key) => [key, { diagnosis: key }]),
      namespace,
    )
    await query(`ANALYZE "${schema}".state, "${schema}".index_entries`)
    expect(await columnsWithSecret()).toEqual(expect.arrayContaining(['state.value', 'state.document', 'index_entries.head']))
    await put(
      db,
      keys.map((key) => [key, undefined]),
      namespace,
    )
    await db.erase!([namespace])
    expect(await columnsWithSecret()).toEqual([])
    expect(await query(`SELECT * FROM "${schema}".index_entries WHERE head <> ''`)).toEqual([])
  })
})

test("an operator's expression indexes and extended statistics keep no erased value", (store) => {
  const options = store.options()
  const schema = `${options.prefix}_peer0_org1_main`
  const query = (text: string, values?: unknown[]) => (store as PostgresStore).query<{ name: string }>(text, values)
  const withSecret = async () => {
    const text = `SELECT DISTINCT name FROM (
        SELECT schemaname, tablename AS name, s::text AS content FROM pg_stats s WHERE tablename LIKE 'own%'
        UNION ALL SELECT schemaname, statistics_name, s::text FROM pg_stats_ext s
        UNION ALL SELECT schemaname, statistics_name, s::text FROM pg_stats_ext_exprs s
      ) AS found WHERE schemaname = $1 AND content ~ 'secret' ORDER BY name`
    return (await query(text, [schema])).map(({ name }) => name)
  }
  return withStore(store.open(options), async (db) => {
    const [namespace, keys] = ['cc$$ppatients', ['a', 'b', 'c']]
    const diagnosis = "(document->>'diagnosis')"
    await put(db, [['public', {}]])
    await put(
      db,
      keys.map((key) => [key, { diagnosis: 'secret' }]),
      namespace,
    )
    await query(`SET search_path = "${schema}";
      CREATE INDEX own_whole ON state (${diagnosis});
      CREATE STATISTICS own_columns (mcv) ON document, block FROM state;
      CREATE STATISTICS own_expression ON ${diagnosis} FROM state;
      ANALYZE state`)
    expect(await withSecret()).toEqual(['own_columns', 'own_expression', 'own_whole'])
    await put(
      db,
      keys.map((key) => [key, undefined]),
      namespace,
    )
    await db.erase!([namespace])
    expect(await withSecret()).toEqual([])
  })
})

test("a schema of format 1 is converted, and works with a publication and the host program's type parsers", async (store) => {
  const [server, options, context] = [store as PostgresStore, store.options(), peerContext()]
  const schema = `${options.prefix}_peer0_org1_main`
  await withStore(store.open(options, context), async (db) => {
    await db.setIndexes!('cc', BY_N)
    await put(db, [['a', { n: 1 }]])
  })
  await server.query(`SET search_path = ${schema}; UPDATE ledger SET format = 1; ALTER TABLE ledger DROP CONSTRAINT ledger_pkey;
    DELETE FROM state WHERE head = ''; DELETE FROM index_entries WHERE head = '';
    CREATE PUBLICATION ${schema} FOR TABLE ledger, state, indexes, index_entries`)
  const { INT8, INT4, BYTEA, BOOL } = pg.types.builtins
  const parsers = [INT8, INT4, BYTEA, BOOL].map((type) => [type, pg.types.getTypeParser(type)] as const)
  try {
    for (const [type] of parsers) pg.types.setTypeParser(type, Number)
    await withStore(store.open(options, context), async (db) => {
      await put(db, [['b', { n: 2 }]])
      await db.setIndexes!('cc', BY_N)
      for (const read of readsOf(db)) expect(await read()).toBe(2)
    })
  } finally {
    for (const [type, parser] of parsers) pg.types.setTypeParser(type, parser)
    await server.query(`DROP PUBLICATION ${schema}`)
  }
})

test('a statement that times out is ended in the server', async (store) => {
  const options = { ...store.options(), timeoutMs: 1_000 }
  await withStore(store.open(options), async (db) => {
    const administrator = new pg.Client(store.server.url)
    await administrator.connect()
    try {
      const table = `${options.prefix}_peer0_org1_main.state`
      await administrator.query(`BEGIN; LOCK ${table}`)
      await expect(db.get('cc', 'k')).rejects.toMatchObject({ code: 'STATE_DB_UNAVAILABLE' })
      const waiting = await administrator.query('SELECT FROM pg_locks WHERE relation = $1::regclass AND NOT granted', [table])
      expect(waiting.rows).toEqual([])
    } finally {
      await administrator.end()
    }
  })
})
