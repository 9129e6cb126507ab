import type { ConnectionOptions as TlsConnectionOptions } from 'node:tls'
import { ConnectionOptionReader, plainTextProblem, type Secret } from '@heddle/api/utilities'
import type { SASLOptions } from '@platformatic/kafka'
import { KafkaError } from '../errors.ts'
import type { KafkaOptions } from '../options.ts'
import type { Compression } from './record-batch.ts'

/** The options with defaults applied. */
export interface Settings {
  readonly brokers: readonly string[]
  readonly clientId: string
  readonly topicPrefix: string
  readonly topics: NonNullable<KafkaOptions['topics']>
  readonly createTopics: boolean
  readonly replicationFactor: number
  readonly minInsyncReplicas: number
  readonly allowSingleBroker: boolean
  readonly compression: Compression
  readonly tls: TlsConnectionOptions | undefined
  /** Whether `tls` is `false`, and not merely absent. */
  readonly allowsPlainText: boolean
  readonly sasl: SASLOptions | undefined
  /** Milliseconds. */
  readonly timeouts: { readonly connect: number; readonly request: number; readonly poll: number; readonly start: number }
  readonly fetchBytes: number
}

/** @throws KafkaError KAFKA_OPTIONS_WRONG */
export function settingsOf(
  options: KafkaOptions & { readonly brokers: readonly string[] },
  node: string,
  base?: string,
): Settings {
  const { allowSingleBroker = false, timeouts, requests } = options
  const { replicationFactor = allowSingleBroker ? 1 : 3, minInsyncReplicas = allowSingleBroker ? 1 : 2 } = options
  const single = allowSingleBroker && replicationFactor === 1 && minInsyncReplicas === 1
  if (!single && (minInsyncReplicas < 2 || minInsyncReplicas >= replicationFactor)) {
    throw new KafkaError(
      'KAFKA_OPTIONS_WRONG',
      `minInsyncReplicas ${minInsyncReplicas} and replicationFactor ${replicationFactor} must satisfy 1 < minInsyncReplicas < replicationFactor (or both be 1 with allowSingleBroker)`,
      { minInsyncReplicas, replicationFactor, allowSingleBroker },
    )
  }
  // This comes before the secrets, whose absence would hide it on a machine that only checks the configuration.
  const security = { tls: options.tls ? {} : undefined, allowsPlainText: options.tls === false }
  for (const broker of options.brokers) checkBroker(broker.replace(/:\d+$/, ''), security)
  const reader = new ConnectionOptionReader(base, (message, data) => new KafkaError('KAFKA_OPTIONS_WRONG', message, data))
  return {
    brokers: options.brokers,
    clientId: options.clientId ?? `heddle-${node}`,
    topicPrefix: options.topicPrefix ?? 'heddle.',
    topics: options.topics ?? {},
    createTopics: options.createTopics ?? true,
    replicationFactor,
    minInsyncReplicas,
    allowSingleBroker,
    compression: options.compression ?? 'none',
    tls: reader.tls(options.tls),
    allowsPlainText: security.allowsPlainText,
    sasl: saslOf(options.sasl, reader),
    timeouts: { connect: 5_000, request: 15_000, poll: 5_000, start: 60_000, ...timeouts },
    fetchBytes: requests?.fetchBytes ?? 4 * 1024 * 1024,
  }
}

/** @throws KafkaError KAFKA_OPTIONS_WRONG if the broker would be reached in plain text that the options do not allow */
export function checkBroker(host: string, { tls, allowsPlainText }: Pick<Settings, 'tls' | 'allowsPlainText'>): void {
  const problem = plainTextProblem(host, allowsPlainText ? false : tls, 'set tls in the options of ordering')
  if (problem !== undefined) throw new KafkaError('KAFKA_OPTIONS_WRONG', `the Kafka broker ${problem}`)
}

function saslOf(sasl: KafkaOptions['sasl'], reader: ConnectionOptionReader): SASLOptions | undefined {
  if (sasl === undefined) return undefined
  const { mechanism, username, password, token } = sasl
  const needed = mechanism === 'OAUTHBEARER' ? { token } : { username, password }
  for (const [name, value] of Object.entries(needed)) {
    if (value === undefined) throw new KafkaError('KAFKA_OPTIONS_WRONG', `sasl.${name} is missing; ${mechanism} requires it`)
  }
  const secret = (given: Secret, option: string) => (typeof given === 'string' ? given : reader.secret(given, option))
  return {
    mechanism,
    ...(username === undefined ? {} : { username }),
    // Secrets are read for each connection, so that they can be rotated without a restart.
    ...(password === undefined ? {} : { password: secret(password, 'sasl.password') }),
    ...(token === undefined ? {} : { token: secret(token, 'sasl.token') }),
  }
}
