import { type Clock, MAX_TIMER_MS, type Timer } from '@heddle/api/utilities'
import {
  type API,
  apiVersionsV3,
  Connection,
  type ConnectionOptions,
  createTopicsV7,
  describeConfigsV4,
  listOffsetsV7,
  metadataV12,
  TimeoutError,
  Writer,
} from '@platformatic/kafka'
import { KafkaError } from '../errors.ts'
import { codeOf, ErrorCode, isAuthFailure } from './failures.ts'
import { IDLE_CHECK_INTERVAL_MS, MIN_UPLINK_BYTES_PER_MS } from './limits.ts'
import { FETCH, PRODUCE } from './requests.ts'

/** A broker's address. */
export interface Address {
  readonly host: string
  readonly port: number
}

/** The client library's options, with timeouts in milliseconds. */
export type BrokerOptions = ConnectionOptions & { readonly connectTimeout: number; readonly requestTimeout: number }

const CLIENT_SOFTWARE = ['heddle', '0.5.0'] as const

/** The required requests, each in one version that all brokers since Kafka 3.1 support. */
const REQUIRED_APIS = [PRODUCE, FETCH, ...[metadataV12, listOffsetsV7, createTopicsV7, describeConfigsV4].map(({ api }) => api)]

/** A connection to one broker. Brokers respond to a connection's requests in order, so a long poll needs its own connection. */
export class BrokerConnection {
  readonly address: Address
  private readonly connection: Connection
  private readonly clock: Clock
  private readonly timeoutMs: number
  private failure: Error | undefined
  /** The number of requests in flight, and their bytes. */
  private pending = 0
  private pendingBytes = 0
  /** Whether the SASL session is about to expire. */
  private isExpiring = false
  private idleTimer: Timer | undefined
  /** The monotonic time until which the broker reads nothing from this connection. */
  private mutedUntil = 0

  private constructor(address: Address, connection: Connection, clock: Clock, timeoutMs: number) {
    this.address = address
    this.clock = clock
    this.timeoutMs = timeoutMs
    this.connection = connection
    connection.on('error', (error) => this.fail(error))
    // Called before the session expires. By default the client reauthenticates on the same connection, which brokers
    // close if another request is interleaved.
    connection.reauthenticate = () => {
      this.isExpiring = true
      this.closeIfDone()
    }
    connection.on('close', () => this.fail(new Error(`the connection to ${address.host}:${address.port} was closed`)))
  }

  /** @throws the client library's error, or KafkaError KAFKA_BROKER_TOO_OLD */
  static async open(clientId: string, address: Address, options: BrokerOptions, clock: Clock): Promise<BrokerConnection> {
    // The library's timeout covers a whole transfer, so a large one over a slow link would be repeated forever.
    const connection = new Connection(clientId, { ...options, requestTimeout: MAX_TIMER_MS })
    const opened = new BrokerConnection(address, connection, clock, options.requestTimeout)
    // A hung broker still accepts connections, so the version check needs a timeout too.
    let timer: Timer | undefined
    try {
      await opened.track(Promise.resolve(connection.connect(address.host, address.port)))
      timer = clock.setTimer(options.connectTimeout, () => opened.close())
      await opened.checkVersions()
      // This covers the times when no request can be sent: during a long poll, and while the broker has muted the connection.
      connection.socket.setKeepAlive(true, 2 * IDLE_CHECK_INTERVAL_MS)
      opened.keepBusy()
      return opened
    } catch (error) {
      opened.close()
      if (codeOf(error) !== ErrorCode.ILLEGAL_SASL_STATE || isAuthFailure(error)) throw error
      // A rejected token has no error code of its own: the broker just waits for another token.
      const broker = `${address.host}:${address.port}`
      const message = `${broker} rejected sasl.token, which may be wrong or expired`
      throw new KafkaError('KAFKA_ACCESS_DENIED', message, { broker }, { cause: error })
    } finally {
      timer?.cancel()
    }
  }

  /** Whether the connection accepts new requests. An expiring one does not, and it closes after its last response. */
  get isOpen(): boolean {
    return this.failure === undefined && !this.isExpiring
  }

  /** Closes the connection and fails the requests in flight. */
  close(): void {
    this.fail(new Error('the connection was closed by this client'))
    // Closing finishes in the background.
    this.connection.close().catch(() => {})
    this.connection.socket?.destroy()
  }

  /** Notes the throttle time of a response. A request that is sent before it has passed might time out. */
  mute(throttleMs: number): void {
    if (throttleMs > 0) this.mutedUntil = this.clock.monotonic() + throttleMs
  }

  /** Sends a request that this package encoded, and decodes the response. */
  send<T>(
    { key, version }: { readonly key: number; readonly version: number },
    request: Buffer,
    decode: (response: Buffer) => T,
  ): Promise<T> {
    if (this.failure !== undefined) return Promise.reject(this.failure)
    const response = new Promise<T>((resolve, reject) => {
      this.connection.send<T>(
        key,
        version,
        () => Writer.create().append(request),
        (_correlation, _key, _version, reader) => decode(reader.buffer.buffer),
        true,
        true,
        (error, response) => (error === null ? resolve(response as T) : reject(error)),
      )
    })
    return this.track(response, request.length)
  }

  /** Sends a request that the client library encodes. */
  call<Arguments extends unknown[], Response>(api: API<Arguments, Response>, ...args: Arguments): Promise<Response> {
    if (this.failure !== undefined) return Promise.reject(this.failure)
    return this.track(api.async(this.connection, ...args))
  }

  /** Fails a request, and closes the connection, if nothing arrives for a timeout after a slow link could have sent the request. */
  private track<T>(response: Promise<T>, bytes = 0): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const received = (): number => this.connection.socket?.bytesRead ?? 0
    let timer: Timer
    const wait = (milliseconds: number): void => {
      const before = received()
      timer = this.clock.setTimer(milliseconds, () => {
        if (received() > before) return wait(this.timeoutMs)
        reject(new TimeoutError('Request timed out', { canRetry: true }))
        this.close()
      })
    }
    this.pending++
    this.pendingBytes += bytes
    wait(this.timeoutMs + this.pendingBytes / MIN_UPLINK_BYTES_PER_MS)
    response.then(resolve, reject)
    return promise.finally(() => {
      timer.cancel()
      this.pending--
      this.pendingBytes -= bytes
      this.closeIfDone()
    })
  }

  /** Proxies do not count TCP keepalive as traffic. A request also finds a dead connection before an append needs it. */
  private keepBusy(): void {
    if (this.failure !== undefined) return
    const { socket } = this.connection
    const before = socket.bytesRead
    this.idleTimer = this.clock.setTimer(IDLE_CHECK_INTERVAL_MS, () => {
      const isIdle = this.pending === 0 && socket.bytesRead === before && this.clock.monotonic() >= this.mutedUntil
      if (isIdle) this.call(apiVersionsV3.api, ...CLIENT_SOFTWARE).catch(() => this.close())
      this.keepBusy()
    })
  }

  private closeIfDone(): void {
    if (this.isExpiring && this.pending === 0) this.close()
  }

  private fail(error: Error): void {
    this.failure ??= error
    this.idleTimer?.cancel()
  }

  private async checkVersions(): Promise<void> {
    const { apiKeys } = await this.call(apiVersionsV3.api, ...CLIENT_SOFTWARE)
    for (const { key, version } of REQUIRED_APIS) {
      const known = apiKeys.find(({ apiKey }) => apiKey === key)
      if (known !== undefined && known.minVersion <= version && version <= known.maxVersion) continue
      const { host, port } = this.address
      throw new KafkaError(
        'KAFKA_BROKER_TOO_OLD',
        `${host}:${port} does not support version ${version} of ${known?.name ?? `request ${key}`}: Kafka 3.1 or later is required`,
        { broker: `${host}:${port}`, request: key, version },
      )
    }
  }
}
