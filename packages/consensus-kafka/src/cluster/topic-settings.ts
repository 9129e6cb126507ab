import { createTopicsV7, describeConfigsV4 } from '@platformatic/kafka'
import { KafkaError } from '../errors.ts'
import type { BrokerConnection } from './broker-connection.ts'
import { type Cluster, type Leader, NotReadyError, type Replica, type Topic } from './cluster.ts'
import { codeOf, ErrorCode, messageOf, REQUIRED_PERMISSIONS } from './failures.ts'
import { BROKER_STARTUP_GRACE_MS } from './limits.ts'
import { BATCH_OVERHEAD_BYTES } from './record-batch.ts'
import type { Settings } from './settings.ts'

const TOPIC_RESOURCE = 2
const BROKER_RESOURCE = 4
/** The bytes that a produce request adds to its batch. */
const REQUEST_OVERHEAD_BYTES = 1024

/** Kafka's codes for the ACL operations that an orderer uses continuously. */
const OPERATIONS = { Read: 3, Write: 4 }
/** The value of `operations` when the broker does not report them. */
const OPERATIONS_UNKNOWN = -(2 ** 31)

/** CreateTopics errors that a retry cannot fix: an invalid name or setting, or a cluster policy. */
const PERMANENT_CREATE_ERRORS = new Set<number>([
  ErrorCode.INVALID_TOPIC_EXCEPTION,
  ErrorCode.INVALID_CONFIG,
  ErrorCode.POLICY_VIOLATION,
])

/** The settings of a topic or broker, by name. */
type Values = ReadonlyMap<string, string | null>

/** A setting that is unsuitable for ordering. */
export interface WrongSetting {
  readonly setting: string
  readonly value: string
  readonly needed: string
}

/** A topic whose settings were validated. */
export interface ValidatedTopic {
  readonly leader: Leader
  /** The maximum size of a batch. */
  readonly batchBytes: number
}

/** What a channel requires of its topic. */
export interface TopicRequirements {
  readonly name: string
  readonly largestRecord: number
  /** No orderer has used the topic yet, so it may be created. */
  readonly isNew: boolean
  /** The chain has blocks that were created from the topic. */
  readonly isInUse: boolean
}

/**
 * Looks up a channel's topic, creates it if it is missing and that is allowed, and validates the settings that ordering
 * relies on.
 *
 * @throws KafkaError KAFKA_TOPIC_MISSING, or KAFKA_TOPIC_UNSUITED with all unsuitable settings
 */
export async function ensureTopic(
  cluster: Cluster,
  { name, largestRecord, isNew, isInUse }: TopicRequirements,
  signal: AbortSignal,
): Promise<ValidatedTopic> {
  const { clock } = cluster.environment
  const startedAt = clock.monotonic()
  const leader = await cluster.retry(async () => {
    const found = await cluster.findTopic(name)
    if (found?.leader !== undefined) return found.leader
    if (found !== undefined) throw new NotReadyError(`the topic ${name} has no leader: too few of its replicas are available`)
    if (!isNew) {
      if (clock.monotonic() - startedAt < BROKER_STARTUP_GRACE_MS)
        throw new NotReadyError(`the topic ${name} is unknown to the brokers`)
      throw lostTopicError(name)
    }
    if (!cluster.settings.createTopics) throw missingTopicError(name, largestRecord, cluster.settings, 'createTopics is off')
    await create(
      await cluster.anyBroker(),
      name,
      largestRecord,
      cluster.settings,
      clock.monotonic() - startedAt < BROKER_STARTUP_GRACE_MS,
    )
    throw new NotReadyError(`the topic ${name} was created and is not known to all brokers yet`)
  }, signal)
  assertAllowed(leader.topic)
  return cluster.retry(async () => {
    const connection = await cluster.anyBroker()
    try {
      return await validateTopic(cluster, connection, leader, { largestRecord, isInUse })
    } catch (error) {
      if (!(error instanceof KafkaError)) connection.close()
      throw error
    }
  }, signal)
}

/**
 * Checks the ACLs at startup. Brokers deny a read or write only when it is attempted, which would leave a running
 * orderer that cannot order.
 */
function assertAllowed({ name, operations }: Topic): void {
  if (operations === OPERATIONS_UNKNOWN) return
  const lacking = Object.entries(OPERATIONS).flatMap(([operation, bit]) => ((operations >> bit) & 1 ? [] : operation))
  if (lacking.length === 0) return
  throw new KafkaError(
    'KAFKA_ACCESS_DENIED',
    `the topic ${name}: this principal may not ${lacking.join(' or ')}; ${REQUIRED_PERMISSIONS}`,
    {
      topic: name,
      lacking,
    },
  )
}

/** Returns the settings with which this package creates a topic. */
export function requiredSettings(largestRecord: number, minInsyncReplicas: number): Readonly<Record<string, string>> {
  return {
    'min.insync.replicas': String(minInsyncReplicas),
    'unclean.leader.election.enable': 'false',
    'cleanup.policy': 'delete',
    'retention.ms': '-1',
    'retention.bytes': '-1',
    'max.message.bytes': String(largestRecord + BATCH_OVERHEAD_BYTES),
  }
}

async function create(
  connection: BrokerConnection,
  name: string,
  largestRecord: number,
  settings: Settings,
  mayWait: boolean,
): Promise<void> {
  const { replicationFactor, minInsyncReplicas, timeouts } = settings
  const configs = Object.entries(requiredSettings(largestRecord, minInsyncReplicas)).map(([key, value]) => ({ name: key, value }))
  const topic = { name, numPartitions: 1, replicationFactor, assignments: [], configs }
  try {
    await connection.call(createTopicsV7.api, [topic], timeouts.request, false)
  } catch (error) {
    const code = codeOf(error)
    // Another orderer created it first.
    if (code === ErrorCode.TOPIC_ALREADY_EXISTS) return
    if (code === ErrorCode.INVALID_REPLICATION_FACTOR && !mayWait) {
      throw new KafkaError(
        'KAFKA_TOPIC_UNSUITED',
        `cannot create the topic ${name}: ${messageOf(error)}; ${replicationFactor} brokers are required (set allowSingleBroker for development on one broker)`,
        {
          topic: name,
          settings: [{ setting: 'replication.factor', value: 'more than the number of brokers', needed: `${replicationFactor}` }],
        },
        { cause: error },
      )
    }
    if (code !== undefined && PERMANENT_CREATE_ERRORS.has(code)) {
      throw missingTopicError(name, largestRecord, settings, `the brokers rejected its creation (${messageOf(error)})`, error)
    }
    if (code === undefined) connection.close()
    throw error
  }
}

async function validateTopic(
  cluster: Cluster,
  connection: BrokerConnection,
  leader: Leader,
  required: Pick<TopicRequirements, 'largestRecord' | 'isInUse'>,
): Promise<ValidatedTopic> {
  const { topic } = leader
  const values = await describe(connection, TOPIC_RESOURCE, topic.name)
  const wrong = wrongSettings(topic, values, required, cluster.settings)
  let batchBytes = Number(values.get('max.message.bytes'))
  const neededRequest = required.largestRecord + BATCH_OVERHEAD_BYTES + REQUEST_OVERHEAD_BYTES
  const replicas = await Promise.all(leader.replicas.map((replica) => describeReplica(cluster, replica, topic.name)))
  const common = new Set(wrong.map(({ setting }) => setting))
  for (const { broker, topicValues = values, brokerValues } of replicas) {
    const own = wrongSettings(topic, topicValues, required, cluster.settings).filter(({ setting }) => !common.has(setting))
    const request = Number(brokerValues?.get('socket.request.max.bytes') ?? Number.POSITIVE_INFINITY)
    if (request < neededRequest)
      own.push({ setting: 'socket.request.max.bytes', value: `${request}`, needed: `at least ${neededRequest}` })
    wrong.push(...own.map((each) => ({ ...each, setting: `${each.setting} (of broker ${broker})` })))
    batchBytes = Math.min(batchBytes, Number(topicValues.get('max.message.bytes')), request - REQUEST_OVERHEAD_BYTES)
  }
  if (wrong.length > 0) {
    const lines = wrong.map(({ setting, value, needed }) => `${setting} is ${value}, but must be ${needed}`)
    throw new KafkaError('KAFKA_TOPIC_UNSUITED', `topic ${topic.name}: ${lines.join('; ')}`, {
      topic: topic.name,
      settings: wrong,
    })
  }
  return { leader, batchBytes }
}

/**
 * Asks a replica itself, because a broker describes no other broker, and fills in its own defaults for a topic. Values are
 * missing if it does not respond, which a later check makes up for, or if the principal may not read broker settings.
 */
async function describeReplica(
  cluster: Cluster,
  { broker, address }: Replica,
  topic: string,
): Promise<{ broker: number; topicValues: Values | undefined; brokerValues: Values | undefined }> {
  const connection = await cluster.connect(address).catch(() => undefined)
  const ask = (type: number, name: string) => connection && describe(connection, type, name).catch(() => undefined)
  const [topicValues, brokerValues] = await Promise.all([ask(TOPIC_RESOURCE, topic), ask(BROKER_RESOURCE, String(broker))])
  connection?.close()
  return { broker, topicValues, brokerValues }
}

/** Returns the settings of a topic that are unsuitable for ordering. */
export function wrongSettings(
  topic: Pick<Topic, 'partitions' | 'replicas'>,
  values: Values,
  { largestRecord, isInUse }: Pick<TopicRequirements, 'largestRecord' | 'isInUse'>,
  { allowSingleBroker }: Pick<Settings, 'allowSingleBroker'>,
): WrongSetting[] {
  const wrong: WrongSetting[] = []
  const report = (setting: string, value: string, needed: string): void => void wrong.push({ setting, value, needed })
  // Partitions cannot be removed, and extra ones are harmless once the chain has blocks, because only partition 0 is
  // used.
  if (topic.partitions !== 1 && !isInUse)
    report('partitions', `${topic.partitions}`, '1, since order is guaranteed only within a partition')
  const value = (name: string): string => values.get(name) ?? 'unknown'
  const insync = Number(value('min.insync.replicas'))
  if (topic.replicas < 3 && !(allowSingleBroker && topic.replicas >= 1)) {
    report('replication.factor', `${topic.replicas}`, 'at least 3 (set allowSingleBroker for development on one broker)')
  } else if (topic.replicas < 3 ? insync > topic.replicas : !(insync > 1 && insync < topic.replicas)) {
    const needed = topic.replicas < 3 ? `at most ${topic.replicas}` : `more than 1 and less than the ${topic.replicas} replicas`
    report('min.insync.replicas', value('min.insync.replicas'), needed)
  }
  for (const [name, needed, reason] of [
    ['unclean.leader.election.enable', 'false', 'since a lagging replica would lose records'],
    ['cleanup.policy', 'delete', 'since compaction would drop records'],
    ['retention.ms', '-1', 'which means unlimited, since orderers resume reading where they stopped'],
    ['retention.bytes', '-1', 'which means unlimited, since orderers resume reading where they stopped'],
  ] as const) {
    if (value(name) !== needed) report(name, value(name), `${needed}, ${reason}`)
  }
  const largest = largestRecord + BATCH_OVERHEAD_BYTES
  if (!(Number(value('max.message.bytes')) >= largest)) {
    report(
      'max.message.bytes',
      value('max.message.bytes'),
      `at least ${largest}, for an envelope of the channel's AbsoluteMaxBytes`,
    )
  }
  return wrong
}

async function describe(connection: BrokerConnection, resourceType: number, resourceName: string): Promise<Values> {
  const { results } = await connection.call(
    describeConfigsV4.api,
    [{ resourceType: resourceType as 2, resourceName }],
    false,
    false,
  )
  return new Map(results.flatMap(({ configs }) => configs.map(({ name, value }) => [name, value ?? null] as const)))
}

function lostTopicError(topic: string): KafkaError {
  return new KafkaError(
    'KAFKA_TOPIC_MISSING',
    `the topic ${topic} does not exist, and the channel already uses a topic that a new one cannot continue: the topic was deleted, or brokers, topicPrefix or topics have changed; if it is lost, name a new topic and the last block in the topics option`,
    { topic },
  )
}

function missingTopicError(
  name: string,
  largestRecord: number,
  { replicationFactor, minInsyncReplicas }: Settings,
  reason: string,
  cause?: unknown,
): KafkaError {
  const settings = requiredSettings(largestRecord, minInsyncReplicas)
  const line = Object.entries(settings).map(([key, value]) => `${key}=${value}`)
  return new KafkaError(
    'KAFKA_TOPIC_MISSING',
    `the topic ${name} does not exist, and ${reason}; create it with 1 partition, ${replicationFactor} replicas and ${line.join(', ')}`,
    { topic: name, partitions: 1, replicationFactor, settings },
    { cause },
  )
}
