import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

/** A side of a connection. */
export type Sender = 'client' | 'server'

/** A connection of which {@link TcpProxy.hold} has stopped one direction. Other connections go on. */
export interface HeldConnection {
  /** The side whose data is held. */
  readonly sender: Sender
  /** Resolves when the server has closed the connection, and so has handled all that it was sent. */
  readonly closed: Promise<void>
  /** Delivers the held data. */
  release(): void
  /** Drops the held data, and closes the connection. */
  cut(): void
  /** Closes only the client's side. A request that is released afterward reaches the server after the client has given up. */
  cutClient(): void
}

interface Trap {
  /** The number of points that have yet to pass. */
  remaining: number
  readonly lastSenders: Map<Socket, Sender>
  readonly spring: (held: HeldConnection) => void
}

const DEFAULT_PORTS: Readonly<Record<string, number>> = { 'http:': 80, 'https:': 443, 'postgres:': 5432, 'postgresql:': 5432 }

const write = (socket: Socket, data: Buffer): Promise<unknown> => new Promise((resolve) => socket.write(data, resolve))

/** A TCP proxy on loopback that stops a connection at a chosen point of an exchange. It knows no protocol. */
export class TcpProxy {
  /** The server's URL, with the address of the proxy. */
  url = ''
  /** Sees all data before it is forwarded. It may call `disconnect`, which drops that data. */
  onData: ((data: Buffer, sender: Sender) => void) | undefined
  private readonly listener = createServer({ noDelay: true })
  private readonly sockets = new Set<Socket>()
  private trap: Trap | undefined
  private isDown = false
  private refused = 0
  private segments = 0
  private readonly unanswered = new Set<Socket>()

  /**
   * Starts a proxy for the server at a URL of any scheme, such as `tcp://127.0.0.1:6379`.
   *
   * @throws TypeError if the URL is invalid, or has no port and is not for HTTP or PostgreSQL
   */
  static async to(serverUrl: string): Promise<TcpProxy> {
    const url = new URL(serverUrl)
    const target = {
      host: url.hostname.replace(/^\[|\]$/g, ''),
      port: Number(url.port) || DEFAULT_PORTS[url.protocol]!,
      noDelay: true,
    }
    if (target.port === undefined) throw new TypeError(`the URL of the server at ${url.hostname} has no port`)
    const proxy = new TcpProxy()
    proxy.listener.on('connection', (client) => (proxy.isDown ? proxy.refuse(client) : proxy.join(client, connect(target))))
    await once(proxy.listener.listen(0, '127.0.0.1'), 'listening')
    url.host = `127.0.0.1:${(proxy.listener.address() as AddressInfo).port}`
    proxy.url = url.href
    return proxy
  }

  /**
   * Holds the connection that reaches a point of the exchange that begins now. Resolves with undefined if `exchange` settles first.
   *
   * A message is all that one side sends before the other answers. Each has three points: before its first byte, and in the middle and
   * before the last byte of its first segment. So 0 holds the first request, and 3 its response, however slow or distant the server is.
   */
  async hold(point: number, exchange: Promise<unknown>): Promise<HeldConnection | undefined> {
    const { promise, resolve } = Promise.withResolvers<HeldConnection>()
    this.trap = { remaining: point, lastSenders: new Map(), spring: resolve }
    const held = await Promise.race([promise, Promise.allSettled([exchange]).then(() => undefined)])
    this.trap = undefined
    return held
  }

  /**
   * The numbers of connections refused and of segments received so far, and of connections that wait for the response to a request that
   * they sent after the last hold began.
   */
  get activity(): { readonly refused: number; readonly segments: number; readonly unanswered: number } {
    return { refused: this.refused, segments: this.segments, unanswered: this.unanswered.size }
  }

  /** Cuts all connections and refuses new ones until `reconnect`. */
  disconnect(): void {
    this.isDown = true
    for (const socket of this.sockets) socket.destroy()
  }

  reconnect(): void {
    this.isDown = false
  }

  [Symbol.dispose](): void {
    this.disconnect()
    this.listener.close()
  }

  private refuse(client: Socket): void {
    this.refused++
    client.destroy()
  }

  private join(client: Socket, server: Socket): void {
    for (const socket of [client, server]) {
      this.sockets.add(socket)
      socket.on('error', () => {}).on('close', () => this.sockets.delete(socket))
    }
    client.on('close', () => this.unanswered.delete(client))
    const closed = new Promise<void>((resolve) => server.on('close', () => resolve()))
    const forward = async (sender: Sender, from: Socket, to: Socket): Promise<void> => {
      for await (const data of from as AsyncIterable<Buffer>) {
        if (!to.writable) continue
        this.segments++
        if (sender === 'client' && !client.destroyed) this.unanswered.add(client)
        else this.unanswered.delete(client)
        this.onData?.(data, sender)
        const { trap } = this
        const offset = trap && offsetOfPoint(trap, client, sender, data.length)
        if (offset !== undefined) {
          this.trap = undefined
          this.unanswered.clear()
          const { promise: isReleased, resolve } = Promise.withResolvers<boolean>()
          to.write(data.subarray(0, offset))
          const cutClient = (): void => void client.destroy()
          trap!.spring({ sender, closed, cutClient, release: () => resolve(true), cut: () => resolve(false) })
          if (!(await isReleased)) return
        }
        await write(to, data.subarray(offset))
      }
    }
    // Leaving the loop destroys its source. `end` lets the other side read what it has been sent.
    for (const [sender, from, to] of [
      ['client', client, server],
      ['server', server, client],
    ] as const)
      void Promise.allSettled([forward(sender, from, to)]).then(() => to.end())
  }
}

/** Counts the points of a segment, and returns the offset of the one at which the trap springs. */
function offsetOfPoint(trap: Trap, connection: Socket, sender: Sender, length: number): number | undefined {
  // Later segments of a message have no points, because their number depends on timing.
  if (trap.lastSenders.get(connection) === sender) return undefined
  trap.lastSenders.set(connection, sender)
  const offsets = [0, length >> 1, length - 1]
  const offset = offsets[trap.remaining]
  trap.remaining -= offsets.length
  return offset
}
