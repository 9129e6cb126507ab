import type { KafkaOptions } from '@heddle/consensus-kafka'
import { ClusterAdmin } from './cluster-admin.ts'
import { KafkaCluster } from './kafka-cluster.ts'
import { kafkaClassPath } from './kafka-jars.ts'

export interface TestCluster {
  readonly brokers: readonly string[]
  readonly admin: ClusterAdmin
  /** The options that the cluster requires, such as allowSingleBroker or TLS. */
  readonly options: KafkaOptions
  stop(): Promise<void>
}

/** The addresses of an existing cluster of three or more brokers. With it, the tests that need brokers of their own are skipped. */
export const GIVEN_BROKERS: readonly string[] = (process.env.HEDDLE_KAFKA_BROKERS ?? '')
  .split(',')
  .flatMap((address) => address.trim() || [])

export const log = (line: string): void => void process.stderr.write(`kafka: ${line}\n`)

/** Starts one broker, unless HEDDLE_KAFKA_BROKERS names a cluster. */
export async function startTestCluster(): Promise<TestCluster> {
  if (GIVEN_BROKERS.length > 0)
    return { brokers: GIVEN_BROKERS, admin: new ClusterAdmin(() => [...GIVEN_BROKERS]), options: {}, stop: async () => {} }
  const cluster = await KafkaCluster.start({ brokers: 1, classPath: kafkaClassPath(log), memory: '400m' })
  const admin = new ClusterAdmin(() => cluster.addresses)
  return { brokers: cluster.addresses, admin, options: { allowSingleBroker: true }, stop: () => cluster.stop() }
}
