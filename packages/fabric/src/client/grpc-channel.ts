import { X509Certificate } from 'node:crypto'
import { addAbortListener } from 'node:events'
import { Client, credentials, Metadata, type VerifyOptions } from '@grpc/grpc-js'
import { sha256 } from '@heddle/api/model'
import { messageOf } from '@heddle/api/utilities'
import { ConnectError } from '../errors.ts'
import { EXACT_ERROR } from '../grpc/status.ts'
import { KEEPALIVE_MS, MAX_BACKOFF_MS, MAX_RESPONSE_BYTES } from './limits.ts'
import type { UserTls } from './listener.ts'

/** A peer's listener, with its certificates loaded. */
export interface GrpcEndpoint {
  /** The peer's name in errors. */
  readonly name: string
  readonly address: string
  /** Undefined for plain text. */
  readonly tls: (UserTls & { readonly roots: Buffer; readonly serverName: string; readonly verify: VerifyOptions }) | undefined
}

const asBuffer = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)

/** Calls one peer with serialized messages. It connects on the first call and after a failure. Calls reject with gRPC's ServiceError. */
export class GrpcChannel {
  readonly name: string
  /** It holds the TLS key, which must not appear in a logged gateway. */
  readonly #client: Client
  /** The hash of the client's TLS certificate, which binds a request for blocks to this connection. */
  readonly tlsCertHash: Uint8Array | undefined

  /** @throws ConnectError CONNECT_BAD_ARGUMENT */
  constructor({ name, address, tls }: GrpcEndpoint, maxResponseBytes = MAX_RESPONSE_BYTES) {
    this.name = name
    try {
      this.tlsCertHash = tls?.cert && sha256(new X509Certificate(tls.cert).raw)
      const security = tls ? credentials.createSsl(tls.roots, tls.key, tls.cert, tls.verify) : credentials.createInsecure()
      this.#client = new Client(address, security, {
        ...(tls && { 'grpc.ssl_target_name_override': tls.serverName }),
        'grpc.max_receive_message_length': maxResponseBytes,
        'grpc.keepalive_time_ms': KEEPALIVE_MS,
        'grpc.max_reconnect_backoff_ms': MAX_BACKOFF_MS,
        'grpc.enable_channelz': 0,
        // A shared pool would keep the connection open after `close`.
        'grpc.use_local_subchannel_pool': 1,
        // This also covers the calls that Fabric's gateway library makes through `client`.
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

  get client(): Client {
    return this.#client
  }

  /** @param flag the name of another header to send */
  async unary(path: string, request: Uint8Array, timeoutMs: number, signal?: AbortSignal, flag?: string): Promise<Uint8Array> {
    const headers = new Metadata()
    if (flag !== undefined) headers.set(flag, 'true')
    const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>()
    const options = { deadline: Date.now() + timeoutMs }
    const call = this.#client.makeUnaryRequest(path, asBuffer, asBuffer, request, headers, options, (error, response) =>
      error === null ? resolve(response!) : reject(error),
    )
    // Many calls may share one signal, and Node warns about more than ten listeners on it.
    using _ = signal && addAbortListener(AbortSignal.any([signal]), () => call.cancel())
    return await promise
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

  close(): void {
    this.#client.close()
  }
}
