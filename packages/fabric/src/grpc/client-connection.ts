import { once } from 'node:events'
import { type ClientHttp2Session, connect } from 'node:http2'
import net from 'node:net'
import { addAbortSignal, Readable } from 'node:stream'
import type { ConnectionOptions, TLSSocket } from 'node:tls'
import type { Lease } from '@heddle/api/utilities'
import { IDENTIFY, Status } from '@heddle/client/protocol'
import { connectScreened } from '@heddle/identity-x509/tls'
import { formatAddress } from '@heddle/sdk/host'
import type { Address } from '@heddle/sdk/types'
import { GrpcClientStream, SESSION_OPTIONS } from './client-stream.ts'
import { CONNECTION_WINDOW_BYTES, DEFAULT_LIMITS, MIN_COUNTED_BYTES } from './limits.ts'
import { GrpcStatus } from './status.ts'

/** Either end of a bidirectional call. */
export interface DuplexCall {
  /** The other side's messages, read with backpressure. It throws a GrpcStatus unless the call ends with OK. */
  readonly messages: AsyncGenerator<Uint8Array, void, undefined>
  /** Returns false under backpressure. */
  send(message: Uint8Array): boolean
  drained(): Promise<void>
  end(): void
}

/** The limits of one call. */
export interface CallLimits {
  readonly signal?: AbortSignal | undefined
  /** The size of a response. Default: 100 MiB. */
  readonly maxBytes?: number
}

/**
 * One TLS connection to a gRPC server, shared by many calls. Unlike a channel of grpc-js, it never reconnects. Its user thus knows which
 * certificate a call is bound to and whether a failed request was sent, and can end a handshake that hangs.
 */
export class GrpcConnection {
  /** The server's certificate in DER. */
  readonly certificate: Uint8Array
  /** Reserves memory for incomplete responses, or returns undefined to end their call. Default: no limit but each call's. */
  reserve: ((bytes: number) => Lease | undefined) | undefined
  /** The number of open calls. */
  calls = 0
  private readonly session: ClientHttp2Session

  private constructor(
    private readonly address: string,
    private readonly socket: TLSSocket,
  ) {
    this.certificate = socket.getPeerCertificate().raw
    this.session = connect(`https://${address}`, { ...SESSION_OPTIONS, createConnection: () => socket })
    // Each call reports the failure.
    this.session.on('error', () => {})
    this.session.on('connect', () => this.isOpen && this.session.setLocalWindowSize(CONNECTION_WINDOW_BYTES))
  }

  /** Rejects with the error of Node's TLS client, or when the signal aborts. */
  static async dial(options: ConnectionOptions & Address, signal: AbortSignal): Promise<GrpcConnection> {
    const raw = net.connect({ host: options.host, port: options.port, noDelay: true })
    const socket = connectScreened(raw, { ...options, ALPNProtocols: ['h2'] })
    try {
      await once(socket, 'secureConnect', { signal })
      if (socket.destroyed) throw socket.errored ?? new Error('the connection failed right after the TLS handshake')
      return new GrpcConnection(formatAddress(options), socket)
    } catch (error) {
      socket.destroy()
      throw signal.aborted ? new Error('timed out', { cause: error }) : error
    }
  }

  get isOpen(): boolean {
    return !this.session.closed && !this.session.destroyed
  }

  /**
   * Closes the connection if the server sends nothing for three intervals. It asks with a call, which any server answers if only with
   * UNIMPLEMENTED, because Fabric's allow one ping a minute.
   */
  keepAlive(intervalMs: number): void {
    let [bytesRead, silent] = [-1, 0]
    const timer = setInterval(() => {
      silent = this.socket.bytesRead === bytesRead ? silent + 1 : 0
      bytesRead = this.socket.bytesRead
      if (silent === 1) this.unary(IDENTIFY, new Uint8Array(0), { maxBytes: MIN_COUNTED_BYTES }).catch(() => {})
      if (silent === 3) this[Symbol.dispose]()
    }, intervalMs).unref()
    this.session.on('close', () => clearInterval(timer))
  }

  /** Starts a call. Leaving the loop over its messages ends it. */
  open(
    path: string,
    { signal, maxBytes = DEFAULT_LIMITS.messageBytes }: CallLimits = {},
  ): DuplexCall & Pick<GrpcClientStream, 'finishSending'> {
    let failure: GrpcStatus | undefined
    let memory: Lease | undefined
    // The memory of each complete message, until the reader asks for the next one. Otherwise a server that stalls the reader could
    // keep two messages of the largest size in memory for each call.
    const unread: (Lease | undefined)[] = []
    const reserve = (bytes: number): Lease | undefined => {
      memory?.release()
      if (this.reserve === undefined || bytes < MIN_COUNTED_BYTES) return undefined
      const lease = this.reserve(bytes)
      if (lease === undefined) throw new GrpcStatus(Status.RESOURCE_EXHAUSTED, 'too many large responses')
      return lease
    }
    const responses: Readable = new Readable({ objectMode: true, highWaterMark: 1, read: () => call.resume() })
    const call = new GrpcClientStream({
      target: { address: this.address, session: this.session },
      path,
      messageBytes: maxBytes,
      onBuffered: (bytes) => {
        memory = reserve(bytes)
      },
      message: (message) => {
        if (responses.destroyed) return
        unread.push(reserve(message.length))
        if (!responses.push(message)) call.pause()
      },
      closed: (status) => {
        this.calls--
        memory?.release()
        if (status.status !== Status.OK) failure = status
        responses.push(null)
      },
    })
    this.calls++
    responses.on('error', () => {})
    responses.on('close', () => {
      call.end()
      for (const lease of unread.splice(0)) lease?.release()
    })
    // Many calls may share one signal, and Node warns about more than ten listeners on it.
    if (signal !== undefined) addAbortSignal(AbortSignal.any([signal]), responses)
    async function* messages(): DuplexCall['messages'] {
      for await (const message of responses) {
        yield message
        unread.shift()?.release()
      }
      if (failure !== undefined) throw failure
    }
    return {
      messages: messages(),
      send: (message) => call.send(message),
      finishSending: () => call.finishSending(),
      drained: () => call.drained(),
      end: () => responses.destroy(),
    }
  }

  /** Sends one request, and yields the responses. */
  stream(path: string, request: Uint8Array, limits?: CallLimits): DuplexCall['messages'] {
    const call = this.open(path, limits)
    call.send(request)
    call.finishSending()
    return call.messages
  }

  /** Sends one request, and returns its response. It waits for the status, since servers close a connection with many canceled calls. */
  async unary(path: string, request: Uint8Array, limits?: CallLimits): Promise<Uint8Array> {
    let first: Uint8Array | undefined
    for await (const response of this.stream(path, request, limits)) {
      if (first !== undefined) break
      first = response
    }
    if (first === undefined) throw new GrpcStatus(Status.INTERNAL, 'the server ended the call without a response')
    return first
  }

  [Symbol.dispose](): void {
    this.session.destroy()
    this.socket.destroy()
  }
}
