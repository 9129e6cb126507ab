import process from 'node:process'
import {
  definePlugin,
  type OrderedLogProvider,
  orderingFromLog,
  type PluginContext,
  resolveBatching,
} from '@heddle/consensus-kit'
import { settingsOf } from './cluster/settings.ts'
import { embeddedLogs } from './embedded/embedded-logs.ts'
import { KafkaError } from './errors.ts'
import { type KafkaOptions, optionsSchema } from './options.ts'

export type { Secret, TlsOptions } from '@heddle/api/utilities'
export { KafkaError } from './errors.ts'
export type { KafkaOptions, NamedTopic, SaslOptions } from './options.ts'

/** Produce requests in flight: the broker processes one while the next is built. */
const MAX_REQUESTS_IN_FLIGHT = 2

/**
 * Options that only apply to a cluster. Setting one without brokers is an error rather than a silent fallback to the
 * embedded log.
 */
const CLUSTER_OPTIONS = [
  'clientId',
  'topicPrefix',
  'createTopics',
  'replicationFactor',
  'minInsyncReplicas',
  'compression',
  'tls',
  'sasl',
] as const satisfies readonly (keyof KafkaOptions)[]

/**
 * Kafka ordering: any number of orderers share one durable log and cut the same blocks from it. With brokers, the log
 * is a Kafka topic. Without them, it is an embedded log in files, shared by the orderers of one process.
 */
export const kafka = definePlugin<'ordering', KafkaOptions>({
  name: '@heddle/consensus-kafka',
  provides: 'ordering',
  capabilities: { consensusType: 'kafka', faultModel: 'crash', simulable: false, nodes: { min: 1 }, externalLog: true },
  options: optionsSchema,
  check({ node, base }, options) {
    const cluster = clusterOptions(options)
    if (cluster !== undefined) settingsOf(cluster, node, base)
  },
  create: async (context, options) => {
    const { requests, timeouts } = options
    const batching = resolveBatching(options)
    return orderingFromLog({
      provider: await logs(context, options),
      append: {
        records: requests?.records ?? 1000,
        bytes: requests?.bytes ?? 1024 * 1024,
        retryFor: timeouts?.retry ?? 30_000,
        parallel: MAX_REQUESTS_IN_FLIGHT,
      },
      batching,
    })
  },
})

export default kafka

async function logs(context: PluginContext, options: KafkaOptions): Promise<OrderedLogProvider> {
  const cluster = clusterOptions(options)
  if (cluster === undefined) return embeddedLogs(context, {}, options.topics)
  // The Kafka client is loaded only when brokers are configured.
  const { kafkaLogs } = await import('./cluster/kafka-logs.ts')
  return kafkaLogs(context, cluster)
}

/** Returns the options with their brokers, or undefined if they select the embedded log. */
function clusterOptions(options: KafkaOptions): (KafkaOptions & { readonly brokers: readonly string[] }) | undefined {
  const given = options.brokers === undefined ? fromEnvironment() : { brokers: options.brokers }
  if (given.brokers.length > 0) return { ...given, ...options, brokers: given.brokers }
  const unsupported = CLUSTER_OPTIONS.filter((name) => options[name] !== undefined)
  if (unsupported.length === 0) return undefined
  throw new KafkaError(
    'KAFKA_OPTIONS_WRONG',
    `${unsupported.join(', ')}: not supported by the embedded log; set the brokers option or HEDDLE_KAFKA_BROKERS`,
    { options: unsupported, missing: 'HEDDLE_KAFKA_BROKERS' },
  )
}

function fromEnvironment(): KafkaOptions & { readonly brokers: readonly string[] } {
  const { HEDDLE_KAFKA_BROKERS: addresses = '', HEDDLE_KAFKA_ALLOW_SINGLE_BROKER: single } = process.env
  const brokers = addresses.split(',').flatMap((address) => address.trim() || [])
  return single === '1' ? { brokers, allowSingleBroker: true } : { brokers }
}
