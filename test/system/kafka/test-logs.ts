import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { type Environment, HeddleError, noMetrics, seededRandom, silentLogger, systemClock } from '@heddle/api/utilities'
import type { KafkaOptions } from '@heddle/consensus-kafka'
import type { LogChannel, LogRecord, OrderedLogProvider } from '@heddle/consensus-kit'
import { memoryDisk } from '@heddle/sdk/testing'
import { kafkaLogs } from '../../../packages/consensus-kafka/src/cluster/kafka-logs.ts'
import type { TestCluster } from './test-cluster.ts'

export const environment: Environment = {
  clock: systemClock,
  random: seededRandom('kafka'),
  disk: memoryDisk(),
  logger: silentLogger,
  metrics: noMetrics,
  transport: undefined as never,
}

export const MAX_RECORD_BYTES = 1024 * 1024
export const START = new Uint8Array(0)
export const channelInfo: LogChannel = {
  genesisHash: new Uint8Array(32),
  members: ['conformance'],
  largestRecord: MAX_RECORD_BYTES,
}
export const some = (texts: readonly string[]): Uint8Array[] => texts.map((text) => Buffer.from(text))

/** Returns a topic prefix that no other test uses. */
export function uniquePrefix(): string {
  return `test-${randomBytes(5).toString('hex')}.`
}

export function provider(
  { brokers, options }: Pick<TestCluster, 'brokers' | 'options'>,
  more: KafkaOptions = {},
): OrderedLogProvider {
  return kafkaLogs({ node: 'conformance', environment }, { topicPrefix: uniquePrefix(), ...options, ...more, brokers })
}

/** Reads at least `count` records. */
export async function take(
  log: { read(after: Uint8Array, signal: AbortSignal): AsyncIterable<readonly LogRecord[]> },
  after: Uint8Array,
  count: number,
): Promise<LogRecord[]> {
  const abort = new AbortController()
  const taken: LogRecord[] = []
  for await (const records of log.read(after, abort.signal)) if (taken.push(...records) >= count) break
  abort.abort()
  return taken
}

export async function errorOf(work: Promise<unknown>): Promise<HeddleError> {
  const error = await work.then(
    () => undefined,
    (thrown: unknown) => thrown,
  )
  assert.ok(error instanceof HeddleError, `expected a typed error, got ${String(error)}`)
  return error
}
