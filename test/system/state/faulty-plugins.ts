// Small plugins on PostgreSQL. Each is correct unless it is given a bug, which only a fault of its connection reveals.
import { setTimeout as sleep } from 'node:timers/promises'
import { BlockStoreError } from '@heddle/api/block-store'
import type { Block } from '@heddle/api/ledger'
import type { StateDB } from '@heddle/api/state-db'
import type { Plugin } from '@heddle/api/utilities'
import { definePlugin, LogError, type OrderedLog, orderingFromLog } from '@heddle/consensus-kit'
import { BlockFileStore, memoryDisk } from '@heddle/sdk/testing'
import { postgres } from '@heddle/statedb-postgres'
import pg from 'pg'
import { like } from '../../../packages/testkit/test/collect.fixture.ts'

type Options = { url: string; prefix: string }

const POLL_INTERVAL_MS = 5

function connect({ url }: Options): pg.Pool {
  return new pg.Pool({ connectionString: url }).on('error', () => {}).on('connect', (client) => client.on('error', () => {}))
}

type LogBug =
  | 'claims retry'
  | 'retries once, and then claims retry'
  | 'ignores a failure'
  | 'has no lock'
  | 'stops reading'
  | 'backs off, and then claims retry'

/** Returns an ordering plugin whose log is a table. */
export const postgresLog = (bug?: LogBug) =>
  definePlugin<'ordering', Options>({
    name: 'postgres-log',
    provides: 'ordering',
    capabilities: { faultModel: 'crash', simulable: false, nodes: { min: 1 } },
    options: { type: 'object' },
    create(_context, options) {
      const pool = connect(options)
      const table = `${options.prefix}_log.records`
      const position = (id: string): Uint8Array => Buffer.from(id.padStart(16, '0'))
      const insert = async (records: readonly Uint8Array[], lost: 'LOG_UNAVAILABLE' | 'LOG_OUTCOME_UNKNOWN') => {
        // Without the lock, a transaction can take its ID before another, and commit after it.
        const lock = bug === 'has no lock' ? 'true' : 'pg_advisory_xact_lock(1)'
        const text = `WITH locked AS MATERIALIZED (SELECT ${lock}) INSERT INTO ${table} (data) SELECT unnest($1::bytea[]) FROM locked RETURNING id`
        const { rows } = await pool.query(text, [records]).catch((cause) => Promise.reject(new LogError(lost, cause.message)))
        return position(rows.at(-1).id)
      }
      let count = 0
      const log: OrderedLog = {
        start: async () => {
          await pool.query(
            `CREATE SCHEMA IF NOT EXISTS ${options.prefix}_log; CREATE TABLE IF NOT EXISTS ${table} (id bigserial, data bytea)`,
          )
        },
        stop: async () => {},
        async append(records) {
          const appending = insert(records, bug === 'claims retry' ? 'LOG_UNAVAILABLE' : 'LOG_OUTCOME_UNKNOWN')
          if (bug === 'retries once, and then claims retry') return appending.catch(() => insert(records, 'LOG_UNAVAILABLE'))
          if (bug === 'backs off, and then claims retry')
            return appending.catch(() => sleep(500).then(() => insert(records, 'LOG_UNAVAILABLE')))
          count += records.length
          return bug === 'ignores a failure' ? appending.catch(() => position(`${count}`)) : appending
        },
        async *read(after, signal) {
          for (let last = Buffer.from(after).toString() || '0'; !signal.aborted; await sleep(POLL_INTERVAL_MS)) {
            const found = await pool.query(`SELECT * FROM ${table} WHERE id > $1 ORDER BY id`, [last]).catch(() => undefined)
            if (found === undefined && bug === 'stops reading') return
            if (found === undefined) throw new LogError('LOG_UNAVAILABLE', 'the read failed')
            last = found.rows.at(-1)?.id ?? last
            yield found.rows.map(({ id, data }) => ({ position: position(id), data }))
          }
        },
      }
      return orderingFromLog({ provider: { start: async () => {}, stop: () => pool.end(), open: async () => log } })
    },
  })

/** Returns a block store that serves reads from memory, and writes to a table. */
export const postgresBlocks = (bug?: 'cannot repeat an append') =>
  definePlugin<'blockStore', Options>({
    name: 'postgres-blocks',
    provides: 'blockStore',
    capabilities: { durable: true },
    options: { type: 'object' },
    create({ environment: { random, logger } }, options) {
      const pool = connect(options)
      const table = `${options.prefix}_blocks.blocks`
      return {
        async open() {
          await pool.query(`CREATE SCHEMA ${options.prefix}_blocks; CREATE TABLE ${table} (number int PRIMARY KEY, data bytea)`)
          const memory = await BlockFileStore.open({ disk: memoryDisk(), folder: 'blocks', random, logger })
          const appendAll = async (blocks: readonly Block[]): Promise<void> => {
            const text = `INSERT INTO ${table} SELECT * FROM unnest($1::int[], $2::bytea[]) ${bug ? '' : 'ON CONFLICT DO NOTHING'}`
            await pool.query(text, [blocks.map(({ number }) => number), blocks.map((block) => block.encode())]).catch((cause) => {
              throw new BlockStoreError(cause.code === '23505' ? 'LEDGER_OUT_OF_ORDER' : 'LEDGER_OUTCOME_UNKNOWN', cause.message)
            })
            await memory.appendAll(blocks)
          }
          return like(memory, { appendAll, append: (block) => appendAll([block]) })
        },
        close: () => pool.end(),
      }
    },
  })

/** Returns the PostgreSQL state database with some members replaced. */
export const postgresState = (change: (db: StateDB) => Partial<StateDB>): Plugin<'stateDb', never> => ({
  ...postgres,
  async create(context, options) {
    const provider = await postgres.create(context, options)
    return like(provider, { open: (channel) => provider.open(channel).then((db) => like(db, change(db))) })
  },
})
