import { postgres } from '@heddle/statedb-postgres'
import { expect } from 'vitest'
import { SERVER_TLS, startPostgres } from './servers.ts'
import { storeSuite } from './store-suite.ts'
import { PostgresStore, put, withStore } from './stores.ts'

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
    expect(await query(`SELECT * FROM "${schema}".index_entries`)).toEqual([])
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
