import type { Clock, Timer } from '@heddle/api/utilities'
import {
  type API,
  apiVersionsV3,
  Connection,
  type ConnectionOptions,
  createTopicsV7,
  describeConfigsV4,
  listOffsetsV7,
  metadataV12,
  Writer,
} from '@platformatic/kafka'
import { KafkaError } from '../errors.ts'
import { codeOf, ErrorCode, isAuthFailure } from './failures.ts'
import { FETCH, PRODUCE } from './requests.ts'

/** A broker's address. */
export interface Address {
  readonly host: string
  readonly port: number
}

const CLIENT_SOFTWARE = ['heddle', '0.4.0'] as const

/** The required requests, each in one version that all brokers since Kafka 3.1 support. */
const REQUIRED_APIS = [PRODUCE, FETCH, ...[metadataV12, listOffsetsV7, createTopicsV7, describeConfigsV4].map(({ api }) => api)]

/** A connection to one broker. Brokers respond to a connection's requests in order, so a long poll needs its own connection. */
export class BrokerConnection {
  readonly address: Address
  private readonly connection: Connection
  private failure: Error | undefined
  /** The number of requests in flight. */
  private pending = 0
  /** Whether the SASL session is about to expire. */
  private isExpiring = false

  private constructor(address: Address, connection: Connection) {
    this.address = address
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
  static async open(
    clientId: string,
    address: Address,
    options: ConnectionOptions & { readonly connectTimeout: number },
    clock: Clock,
  ): Promise<BrokerConnection> {
    const connection = new Connection(clientId, options)
    const opened = new BrokerConnection(address, connection)
    // A hung broker still accepts connections, so the version check needs a timeout too.
    let timer: Timer | undefined
    try {
      await connection.connect(address.host, address.port)
      timer = clock.setTimer(options.connectTimeout, () => opened.close())
      await opened.checkVersions()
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
    return this.track(response)
  }

  /** Sends a request that the client library encodes. */
  call<Arguments extends unknown[], Response>(api: API<Arguments, Response>, ...args: Arguments): Promise<Response> {
    if (this.failure !== undefined) return Promise.reject(this.failure)
    return this.track(api.async(this.connection, ...args))
  }

  private track<T>(response: Promise<T>): Promise<T> {
    this.pending++
    const done = (): void => {
      this.pending--
      this.closeIfDone()
    }
    response.then(done, done)
    return response
  }

  private closeIfDone(): void {
    if (this.isExpiring && this.pending === 0) this.close()
  }

  private fail(error: Error): void {
    this.failure ??= error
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
