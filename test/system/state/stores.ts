import { randomBytes } from 'node:crypto'
import type { PluginContext, PluginFactory, StateDB, StateDBProvider } from '@heddle/api/state-db'
import { noMetrics, seededRandom, silentLogger, systemClock } from '@heddle/api/utilities'
import { loadPlugin } from '@heddle/sdk'
import { createSignaturePool, InProcessHub, memoryDisk } from '@heddle/sdk/testing'
import { couchdb } from '@heddle/statedb-couchdb'
import { postgres } from '@heddle/statedb-postgres'
import type { StateServerOptions } from '@heddle/storage'
import pg from 'pg'
import type { TestServer } from './servers.ts'

/** Starts the names of this run's databases, so that it can share a server and remove only its own. */
const RUN = `test${randomBytes(4).toString('hex')}`
let prefixes = 0

/** A state database plugin with the server that it is tested on. */
export abstract class ServerStore {
  abstract readonly name: string
  abstract readonly plugin: PluginFactory<'stateDb', StateServerOptions>
  readonly server: TestServer

  constructor(server: TestServer) {
    this.server = server
  }

  /** Returns the names of the databases or schemas that start with a prefix. */
  abstract list(prefix: string): Promise<string[]>
  abstract drop(name: string): Promise<void>

  /** Returns options that lead to unused databases. */
  options(url = this.server.url): StateServerOptions & { url: string; prefix: string } {
    return { url, prefix: `${RUN}_${prefixes++}` }
  }

  /** Creates the provider of a peer, without the host's retries and cache. */
  async provider(options: StateServerOptions, context = peerContext()): Promise<StateDBProvider> {
    const loaded = await loadPlugin('stateDb', this.plugin(options))
    return loaded.plugin.create(context, loaded.options as never)
  }

  /** Opens the store of the channel `main`. Closing it closes its provider too. */
  async open(options: StateServerOptions = this.options(), context = peerContext()): Promise<StateDB> {
    const provider = await this.provider(options, context)
    try {
      const db = await provider.open('main')
      const close = db.close.bind(db)
      return Object.assign(db, { close: () => close().finally(() => provider.close()) })
    } catch (error) {
      await provider.close()
      throw error
    }
  }

  /** Kills and restarts the server. Undefined for a server that this process did not start. */
  get crash(): (() => Promise<void>) | undefined {
    const { process } = this.server
    return process && (() => process.kill().then(() => process.start()))
  }

  /** Stops the server, or removes this run's databases from one that stays. */
  async stop(): Promise<void> {
    if (this.server.process === undefined) await this.dropAll(RUN)
    await this.server.stop()
  }

  async dropAll(prefix: string): Promise<void> {
    for (const name of await this.list(`${prefix}_`)) await this.drop(name)
  }
}

export class CouchStore extends ServerStore {
  readonly name = 'CouchDB'
  readonly plugin = couchdb

  async request<T>(method: string, path: string, body?: object): Promise<T> {
    const { origin, username, password } = new URL(this.server.url)
    const authorization = `Basic ${btoa(decodeURIComponent(`${username}:${password}`))}`
    // A connection that is kept would be dead after a crash of the server.
    const headers = { authorization, accept: 'application/json', 'content-type': 'application/json', connection: 'close' }
    const response = await fetch(`${origin}/${path}`, { method, headers, body: body === undefined ? null : JSON.stringify(body) })
    if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`)
    return (await response.json()) as T
  }

  /** Returns the documents that replication would copy. */
  async documents(name: string): Promise<{ _id: string }[]> {
    const { rows } = await this.request<{ rows: { doc: { _id: string } }[] }>(
      'GET',
      `${name}/_all_docs?include_docs=true&attachments=true`,
    )
    return rows.map(({ doc }) => doc)
  }

  /** Creates a database with documents in the revisions that they have, as replication does. */
  async load(name: string, docs: readonly object[]): Promise<void> {
    // A peer's request can bring back the file of a database that is being deleted.
    await this.request('PUT', name).catch(() => {})
    await this.request('POST', `${name}/_bulk_docs`, { docs, new_edits: false })
  }

  async list(prefix: string): Promise<string[]> {
    return (await this.request<string[]>('GET', '_all_dbs')).filter((name) => name.startsWith(prefix))
  }

  drop(name: string): Promise<void> {
    return this.request('DELETE', name)
  }
}

export class PostgresStore extends ServerStore {
  readonly name = 'PostgreSQL'
  readonly plugin = postgres

  async query<R>(text: string, values: unknown[] = []): Promise<R[]> {
    const client = new pg.Client(this.server.url)
    await client.connect()
    try {
      return [await client.query(text, values)].flat().at(-1)!.rows
    } finally {
      await client.end()
    }
  }

  async list(prefix: string): Promise<string[]> {
    const rows = await this.query<{ nspname: string }>('SELECT nspname FROM pg_namespace WHERE starts_with(nspname, $1)', [
      prefix,
    ])
    return rows.map(({ nspname }) => nspname)
  }

  async drop(name: string): Promise<void> {
    await this.query(`DROP SCHEMA "${name}" CASCADE`)
  }
}

/** Returns the context of a peer with a new, empty disk. */
export function peerContext(disk = memoryDisk() as PluginContext['environment']['disk']): PluginContext {
  const [node, identity] = ['peer0.org1', new Uint8Array(0)]
  const transport = new InProcessHub().connect({ name: node, identity })
  const environment = {
    clock: systemClock,
    random: seededRandom(node),
    logger: silentLogger,
    metrics: noMetrics,
    disk,
    transport,
  }
  return { node, role: 'peer', mspId: 'Org1MSP', identity, environment, signatures: createSignaturePool({}) }
}

/** Commits the next block. A value of undefined deletes its key, and one that is not a string is written as JSON. */
export async function put(db: StateDB, values: Iterable<readonly [string, unknown]>, namespace = 'cc'): Promise<void> {
  const version = { blockNumber: ((await db.savePoint())?.blockNumber ?? 0) + 1, txNumber: 0 }
  const bytes = (value: unknown) =>
    value === undefined ? undefined : Buffer.from(typeof value === 'string' ? value : JSON.stringify(value))
  await db.commit(
    [...values].map(([key, value]) => ({ namespace, key, value: bytes(value), metadata: undefined, version })),
    version,
  )
}

/** Runs a task on a store, and closes the store. */
export async function withStore<T>(opening: Promise<StateDB>, task: (db: StateDB) => Promise<T>): Promise<T> {
  const db = await opening
  try {
    return await task(db)
  } finally {
    await db.close()
  }
}
