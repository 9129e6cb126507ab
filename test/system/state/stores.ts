import { randomBytes } from 'node:crypto'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { loadPlugin } from '@heddle/core'
import type { PluginContext, PluginFactory, StateDB, StateDBProvider, StateServerOptions } from '@heddle/core/plugin'
import {
  createSignaturePool,
  InProcessHub,
  memoryDisk,
  noMetrics,
  seededRandom,
  silentLogger,
  systemClock,
} from '@heddle/core/testing'
import { couchdb } from '@heddle/statedb-couchdb'
import { postgres } from '@heddle/statedb-postgres'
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
    const headers = { authorization, 'content-type': 'application/json', connection: 'close' }
    const response = await fetch(`${origin}/${path}`, { method, headers, body: body === undefined ? null : JSON.stringify(body) })
    if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`)
    return (await response.json()) as T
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

/** A TCP relay in front of a server, which can cut its connections. */
export class Relay {
  /** The server's URL through the relay. */
  url = ''
  /** Sees what clients send. If it returns true, the data is dropped and an outage begins. */
  failsAt: ((data: Buffer) => boolean) | undefined
  /** The bytes that clients have been sent. */
  received = 0
  private readonly sockets = new Set<Socket>()
  private readonly listener = createServer({ noDelay: true })
  private isDown = false

  static async to(serverUrl: string): Promise<Relay> {
    const relay = new Relay()
    const url = new URL(serverUrl)
    const target = { host: url.hostname, port: Number(url.port || (url.protocol === 'http:' ? 80 : 5432)), noDelay: true }
    relay.listener.on('connection', (client) => (relay.isDown ? client.destroy() : relay.join(client, connect(target))))
    await new Promise<void>((resolve) => relay.listener.listen(0, '127.0.0.1', resolve))
    url.host = `127.0.0.1:${(relay.listener.address() as AddressInfo).port}`
    relay.url = url.href
    return relay
  }

  /** Cuts all connections and refuses new ones until `reconnect`. */
  disconnect(): void {
    this.isDown = true
    for (const socket of this.sockets) socket.destroy()
  }

  reconnect(): void {
    this.isDown = false
    this.failsAt = undefined
  }

  [Symbol.dispose](): void {
    this.disconnect()
    this.listener.close()
  }

  private join(client: Socket, server: Socket): void {
    client.on('data', (data: Buffer) => (this.failsAt?.(data) ? this.disconnect() : server.write(data)))
    server.on('data', (data: Buffer) => (this.received += client.writable ? data.length : 0)).pipe(client)
    for (const [socket, other] of [
      [client, server],
      [server, client],
    ] as const) {
      this.sockets.add(socket)
      socket.on('error', () => {})
      socket.on('close', () => {
        this.sockets.delete(socket)
        other.end()
      })
    }
  }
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
