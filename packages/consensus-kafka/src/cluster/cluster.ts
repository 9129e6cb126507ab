import { backoffDelay, type Environment, sleep, withJitter } from '@heddle/api/utilities'
import { metadataV12 } from '@platformatic/kafka'
import { KafkaError } from '../errors.ts'
import { type Address, BrokerConnection, type BrokerOptions } from './broker-connection.ts'
import { codeOf, ErrorCode, isAuthFailure, messageOf, ResponseError, startError } from './failures.ts'
import { checkBroker, type Settings } from './settings.ts'

const LEADER_NOT_AVAILABLE = 5
const INITIAL_BACKOFF_MS = 50
const MAX_BACKOFF_MS = 2_000

/** Thrown by a startup step that the brokers need more time to complete. */
export class NotReadyError extends Error {}

/** A topic's metadata. */
export interface Topic {
  readonly name: string
  /** Changes when the topic is deleted and recreated. */
  readonly id: string
  readonly partitions: number
  readonly replicas: number
  /** The operations that this client is authorized for: bit n stands for Kafka's ACL operation n. */
  readonly operations: number
}

/** The leader of partition 0. */
export interface Leader {
  readonly topic: Topic
  readonly address: Address
  readonly epoch: number
  /** The running brokers that hold the partition and so may become its leader, including this one. */
  readonly replicas: readonly Replica[]
}

/** A broker that holds partition 0. */
export interface Replica {
  readonly broker: number
  readonly address: Address
}

/** One orderer's view of a Kafka cluster: its brokers, connections and topic metadata. */
export class Cluster {
  readonly settings: Settings
  readonly environment: Pick<Environment, 'clock' | 'random' | 'logger'>
  private readonly bootstrap: readonly Address[]
  private knownBrokers: readonly Address[] = []
  private connections = new Set<BrokerConnection>()
  /** The shared connection for short requests that any broker can serve. */
  private shared: BrokerConnection | undefined
  /** Round-robin counter, so that a different broker is tried after a failure. */
  private nextBroker = 0
  private readonly closed = new AbortController()

  constructor(settings: Settings, environment: Pick<Environment, 'clock' | 'random' | 'logger'>) {
    this.settings = settings
    this.environment = environment
    this.bootstrap = settings.brokers.map(addressOf)
  }

  close(): void {
    this.closed.abort()
    for (const connection of this.connections) connection.close()
    this.connections.clear()
  }

  /**
   * The client-side request timeout. It exceeds the broker-side timeouts, so that a broker can still respond when they
   * expire.
   */
  private get requestTimeoutMs(): number {
    const { request, poll } = this.settings.timeouts
    return Math.max(request, poll) + 5_000
  }

  /** Opens a dedicated connection. */
  async connect(address: Address): Promise<BrokerConnection> {
    // A broker on loopback may advertise others that are not.
    checkBroker(address.host, this.settings)
    const { tls, sasl, timeouts, clientId } = this.settings
    const options: BrokerOptions = {
      connectTimeout: timeouts.connect,
      requestTimeout: this.requestTimeoutMs,
      ...(tls === undefined ? {} : { tls, tlsServerName: tls.servername ?? !isIpAddress(address.host) }),
      ...(sasl === undefined ? {} : { sasl }),
    }
    const connection = await BrokerConnection.open(clientId, address, options, this.environment.clock)
    if (this.closed.signal.aborted) connection.close()
    for (const each of this.connections) if (!each.isOpen) this.connections.delete(each)
    this.connections.add(connection)
    return connection
  }

  /**
   * Returns the shared connection, for requests that any broker can serve.
   * @param except an unresponsive broker to avoid
   */
  async anyBroker(except?: Address): Promise<BrokerConnection> {
    const isWanted = ({ host, port }: Address): boolean => host !== except?.host || port !== except.port
    if (this.shared?.isOpen === true && isWanted(this.shared.address)) return this.shared
    const addresses = [...this.knownBrokers, ...this.bootstrap].filter(isWanted)
    let failure: unknown = new Error('no other broker is known')
    for (let i = 0; i < addresses.length; i++) {
      try {
        const connection = await this.connect(addresses[this.nextBroker++ % addresses.length]!)
        this.rotateBroker()
        this.shared = connection
        return connection
      } catch (error) {
        failure = error
        // Other brokers would reject the same credentials, and repeated attempts may lock the account.
        if (isAuthFailure(error) || error instanceof KafkaError || this.closed.signal.aborted) break
      }
    }
    throw failure
  }

  /** Sends later short requests to another broker. Requests in flight on the current connection may still complete. */
  rotateBroker(): void {
    const connection = this.shared
    this.shared = undefined
    if (connection?.isOpen === true) this.environment.clock.setTimer(this.requestTimeoutMs, () => connection.close())
  }

  /**
   * Fetches a topic's metadata. Returns undefined if the topic is unknown.
   * @param except a broker to avoid
   */
  async findTopic(
    name: string,
    except?: Address,
  ): Promise<{ readonly topic: Topic; readonly leader: Leader | undefined } | undefined> {
    const connection = await this.anyBroker(except)
    const { brokers, topics } = await responseOf(connection.call(metadataV12.api, [name], false, true), connection)
    this.knownBrokers = brokers.map(({ host, port }) => ({ host, port }))
    const found = topics.find((each) => each.name === name)
    if (found === undefined || found.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return undefined
    // A leader election in progress shows in the partition; any other topic-level error is permanent.
    if (found.errorCode !== 0 && found.errorCode !== LEADER_NOT_AVAILABLE) throw new ResponseError(found.errorCode, undefined)
    const partition = found.partitions.find(({ partitionIndex }) => partitionIndex === 0)
    const topic: Topic = {
      name,
      id: found.topicId,
      partitions: found.partitions.length,
      replicas: partition?.replicaNodes.length ?? 0,
      operations: found.topicAuthorizedOperations,
    }
    const broker = brokers.find(({ nodeId }) => nodeId === partition?.leaderId)
    if (broker === undefined || partition === undefined) return { topic, leader: undefined }
    const replicas = brokers
      .filter(({ nodeId }) => partition.replicaNodes.includes(nodeId))
      .map(({ nodeId, host, port }) => ({ broker: nodeId, address: { host, port } }))
    return { topic, leader: { topic, address: { host: broker.host, port: broker.port }, epoch: partition.leaderEpoch, replicas } }
  }

  /** Retries a startup step until it succeeds, fails permanently or exceeds the start timeout. */
  async retry<T>(step: () => Promise<T>, given: AbortSignal): Promise<T> {
    const signal = AbortSignal.any([given, this.closed.signal])
    const { clock, logger } = this.environment
    const { start } = this.settings.timeouts
    const startedAt = clock.monotonic()
    for (let attempt = 0; ; attempt++) {
      try {
        return await step()
      } catch (error) {
        const isTimedOut = clock.monotonic() - startedAt >= start
        if (isTimedOut || signal.aborted || error instanceof KafkaError || isAuthFailure(error) || isDenied(error)) {
          throw startError(error, this.settings)
        }
        const fields = { reason: messageOf(error) }
        if (error instanceof NotReadyError) logger.debug(fields, 'waiting for the brokers')
        else logger.warn(fields, 'the brokers are not ready')
        await this.pause(attempt, signal)
      }
    }
  }

  /** Waits with exponential backoff and jitter, so that orderers do not all reconnect at the same time. */
  pause(attempt: number, signal: AbortSignal): Promise<void> {
    const { clock, random } = this.environment
    const delay = withJitter(backoffDelay(attempt, INITIAL_BACKOFF_MS, MAX_BACKOFF_MS), random)
    return sleep(clock, delay, signal, true)
  }
}

/** Returns a response even if it contains an error code. The client library throws in that case and attaches the response. */
async function responseOf<T>(call: Promise<T>, connection: BrokerConnection): Promise<T> {
  try {
    return await call
  } catch (error) {
    const { response } = error as { response?: T }
    if (response !== undefined && codeOf(error) !== undefined) return response
    // Closing the connection sends the next request to another broker.
    connection.close()
    throw error
  }
}

/** SNI allows only host names (RFC 6066). An IP address is still checked against the certificate. */
function isIpAddress(host: string): boolean {
  return /^[0-9.]+$|:/.test(host)
}

function isDenied(error: unknown): boolean {
  const code = codeOf(error)
  return code === ErrorCode.TOPIC_AUTHORIZATION_FAILED || code === ErrorCode.CLUSTER_AUTHORIZATION_FAILED
}

function addressOf(text: string): Address {
  const colon = text.lastIndexOf(':')
  const host = text.slice(0, colon).replace(/^\[|\]$/g, '')
  const port = Number(text.slice(colon + 1))
  if (host === '' || !Number.isInteger(port) || port < 1 || port > 65_535) {
    throw new KafkaError('KAFKA_OPTIONS_WRONG', `brokers: '${text}' is not a host:port address`, { address: text })
  }
  return { host, port }
}
