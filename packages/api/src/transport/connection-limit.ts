import type { Server, Socket } from 'node:net'
import { EvictingPool } from '../concurrency/evicting-pool.ts'
import type { Lease } from '../concurrency/fair-pool.ts'
import type { Tenant } from '../concurrency/fair-queue.ts'

interface Connection {
  readonly close: () => void
  lease: Lease<unknown>
  isIdentified?: true
}

/**
 * Bounds the connections of a listener without refusing new ones, because behind a proxy a stranger has the same address as the members.
 * When there are too many unauthenticated connections, the address that has the most loses its oldest. Authenticated ones are counted
 * separately, by their owners.
 */
export class ConnectionLimit {
  private readonly strangers: EvictingPool
  private readonly members: EvictingPool
  private readonly open = new Map<string, Connection>()

  /** @param limit the connections of each of the two kinds */
  constructor(limit: number) {
    this.strangers = new EvictingPool(limit, 'oldest')
    this.members = new EvictingPool(limit, 'oldest')
  }

  /** Limits all connections that a server accepts. */
  static of(server: Server, limit: number): ConnectionLimit {
    const connections = new ConnectionLimit(limit)
    server.on('connection', (socket) => connections.add(socket))
    return connections
  }

  /** Counts a connection until it closes, or until the returned function is called. */
  add(socket: Socket): () => void {
    const key = keyOf(socket)
    const close = (): void => void socket.destroy()
    const connection = { close, lease: this.strangers.hold({ mspId: socket.remoteAddress ?? '', id: '' }, 1, close) }
    const release = (): void => {
      connection.lease.release()
      if (this.open.get(key) === connection) this.open.delete(key)
    }
    this.open.set(key, connection)
    socket.once('close', release)
    return release
  }

  /**
   * Protects a connection from strangers. Its first owner counts.
   *
   * @param socket the one that was added, or a TLS socket on it
   */
  identify(socket: Socket, owner: Tenant): void {
    const connection = this.open.get(keyOf(socket))
    if (connection === undefined || connection.isIdentified) return
    connection.isIdentified = true
    connection.lease.release()
    connection.lease = this.members.hold(owner, 1, connection.close)
  }
}

function keyOf({ remoteAddress, remotePort, localAddress }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress}`
}
