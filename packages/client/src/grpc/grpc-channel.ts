import { addAbortListener } from 'node:events'
import type { Socket } from 'node:net'
import {
  ChannelCredentials,
  Client,
  type ClientDuplexStream,
  credentials,
  InterceptingCall,
  type Interceptor,
  Metadata,
  type VerifyOptions,
} from '@grpc/grpc-js'
import type { Cancellation } from '@heddle/api/internal/concurrency/cancellation'
import { messageOf } from '@heddle/api/internal/model/errors'
import { pemBlocks } from '@heddle/api/internal/model/pem'
import { sha256 } from '@heddle/api/internal/model/sha256'
import { ConnectError } from '../gateway/errors.ts'
import { STREAM_WINDOW_BYTES } from '../protocol/limits.ts'
import { EXACT_ERROR } from '../protocol/status.ts'
import { KEEPALIVE_MS, MAX_BACKOFF_MS, MAX_RESPONSE_BYTES } from './limits.ts'
import { type HttpProxy, openTunnel } from './proxy.ts'
import { NOT_CONNECTED } from './step-errors.ts'

/** A user's TLS client certificate and key, as options of `tls.connect`. Empty if the user has none. */
export interface UserTls {
  readonly cert?: Buffer
  readonly key?: Buffer
}

/** A peer's listener, with its certificates loaded. */
export interface GrpcEndpoint {
  /** The peer's name in errors. */
  readonly name: string
  readonly address: string
  /** Undefined for plain text. */
  readonly tls: (UserTls & { readonly roots: Buffer; readonly serverName: string; readonly verify: VerifyOptions }) | undefined
  readonly proxy: HttpProxy | undefined
}

const asBuffer = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)

/** Calls one peer with serialized messages. It connects on the first call and after a failure. Calls reject with gRPC's ServiceError. */
export class GrpcChannel {
  /** The hash of the client's TLS certificate, which binds a request for blocks to this connection. */
  readonly tlsCertHash: Uint8Array | undefined
  /** For errors: empty, or the peer's address and the proxy on the way to it. */
  readonly route: string
  /** Called when a connection has closed. Behind a load balancer, the next one may lead to another peer. */
  onDisconnected: (() => void) | undefined
  /** It holds the TLS key, which must not appear in a logged gateway. */
  readonly #client: Client
  readonly #sockets = new Set<Socket>()
  private isDestroyed = false

  /** @throws ConnectError CONNECT_BAD_ARGUMENT */
  constructor({ name, address, tls, proxy }: GrpcEndpoint, maxResponseBytes = MAX_RESPONSE_BYTES) {
    this.route = proxy ? ` (${address} through the proxy ${proxy.address} of ${proxy.variable})` : ''
    const prepare = async (socket: Socket): Promise<void> => {
      // A closed channel of grpc-js still makes the attempt that it had scheduled, and would keep that connection.
      if (this.isDestroyed) throw new Error('the channel is closed')
      this.#sockets.add(socket)
      socket.once('close', () => {
        this.#sockets.delete(socket)
        this.onDisconnected?.()
      })
      if (proxy !== undefined) await openTunnel(socket, proxy, address)
    }
    try {
      this.tlsCertHash = tls?.cert && sha256(pemBlocks(tls.cert).find(({ kind }) => kind === 'CERTIFICATE')!.bytes)
      const security = tls ? credentials.createSsl(tls.roots, tls.key, tls.cert, tls.verify) : credentials.createInsecure()
      this.#client = new Client(proxy?.address ?? address, new PreparedCredentials(security, prepare), {
        ...(tls && { 'grpc.ssl_target_name_override': tls.serverName }),
        ...(proxy && { 'grpc.default_authority': address, interceptors: [naming(this.route)] }),
        'grpc.enable_http_proxy': 0,
        'grpc.max_receive_message_length': maxResponseBytes,
        // All responses of a session share one window, whose default of 64 KiB would limit the rate on a distant connection.
        'grpc-node.flow_control_window': STREAM_WINDOW_BYTES,
        'grpc.keepalive_time_ms': KEEPALIVE_MS,
        'grpc.max_reconnect_backoff_ms': MAX_BACKOFF_MS,
        'grpc.enable_channelz': 0,
        // A shared pool would keep the connection open after `close`.
        'grpc.use_local_subchannel_pool': 1,
        callInvocationTransformer: (call) => {
          call.metadata.set(EXACT_ERROR, Buffer.of(1))
          return call
        },
      })
    } catch (cause) {
      throw new ConnectError(
        'CONNECT_BAD_ARGUMENT',
        `the TLS settings for ${name} are unusable: ${messageOf(cause)}`,
        {},
        { cause },
      )
    }
  }

  /** @param flag the name of another header to send */
  unary(path: string, request: Uint8Array, timeoutMs: number, cancellation?: Cancellation, flag?: string): Promise<Uint8Array> {
    const headers = new Metadata()
    if (flag !== undefined) headers.set(flag, 'true')
    return new Promise((resolve, reject) => {
      const options = { deadline: Date.now() + timeoutMs }
      const call = this.#client.makeUnaryRequest(path, asBuffer, asBuffer, request, headers, options, (error, response) => {
        cancellation?.notify(undefined)
        if (error === null) resolve(response!)
        else reject(error)
      })
      cancellation?.notify(() => call.cancel())
    })
  }

  /** Sends one request, and yields the responses as fast as the caller reads them. */
  async *stream(path: string, request: Uint8Array, signal: AbortSignal): AsyncGenerator<Uint8Array, void, undefined> {
    const call = this.#client.makeServerStreamRequest(path, asBuffer, asBuffer, request)
    // Canceling emits an error, possibly after the last read.
    call.on('error', () => {})
    using _ = addAbortListener(signal, () => call.cancel())
    try {
      yield* call
    } finally {
      call.cancel()
    }
  }

  duplex(path: string): ClientDuplexStream<Uint8Array, Buffer> {
    return this.#client.makeBidiStreamRequest(path, asBuffer, asBuffer)
  }

  /** The bytes that the open connections have received. */
  get bytesRead(): number {
    return [...this.#sockets].reduce((sum, { bytesRead }) => sum + bytesRead, 0)
  }

  /** Breaks the open connections, so that their calls fail as lost. */
  disconnect(): void {
    for (const socket of this.#sockets) socket.destroy()
  }

  /** Lets the process exit although calls are open. */
  unref(): void {
    for (const socket of this.#sockets) socket.unref()
  }

  /** Closes the connection once the open calls have ended. */
  close(): void {
    this.#client.close()
  }

  /** Closes the connection now, even if its handshake hangs. */
  destroy(): void {
    this.isDestroyed = true
    this.close()
    this.disconnect()
  }
}

/** Credentials that let the channel work on each new TCP connection before TLS starts. grpc-js has no other access to its sockets. */
class PreparedCredentials extends ChannelCredentials {
  constructor(
    private readonly inner: ChannelCredentials,
    private readonly prepare: (socket: Socket) => Promise<void>,
  ) {
    super()
  }

  _isSecure(): boolean {
    return this.inner._isSecure()
  }

  _equals(other: ChannelCredentials): boolean {
    return other === this
  }

  _createSecureConnector(...settings: Parameters<ChannelCredentials['_createSecureConnector']>) {
    const connector = this.inner._createSecureConnector(...settings)
    return {
      connect: (socket: Socket) => this.prepare(socket).then(() => connector.connect(socket)),
      waitForReady: () => connector.waitForReady(),
      getCallCredentials: () => connector.getCallCredentials(),
      destroy: () => connector.destroy(),
    }
  }
}

/** Adds the proxy and the peer's address to the error of a call that got no connection. */
function naming(route: string): Interceptor {
  return (options, nextCall) =>
    new InterceptingCall(nextCall(options), {
      start: (metadata, _, start) =>
        start(metadata, {
          onReceiveStatus: (status, next) =>
            next(
              NOT_CONNECTED.test(status.details)
                ? { ...status, details: status.details.replace(NOT_CONNECTED, (start) => start + route) }
                : status,
            ),
        }),
    })
}
