import { once } from 'node:events'
import { connect, constants, createServer, type Http2Session, type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2'
import type { AddressInfo } from 'node:net'

/** A proxy for plain HTTP/2, as a load balancer in front of a peer is. It sees each call, and tests make it fail in many ways. */
export class Relay {
  /** The method of each call so far, without its service. */
  readonly calls: string[] = []
  /** The methods that have sent a message to the client. */
  readonly answered = new Set<string>()
  /** By method, the last bytes that a client has sent. */
  readonly requests = new Map<string, Buffer>()
  /** The number of connections so far. */
  connections = 0
  /** Whether requests are forwarded only once they are complete, as in a proxy that cannot stream. */
  buffers = false
  /** Whether requests are dropped, as by a peer that hangs. */
  hangs = false
  /** The number of request bytes after which a stream is reset, as nginx does by default. */
  maxBodyBytes = Number.POSITIVE_INFINITY
  /** Whether such a stream stalls instead, as it sometimes does in nginx. */
  stallsAtLimit = false
  /** By method, a status with which the relay itself answers. */
  readonly statuses = new Map<string, number>()
  /** When a request has this text in its path or body, `onAnswerLost` is called in place of forwarding the next response. */
  loseAnswerTo: string | undefined
  onAnswerLost = (): void => this.stop()
  onRequest: ((method: string) => unknown) | undefined
  private readonly server = createServer()
  private readonly sessions = new Set<Http2Session>()
  private readonly streams = new Set<ServerHttp2Stream>()
  private port = 0

  /** @param target the peer's `HOST:PORT`. A change affects new connections. */
  private constructor(public target: string) {
    this.server.on('session', (front) => {
      const back = connect(`http://${this.target}`).on('error', () => {})
      this.connections++
      this.sessions.add(front)
      front.on('error', () => {}).on('close', () => this.sessions.delete(front) && back.destroy())
      back.on('close', () => front.destroy())
      front.on('stream', (stream, headers) => this.forward(stream, headers, back))
    })
  }

  static async to(target: string): Promise<Relay> {
    const relay = new Relay(target)
    await relay.start()
    return relay
  }

  get openConnections(): number {
    return this.sessions.size
  }

  get endpoint() {
    return { address: `127.0.0.1:${this.port}`, tls: false } as const
  }

  async start(): Promise<void> {
    await once(this.server.listen(this.port, '127.0.0.1'), 'listening')
    this.port = (this.server.address() as AddressInfo).port
  }

  /** Breaks all connections and refuses new ones, as a killed peer does. */
  stop(): void {
    this.server.close()
    this.disconnect()
  }

  disconnect(): void {
    for (const session of this.sessions) session.destroy()
  }

  /** Resets all streams and keeps the connections, as the idle limit of a load balancer does. */
  resetStreams(): void {
    for (const stream of this.streams) stream.close(constants.NGHTTP2_INTERNAL_ERROR)
  }

  [Symbol.dispose](): void {
    this.stop()
  }

  private forward(front: ServerHttp2Stream, headers: IncomingHttpHeaders, session: ReturnType<typeof connect>): void {
    const path = String(headers[':path'])
    const method = path.slice(path.lastIndexOf('/') + 1)
    this.calls.push(method)
    this.onRequest?.(method)
    this.streams.add(front)
    front.on('error', () => {}).on('close', () => this.streams.delete(front))
    if (session.closed || session.destroyed) return void front.session?.destroy()
    if (this.statuses.has(method)) {
      const status = { ':status': 200, 'content-type': 'application/grpc', 'grpc-status': this.statuses.get(method) }
      return void front.resume().respond(status, { endStream: true })
    }
    const back = session.request(headers).on('error', () => {})
    const buffered: Buffer[] = []
    let bytes = 0
    let isLost = false
    let trailers = {}
    front.on('data', (chunk: Buffer) => {
      isLost ||= this.loseAnswerTo !== undefined && `${path}${chunk}`.includes(this.loseAnswerTo)
      bytes += chunk.length
      this.requests.set(method, chunk)
      if (bytes > this.maxBodyBytes && this.stallsAtLimit) return
      if (bytes > this.maxBodyBytes) front.close(constants.NGHTTP2_INTERNAL_ERROR)
      else if (this.buffers) buffered.push(chunk)
      else if (!this.hangs) back.write(chunk)
    })
    front.on('end', () => this.hangs || back.end(Buffer.concat(buffered)))
    front.on('close', () => back.close(constants.NGHTTP2_CANCEL))
    front.on('wantTrailers', () => front.sendTrailers(trailers))
    const mayAnswer = (): boolean => {
      if (isLost) {
        this.loseAnswerTo = undefined
        this.onAnswerLost()
      }
      return !(isLost || this.hangs || front.closed || front.destroyed)
    }
    back.on('response', (response) => {
      const isFinal = 'grpc-status' in response
      if (mayAnswer()) front.respond(response, { endStream: isFinal, waitForTrailers: !isFinal })
    })
    back.on('trailers', (received) => {
      trailers = received
    })
    back.on('data', (chunk: Buffer) => mayAnswer() && this.answered.add(method) && front.write(chunk))
    back.on('end', () => front.headersSent && !this.hangs && front.end())
  }
}
