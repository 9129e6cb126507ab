import { type StateDB, type StateDBProvider, StateError } from '@heddle/api/state-db'
import { ConnectionShare, type StateOwner, type StateServer } from '@heddle/storage'
import pg from 'pg'
import { commonMark } from './marks.ts'
import { inTransaction, Pool, type Session } from './pool.ts'
import { createSchema, FORMAT, upgradeSchema } from './schema.ts'
import { Snapshots } from './snapshots.ts'
import { type Connections, PostgresStateDB } from './state-db.ts'

const STAGING_SUFFIX = '$new'
const TABLES = ['ledger', 'state', 'indexes', 'index_entries']
/** `pg_restore` creates these after it has loaded all rows. */
const INDEXES = ['state_pkey', 'indexes_pkey', 'index_entries_pkey', 'index_entries_in_order']

/** Finds, creates and replaces the schemas of one peer. */
export class PostgresProvider implements StateDBProvider {
  private readonly pool: Pool
  private readonly connections: Connections
  private readonly owner: StateOwner

  constructor(server: StateServer, owner: StateOwner) {
    this.pool = new Pool(server)
    this.connections = { pool: this.pool, snapshots: new Snapshots(server), filters: new ConnectionShare(server.connections) }
    this.owner = owner
  }

  async open(channel: string): Promise<StateDB> {
    const name = this.owner.databaseName(channel)
    await this.change(channel, async (session) => {
      const found = await this.inspect(session, name, channel)
      if (found === undefined) return this.create(session, name, channel)
      const schema = pg.escapeIdentifier(name)
      if (found === 1) await session.query(upgradeSchema(schema))
      if (found === 'incomplete' || (await commonMark(session, schema)) === null)
        throw new StateError('STATE_DB_CORRUPT', `${this.label(name)} was emptied, or only partly restored`)
    })
    return PostgresStateDB.open(this.connections, pg.escapeIdentifier(name), this.label(name))
  }

  async openStaging(channel: string): Promise<StateDB> {
    const current = this.owner.databaseName(channel)
    const name = current + STAGING_SUFFIX
    await this.change(channel, async (session) => {
      // Refuses another peer's schema now rather than after the rebuild.
      await this.inspect(session, current, channel)
      await this.drop(session, name, channel)
      await this.create(session, name, channel)
    })
    return PostgresStateDB.open(this.connections, pg.escapeIdentifier(name), this.label(name))
  }

  promoteStaging(channel: string): Promise<void> {
    const name = this.owner.databaseName(channel)
    return this.change(channel, async (session) => {
      await this.drop(session, name, channel)
      await session.query(`ALTER SCHEMA ${pg.escapeIdentifier(name + STAGING_SUFFIX)} RENAME TO ${pg.escapeIdentifier(name)}`)
    })
  }

  close(): Promise<void> {
    this.connections.snapshots.end()
    return this.pool.close()
  }

  /** Runs a change to a channel's schemas in a transaction, apart from those of other processes. */
  private change(channel: string, task: (session: Session) => Promise<void>): Promise<void> {
    return this.pool.use((session) =>
      inTransaction(session, async () => {
        await session.query('SELECT pg_advisory_xact_lock(hashtext($1))', [this.owner.databaseName(channel)])
        await task(session)
      }),
    )
  }

  /**
   * Returns the format of this peer's tables in a schema, or undefined if the schema is missing or empty.
   *
   * @throws StateError STATE_DB_FOREIGN, STATE_DB_FORMAT_UNKNOWN
   */
  private async inspect(session: Session, name: string, channel: string): Promise<number | 'incomplete' | undefined> {
    const schema = pg.escapeIdentifier(name)
    const text = 'SELECT relname FROM pg_class WHERE relnamespace = to_regnamespace($1)'
    const names = (await session.query<{ relname: string }>(text, [schema])).map(({ relname }) => relname)
    if (names.length === 0) return undefined
    const [ledger] = names.includes('ledger')
      ? await session.query<{ format: number; owner?: string }>(`SELECT * FROM ${schema}.ledger LIMIT 1`)
      : []
    // These are a peer's tables, but without a save point no peer can use them.
    if (ledger === undefined && names.includes('index_entries')) return 'incomplete'
    this.owner.check(this.label(name), channel, ledger?.owner)
    const { format } = ledger!
    if (format !== 1 && format !== FORMAT)
      throw new StateError('STATE_DB_FORMAT_UNKNOWN', `${this.label(name)} has format ${format}, not ${FORMAT}`)
    return [...TABLES, ...INDEXES].every((each) => names.includes(each)) ? format : 'incomplete'
  }

  private async create(session: Session, name: string, channel: string): Promise<void> {
    const [database] = await session.query<{ server_encoding: string }>('SHOW server_encoding')
    if (database!.server_encoding !== 'UTF8') {
      const message = `${this.pool.url} has the encoding ${database!.server_encoding}; create the database with ENCODING 'UTF8'`
      throw new StateError('STATE_DB_OPTIONS_WRONG', message)
    }
    const schema = pg.escapeIdentifier(name)
    await session.query(createSchema(schema))
    await session.query(`INSERT INTO ${schema}.ledger (format, owner) VALUES (1, $1)`, [this.owner.label(channel)])
    await session.query(upgradeSchema(schema))
  }

  /** Drops a schema of this peer. Without CASCADE, this fails instead of dropping tables and views that others have added. */
  private async drop(session: Session, name: string, channel: string): Promise<void> {
    const schema = pg.escapeIdentifier(name)
    const tables = TABLES.map((table) => `${schema}.${table}`)
    if ((await this.inspect(session, name, channel)) !== undefined)
      await session.query(`DROP VIEW IF EXISTS ${schema}.documents; DROP TABLE IF EXISTS ${tables}`)
    await session.query(`DROP SCHEMA IF EXISTS ${schema}`)
  }

  private label(name: string): string {
    return `the schema ${name} in ${this.pool.url}`
  }
}
