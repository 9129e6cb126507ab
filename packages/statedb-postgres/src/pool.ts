import { checkServerIdentity } from 'node:tls'
import { StateError } from '@heddle/api/state-db'
import { HeddleError } from '@heddle/api/utilities'
import { isTlsFailure, type StateServer } from '@heddle/storage'
import pg from 'pg'

const CONNECT_TIMEOUT_MS = 10_000
const NO_TIMEOUT_MS = 2 ** 31 - 1
/** SQLSTATEs of transient failures: connection, serialization, resources, shutdown, I/O, a lock timeout, a standby or an idle transaction. */
const TRANSIENT = /^(08|40|53|57|58|55P03|25006|25P03)/
/** Invalid authorization, a missing database, and insufficient privilege. */
const DENIED = /^(28|3D000|42501)/
/** Data exceptions, constraint violations, errors of triggers and internal errors, whose messages may quote a value. */
const QUOTES_DATA = /^(22|23|P0|XX)/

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
      query_timeout: timeoutMs,
    })
    // A connection that fails is dropped from the pool, and its statement, if any, is rejected.
    this.pool.on('error', () => {}).on('connect', (client) => client.on('error', () => {}))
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
      return (await client.query(statement).catch(this.fail)).rows
    }
    let hasFailed = true
    this.busy.add(client)
    try {
      if (!this.configured.has(client)) {
        // Every statement has an index in the order that it needs. Without current statistics, as after a bulk load, the
        // planner would prefer to sort a whole range for each page.
        await query(`SET enable_seqscan = off; SET enable_bitmapscan = off; SET enable_sort = off; SET jit = off;
          SET client_encoding = 'UTF8'; SET idle_in_transaction_session_timeout = ${this.timeoutMs}`)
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
    const code = isDenied ? denied : state === undefined || TRANSIENT.test(state) ? 'STATE_DB_UNAVAILABLE' : 'STATE_DB_FAILED'
    const advice = isDenied ? ' (check url, username, password and tls in the options of stateDb)' : ''
    // The cause is omitted, because the details of a server's error may quote a value.
    const reason = state !== undefined && QUOTES_DATA.test(state) ? `SQLSTATE ${state}` : cause.message || cause.code
    throw new StateError(code, `PostgreSQL at ${this.url}: ${reason}${advice}`, { url: this.url, state })
  }
}

/** Runs a task in a transaction. If the task fails, `Pool.use` closes the connection, which rolls the transaction back. */
export async function inTransaction<T>(session: Session, task: () => Promise<T>): Promise<T> {
  await session.query('BEGIN ISOLATION LEVEL READ COMMITTED')
  const result = await task()
  await session.query('COMMIT')
  return result
}
