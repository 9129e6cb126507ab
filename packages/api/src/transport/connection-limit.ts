import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { EvictingPool } from '../concurrency/evicting-pool.ts'
import type { Lease } from '../concurrency/fair-pool.ts'
import type { Tenant } from '../concurrency/fair-queue.ts'
import { descriptors } from './descriptor-budget.ts'
import { LARGE_ANONYMOUS } from './fair-scheduler.ts'
import {
  FRAMING_BYTES,
  MAX_OVERHEAD_BYTES,
  MAX_PIPELINED_REQUESTS,
  MIN_CONNECTIONS,
  OVERHEAD_HALF_LIFE_MS,
  SMALL_READ_BYTES,
} from './limits.ts'
import { fractionAt, overload } from './overload.ts'
import { pacedReads } from './paced-reads.ts'

/** A connection that a {@link ConnectionLimit} counts. */
export interface LimitedConnection {
  /** Protects the connection from unauthenticated ones. Its first owner counts. */
  identify(owner: Tenant): void
  /** Reports received data that belongs to a call, and is therefore subject to budgets and turns. This may end calls and connections. */
  received(bytes: number): void
  /** Returns the size of such data that the server has not looked at yet. A server that pauses calls sets this. */
  unreadBytes?: () => number
  close(): void
  /** Stops counting the connection, so that it is never shed. If it has an owner, its reads still take turns. */
  release(): void
}

/**
 * Bounds the connections of a listener without refusing new ones, because behind a proxy an outsider has the same address as the members.
 * When there are too many unauthenticated connections, the address that has the most loses its oldest. Authenticated ones are counted
 * separately, by their owners. Connections also take turns in reading, unless Node's native code reads their TCP sockets directly.
 * All listeners of a process also share a limit that follows from its file descriptors.
 *
 * While the process is overloaded, both limits shrink. The listener then also closes the connections that have much overhead: bytes that
 * the socket has read but that no budget has seen, such as pings, tiny frames, TLS key updates and the bodies of refused requests.
 */
export class ConnectionLimit {
  private readonly pools: Pools
  private readonly open = new Map<string, Connection>()

  /**
   * @param limit the number of unauthenticated connections
   * @param memberLimit the number of authenticated ones
   */
  constructor(
    private readonly limit: number,
    private readonly memberLimit = limit,
  ) {
    this.pools = { anonymous: new EvictingPool(limit, 'oldest'), members: new EvictingPool(memberLimit, 'oldest') }
  }

  /**
   * Limits all connections of an HTTP server whose `request` listeners have been added. Those then get the requests of a connection one
   * at a time, so a client that does not read holds only one response. A connection with more than 32 unanswered requests is closed.
   */
  static of(server: Server, limit: number): ConnectionLimit {
    const connections = new ConnectionLimit(limit)
    const handlers = server.listeners('request')
    // With a listener for data, Node's HTTP parser no longer reads the socket directly.
    server.on('connection', (socket) => connections.add(socket.on('data', () => {})))
    // Node answers three kinds of requests by itself, and would queue any number of those responses. A server may ignore an unknown expectation.
    Object.assign(server, { requireHostHeader: false })
    server.on('checkExpectation', (request, response) => server.emit('request', request, response))
    server.on('dropRequest', (_, socket) => socket.destroy())
    // Node parses all requests that it has read, and a client can pipeline thousands in one packet.
    server.removeAllListeners('request').on('request', (request: IncomingMessage, response: ServerResponse) => {
      const connection = connections.open.get(keyOf(request.socket))
      if (connection === undefined || ++connection.requests > MAX_PIPELINED_REQUESTS) return void request.socket.destroy()
      response.once('close', () => connection.requests--)
      connection.received(request.rawHeaders.reduce((sum, { length }) => sum + length, request.url!.length))
      const handle = (): void => {
        if (request.httpVersion === '1.1' && request.headers.host === undefined)
          return void response.writeHead(400, { connection: 'close' }).end()
        for (const handler of handlers) if (!request.socket.destroyed) handler.call(server, request, response)
      }
      if (response.socket !== null) handle()
      else response.once('socket', () => setImmediate(handle))
    })
    return connections
  }

  /** Counts a TCP socket until it closes. */
  add(socket: Socket): LimitedConnection {
    const key = keyOf(socket)
    const connection = new Connection(socket, this.pools, () => this.open.get(key) === connection && this.open.delete(key))
    this.open.set(key, connection)
    socket.once('close', () => connection.release())
    pacedReads.add(socket, (bytes) => connection.readerOf(bytes))
    overload.watch(this)
    // An eviction may follow, and a socket has no event for its first write.
    if (this.open.size > this.pools.anonymous.limit) for (const each of this.open.values()) each.updateStage()
    connection.updateStage()
    return connection
  }

  /** Returns the connection of a socket that was added, or of a TLS socket on it, unless it has been closed. */
  find(socket: Socket): LimitedConnection | undefined {
    return this.open.get(keyOf(socket))
  }

  /** @internal */
  shed(elapsedMs: number): boolean {
    const pressure = Math.max(overload.pressure.memory, overload.pressure.delay)
    const decay = 0.5 ** (elapsedMs / OVERHEAD_HALF_LIFE_MS)
    for (const connection of this.open.values())
      if (connection.hasMuchOverhead(decay) && pressure > (connection.isIdentified ? 1 : 0)) connection.close()
      else connection.updateStage()
    const shrunk = (limit: number, fraction: number): number => Math.max(limit * fraction, Math.min(limit, MIN_CONNECTIONS))
    this.pools.anonymous.setLimit(shrunk(this.limit, fractionAt(pressure)))
    this.pools.members.setLimit(shrunk(this.memberLimit, fractionAt(overload.pressure.memory - 1)))
    return this.open.size > 0
  }
}

type Pools = Readonly<Record<'anonymous' | 'members', EvictingPool>>

class Connection implements LimitedConnection {
  unreadBytes?: () => number
  private owner: Tenant | undefined
  /** The unanswered requests of HTTP/1. */
  requests = 0
  private leases: Lease<unknown>[] = []
  private stage: 'silent' | 'answered' | undefined
  private isReleased = false
  private overheadBytes = 0
  private measuredBytes = 0

  constructor(
    private readonly socket: Socket,
    private readonly pools: Pools,
    private readonly onReleased: () => void,
  ) {}

  get isIdentified(): boolean {
    return this.owner !== undefined
  }

  /** Small anonymous reads have turns of their own, so that a member's handshake does not wait for the bulk of a flood. */
  readerOf(bytes: number): Tenant | undefined {
    if (this.isIdentified || this.isReleased) return this.owner
    return { mspId: bytes < SMALL_READ_BYTES ? '' : LARGE_ANONYMOUS, id: this.socket.remoteAddress ?? '' }
  }

  /**
   * Sockets can be opened much faster than handshakes complete. The connections of an address that the server has answered therefore
   * have a share of their own, from which silent ones cannot evict them.
   */
  updateStage(): void {
    if (this.stage === 'answered' || this.isIdentified || this.isReleased) return
    const stage = this.socket.bytesWritten > 0 ? 'answered' : 'silent'
    if (stage === this.stage) return
    this.stage = stage
    const { remoteAddress = '', localPort } = this.socket
    // With the port, a flood of one listener cannot end the handshakes of another, although they come from the same address.
    this.moveTo('anonymous', { mspId: `${remoteAddress} ${localPort}`, id: stage })
  }

  identify(owner: Tenant): void {
    if (this.isIdentified || this.isReleased) return
    this.owner = owner
    this.moveTo('members', owner)
  }

  private moveTo(pool: keyof Pools, tenant: Tenant): void {
    for (const lease of this.leases) lease.release()
    const close = (): void => this.close()
    this.leases = [this.pools[pool].hold(tenant, 1, close), descriptors.hold(pool, tenant, close)]
    // One of the pools may have evicted the connection at once.
    if (this.isReleased) this.release()
  }

  received(bytes: number): void {
    // If the process still grows although the budgets have shrunk, their accounts are wrong, and only the socket's count is trusted.
    if (bytes >= FRAMING_BYTES && overload.pressure.memory < 2) this.overheadBytes -= bytes + FRAMING_BYTES
    overload.monitor?.poll()
  }

  /** @param decay the fraction of the overhead that is not forgiven yet */
  hasMuchOverhead(decay: number): boolean {
    // A client acknowledges what it reads.
    const bytes = this.socket.bytesRead - this.socket.bytesWritten / 2
    this.overheadBytes = (this.overheadBytes + bytes - this.measuredBytes) * decay
    this.measuredBytes = bytes
    return this.overheadBytes > MAX_OVERHEAD_BYTES && this.overheadBytes - 2 * (this.unreadBytes?.() ?? 0) > MAX_OVERHEAD_BYTES
  }

  close(): void {
    if (!this.isReleased) overload.monitor?.countClosedConnection()
    this.release()
    this.socket.destroy()
  }

  release(): void {
    this.isReleased = true
    for (const lease of this.leases) lease.release()
    this.onReleased()
  }
}

/** Returns a key that a TCP socket shares with the TLS socket on it. */
export function keyOf({ remoteAddress, remotePort, localAddress, localPort }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress} ${localPort}`
}
