import { type Secret, secretSchema, type TlsOptions, tlsSchema } from '@heddle/api/utilities'
import { type BatchingConfig, batchingProperties } from '@heddle/consensus-kit'

/** A topic that replaces a lost one. */
export interface NamedTopic {
  readonly name: string
  /** The number of the last block that was created from the previous topic. */
  readonly after: number
}

/** The option `topics`. */
export type Topics = NonNullable<KafkaOptions['topics']>

/** Returns the topic that the option `topics` names for a channel, or else `defaultName` from the start of the chain. */
export function topicOf(topics: Topics, channel: string, defaultName = channel): NamedTopic {
  const named = topics[channel] ?? defaultName
  return typeof named === 'string' ? { name: named, after: 0 } : named
}

/** The brokers, how to connect to them, and the topic settings. Without brokers, the embedded log is used. */
export interface KafkaOptions extends BatchingConfig {
  /** Bootstrap brokers, as `host:port`. */
  readonly brokers?: readonly string[]
  readonly clientId?: string
  readonly topicPrefix?: string
  /** Topic names by channel, instead of names derived from the prefix, channel and genesis hash. */
  readonly topics?: Readonly<Record<string, string | NamedTopic>>
  readonly createTopics?: boolean
  readonly replicationFactor?: number
  readonly minInsyncReplicas?: number
  readonly allowSingleBroker?: boolean
  readonly compression?: 'none' | 'gzip' | 'snappy' | 'lz4' | 'zstd'
  readonly tls?: TlsOptions | boolean
  readonly sasl?: SaslOptions
  readonly timeouts?: {
    /** All timeouts are in milliseconds. */
    readonly connect?: number
    readonly request?: number
    readonly poll?: number
    readonly start?: number
    readonly retry?: number
  }
  readonly requests?: {
    readonly records?: number
    readonly bytes?: number
    readonly fetchBytes?: number
  }
}

/** The credentials with which an orderer authenticates to the brokers. */
export interface SaslOptions {
  readonly mechanism: 'PLAIN' | 'SCRAM-SHA-256' | 'SCRAM-SHA-512' | 'OAUTHBEARER'
  readonly username?: string
  /** The password, or the file or environment variable that contains it. */
  readonly password?: Secret
  readonly token?: Secret
}

const TOPIC_NAME = { type: 'string', pattern: '^[a-zA-Z0-9._-]{1,249}$' } as const
/** The largest value that a Node timer or a Kafka request field can hold. */
const MAX_INT32 = 2 ** 31 - 1
const DURATION = { type: 'integer', minimum: 1, maximum: MAX_INT32 } as const

/** The JSON Schema of the options. Options that need brokers have no `default`, because the embedded log rejects them. */
export const optionsSchema = {
  type: 'object',
  additionalProperties: false,
  properties: {
    brokers: {
      type: 'array',
      minItems: 1,
      items: { type: 'string', pattern: '^[^\\s:]+:[0-9]{1,5}$|^\\[[0-9a-fA-F:]+\\]:[0-9]{1,5}$' },
      description:
        'Bootstrap brokers as host:port; the others are discovered from them. Default: the comma-separated environment variable HEDDLE_KAFKA_BROKERS, or the embedded log if it is not set.',
    },
    clientId: { type: 'string', minLength: 1, description: 'Client name in broker logs and quotas. Default: heddle-NODE.' },
    topicPrefix: {
      type: 'string',
      pattern: '^[a-zA-Z0-9._-]{0,100}$',
      description:
        'Topics are named PREFIX CHANNEL . GENESIS, where GENESIS is the first eight hex digits of the genesis hash, so that a recreated network never reads the records of the old one. Default: heddle. (with the dot).',
    },
    topics: {
      type: 'object',
      additionalProperties: {
        oneOf: [
          TOPIC_NAME,
          {
            type: 'object',
            additionalProperties: false,
            required: ['name', 'after'],
            properties: {
              name: { ...TOPIC_NAME, description: 'Name of the topic.' },
              after: {
                type: 'integer',
                minimum: 0,
                description: 'Number of the last block that was created from the previous topic.',
              },
            },
          },
        ],
      },
      description:
        'Topic names by channel, for topics that an operator creates. With `after`, a block number, the topic continues a chain whose topic was lost.',
    },
    createTopics: {
      type: 'boolean',
      description:
        'Create a missing topic with the settings that ordering requires. If false, a missing topic is an error. Default: true.',
    },
    replicationFactor: {
      type: 'integer',
      minimum: 1,
      maximum: 32767,
      description:
        'Replication factor of created topics. With three replicas, ordering continues when one broker fails. Default: 3, or 1 with allowSingleBroker.',
    },
    minInsyncReplicas: {
      type: 'integer',
      minimum: 1,
      maximum: 32767,
      description:
        'min.insync.replicas of created topics. Must be more than one, or a single broker failure could lose acknowledged records, and less than the replication factor, or a single broker failure would stop ordering. Default: 2, or 1 with allowSingleBroker.',
    },
    allowSingleBroker: {
      type: 'boolean',
      default: false,
      description: 'For development: accept and create topics with one replica, whose records are lost if their broker is.',
    },
    compression: {
      enum: ['none', 'gzip', 'snappy', 'lz4', 'zstd'],
      description:
        'Record compression. Signatures and read-write sets compress poorly, and CPU is usually the bottleneck. Default: none.',
    },
    tls: tlsSchema,
    sasl: {
      type: 'object',
      additionalProperties: false,
      required: ['mechanism'],
      properties: {
        mechanism: { enum: ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER'], description: 'How to authenticate.' },
        username: { type: 'string', description: 'User name for PLAIN and SCRAM.' },
        password: { ...secretSchema, description: 'Password for PLAIN and SCRAM.' },
        token: { ...secretSchema, description: 'Token for OAUTHBEARER.' },
      },
      description:
        'SASL credentials. A password or token is a string, { file: PATH } or { env: NAME }, and is read again for each connection.',
    },
    timeouts: {
      type: 'object',
      additionalProperties: false,
      description: 'Milliseconds.',
      properties: {
        connect: {
          ...DURATION,
          default: 5000,
          description: 'Time to connect, including handshakes, before another broker is tried.',
        },
        request: {
          ...DURATION,
          default: 15000,
          description:
            'Time for a response, including replication. The default is longer than typical broker stalls and shorter than typical client timeouts.',
        },
        poll: { ...DURATION, default: 5000, description: 'How long a broker holds a fetch when there are no new records.' },
        start: {
          ...DURATION,
          default: 60000,
          description: 'How long startup waits for brokers, a leader, or a topic that another orderer is creating.',
        },
        retry: {
          ...DURATION,
          default: 30000,
          description: 'How long a failed append is retried before the submitter gets an error.',
        },
      },
    },
    requests: {
      type: 'object',
      description: 'Sizes of the requests to brokers.',
      additionalProperties: false,
      properties: {
        records: {
          type: 'integer',
          minimum: 1,
          maximum: 10000,
          default: 1000,
          description: 'Maximum records per produce request. Records accumulate while the previous request is in flight.',
        },
        bytes: {
          type: 'integer',
          minimum: 1024,
          default: 1048576,
          description:
            'Maximum bytes per produce request, unless a single record is larger. Larger requests only delay their first record.',
        },
        fetchBytes: {
          type: 'integer',
          minimum: 1024,
          maximum: MAX_INT32,
          default: 4194304,
          description: 'Maximum bytes per fetch. At most two responses per channel are in memory.',
        },
      },
    },
    ...batchingProperties,
  },
} as const
