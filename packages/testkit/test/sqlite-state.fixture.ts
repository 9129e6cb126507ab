import { DatabaseSync } from 'node:sqlite'
import { deserialize, serialize } from 'node:v8'
import { crc32 } from 'node:zlib'
import { definePlugin, type Height, StateError, type StateWrite } from '@heddle/api/state-db'
import { MemoryStateDB } from '@heddle/sdk/testing'
import { like } from './collect.fixture.ts'

export type Bug =
  | 'has no transaction'
  | 'encodes the batch first, and has no transaction'
  | 'writes the save point after the transaction'
  | 'commits after an error'
  | 'commits every 1,000 writes'
  | 'ignores its checksums'
  | 'starts empty if it cannot read its rows'
  | 'starts empty if a commit cannot read its rows'

const capabilities = { durable: true, snapshot: true, richQuery: true, checksums: true }

/** A state database that serves reads from memory, and stores each write as a row. It is correct unless it is given a bug. */
export default definePlugin<'stateDb', { bug?: Bug }>({
  name: 'sqlite-state',
  provides: 'stateDb',
  capabilities,
  options: { type: 'object' },
  create: ({ environment: { disk } }, { bug }) => ({
    async open(channel) {
      const sql = new DatabaseSync(disk.realPath(`${channel}.db`)!)
      sql.exec('PRAGMA journal_mode = wal; PRAGMA synchronous = off; CREATE TABLE IF NOT EXISTS log (data, checksum)')
      let rows: { data: Uint8Array; checksum: number }[] = []
      try {
        rows = sql.prepare('SELECT * FROM log ORDER BY rowid').all() as typeof rows
      } catch (error) {
        if (bug !== 'starts empty if it cannot read its rows') throw error
      }
      if (bug !== 'ignores its checksums' && rows.some(({ data, checksum }) => crc32(data) !== checksum))
        throw new StateError('STATE_DB_CORRUPT', 'a row is damaged')
      const stored = rows.map(({ data }) => deserialize(data) as StateWrite | Height)
      const saved = stored.findLast((each) => 'blockNumber' in each)
      const memory = new MemoryStateDB()
      if (saved !== undefined)
        memory.commit(
          stored.filter((each) => 'key' in each),
          saved,
        )

      const insert = (item: StateWrite | Height): void => {
        const data = serialize(item)
        sql.prepare('INSERT INTO log VALUES (?, ?)').run(data, crc32(data))
      }
      const commit = (given: readonly StateWrite[], at: Height): void => {
        const [writes, savePoint] = bug?.startsWith('encodes') ? structuredClone([given, at] as const) : [given, at]
        if (bug === 'starts empty if a commit cannot read its rows')
          try {
            sql.prepare('SELECT count(*) FROM log').get()
          } catch {
            sql.exec('DELETE FROM log')
          }
        if (!bug?.endsWith('no transaction')) sql.exec('BEGIN')
        try {
          for (const [i, write] of writes.entries()) {
            insert(write)
            if (bug === 'commits every 1,000 writes' && i % 1000 === 999) sql.exec('COMMIT; BEGIN')
          }
          if (bug === 'writes the save point after the transaction') sql.exec('COMMIT')
          insert(savePoint)
        } catch (error) {
          if (sql.isTransaction) sql.exec(bug === 'commits after an error' ? 'COMMIT' : 'ROLLBACK')
          throw error
        }
        if (sql.isTransaction) sql.exec('COMMIT')
        memory.commit(writes, savePoint)
      }
      return like(memory, { capabilities, commit, close: async () => sql.close() } as object)
    },
    close: async () => {},
  }),
})
