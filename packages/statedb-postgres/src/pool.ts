import { checkServerIdentity } from 'node:tls'
import { StateError } from '@heddle/api/state-db'
import { HeddleError } from '@heddle/api/utilities'
import { isTlsFailure, type StateServer } from '@heddle/storage'
import pg from 'pg'

const CONNECT_TIMEOUT_MS = 10_000
const NO_TIMEOUT_MS = 2 ** 31 - 1
/** The server ends a statement at the timeout. The peer waits this much longer for its answer before it gives up the connection. */
const TIMEOUT_GRACE_MS = 1_000
/** SQLSTATEs of transient failures: connection, serialization, resources, shutdown, I/O, an old snapshot, a standby, and the timeouts. */
const TRANSIENT = /^(08|40|53|57|58|72|55P03|55006|25006|25P03|25P04)/
/** A missing schema, table or primary key, as during a restore. */
const MISSING = /^(3F000|42P01|42P10)/
/** A damaged table or index. */
const DAMAGED = /^XX00[12]/
/** Invalid authorization, a missing database, and insufficient privilege. */
const DENIED = /^(28|3D000|42501)/
/** Data exceptions, constraint violations, errors of triggers and internal errors, whose messages may quote a value. */
const QUOTES_DATA = /^(22|23|P0|XX)/

const { BOOL, BYTEA, INT4 } = pg.types.builtins
/** The driver's own parsers are global, and the host program may have replaced them. Other types stay text. */
const PARSERS: Partial<Record<number, (text: string) => unknown>> = {
  [BOOL]: (text) => text === 't',
  [BYTEA]: (text) => Buffer.from(text.slice('\\x'.length), 'hex'),
  [INT4]: Number,
}

/** A connection. Values always go into parameters: only identifiers and fixed text are ever part of a statement. */
export interface Session {
  /** Identifies the connection. */
  readonly id: object
  query<R>(text: string, values?: readonly unknown[], options?: { readonly hasTimeout: false }): Promise<R[]>
}

/** A pool of connections to PostgreSQL, which translates failures into the errors of the port. */
export class Pool {
  /** The database's URL without credentials. */
  readonly url: string
  private readonly pool: pg.Pool
  private readonly timeoutMs: number
  private readonly configured = new WeakSet<object>()
  private readonly busy = new Set<pg.PoolClient>()
  private wasAccepted = false

  constructor({ url, username, password, tls, connections, timeoutMs }: StateServer) {
    this.url = url.href
    this.timeoutMs = timeoutMs
    const host = decodeURIComponent(url.hostname).replace(/^\[|\]$/g, '')
    this.pool = new pg.Pool({
      host,
      port: Number(url.port || 5432),
      database: decodeURIComponent(url.pathname.slice(1)),
      user: username,
      password,
      // The driver overwrites `servername` with the host.
      ssl:
        tls === undefined
          ? false
          : { ...tls, checkServerIdentity: (_, peer) => checkServerIdentity(tls.servername ?? host, peer) },
      max: connections,
      application_name: 'heddle',
      keepAlive: true,
      connectionTimeoutMillis: Math.min(CONNECT_TIMEOUT_MS, timeoutMs),
      query_timeout: Math.min(timeoutMs + TIMEOUT_GRACE_MS, NO_TIMEOUT_MS),
      types: { getTypeParser: (type: number) => PARSERS[type] ?? String },
    })
    // A connection that fails is dropped from the pool, and its statement, if any, is rejected.
    this.pool.on('error', () => {}).on('connect', (client) => client.on('error', () => {}))
    // No option overrides the host program's `pg.defaults.binary`.
    this.pool.on('connect', (client) => Object.assign(client, { binary: false }))
  }

  /**
   * Runs a task on one connection, which is closed if the task fails. That also rolls back its transaction.
   *
   * @throws StateError STATE_DB_UNAVAILABLE, STATE_DB_ACCESS_DENIED, STATE_DB_FAILED
   */
  async use<T>(task: (session: Session) => Promise<T>): Promise<T> {
    const client = await this.pool.connect().catch(this.fail)
    const query: Session['query'] = async (text, values = [], options) => {
      const statement = { text, values: [...values], ...(options && { query_timeout: NO_TIMEOUT_MS }) }
      if (options) await query('SET statement_timeout = 0')
      const { rows } = await client.query(statement).catch(this.fail)
      if (options) await query(`SET statement_timeout = ${this.timeoutMs}`)
      return rows
    }
    let hasFailed = true
    this.busy.add(client)
    try {
      if (!this.configured.has(client)) {
        // Every statement has an index in the order that it needs. Without current statistics, as after a bulk load, the
        // planner would prefer to sort a whole range for each page. The server does not notice a closed connection during a
        // statement, so it needs the timeout too. Without `row_security`, a policy fails a read instead of hiding rows.
        await query(`SET enable_seqscan = off; SET enable_bitmapscan = off; SET enable_sort = off; SET jit = off;
          SET client_encoding = 'UTF8'; SET bytea_output = 'hex'; SET row_security = off;
          SET statement_timeout = ${this.timeoutMs}; SET idle_in_transaction_session_timeout = ${this.timeoutMs}`)
        this.configured.add(client)
      }
      const result = await task({ id: client, query })
      hasFailed = false
      this.wasAccepted = true
      return result
    } finally {
      if (this.busy.delete(client)) client.release(hasFailed)
    }
  }

  /** Closes all connections, including those with a statement in flight. */
  close(): Promise<void> {
    for (const client of this.busy) client.release(true)
    this.busy.clear()
    return this.pool.end()
  }

  private readonly fail = (cause: Error & { code?: string }): never => {
    if (cause instanceof HeddleError && !this.wasAccepted) throw cause
    const state = cause instanceof pg.DatabaseError ? (cause.code ?? '') : undefined
    const isDenied = state === undefined ? isTlsFailure(cause) || /support SSL|^SASL/.test(cause.message) : DENIED.test(state)
    // Credentials that have worked are probably being rotated, so the peer waits for the new ones.
    const denied = this.wasAccepted ? 'STATE_DB_UNAVAILABLE' : 'STATE_DB_ACCESS_DENIED'
    const code = isDenied ? denied : codeOf(state)
    const advice = isDenied ? ' (check url, username, password and tls in the options of stateDb)' : ''
    // The cause is omitted, because the details of a server's error may quote a value.
    const reason = state !== undefined && QUOTES_DATA.test(state) ? `SQLSTATE ${state}` : cause.message || cause.code
    throw new StateError(code, `PostgreSQL at ${this.url}: ${reason}${advice}`, { url: this.url, state })
  }
}

/** @param state undefined if the connection has failed */
function codeOf(state: string | undefined): StateError['code'] {
  if (state === undefined || TRANSIENT.test(state)) return 'STATE_DB_UNAVAILABLE'
  if (MISSING.test(state)) return 'STATE_DB_DIVERGED'
  return DAMAGED.test(state) ? 'STATE_DB_CORRUPT' : 'STATE_DB_FAILED'
}

/** Runs a task in a transaction. If the task fails, `Pool.use` closes the connection, which rolls the transaction back. */
export async function inTransaction<T>(session: Session, task: () => Promise<T>): Promise<T> {
  await session.query('BEGIN ISOLATION LEVEL READ COMMITTED')
  const result = await task()
  await session.query('COMMIT')
  return result
}
