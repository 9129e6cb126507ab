import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { HeddleError } from '@heddle/api/utilities'
import { createNetwork } from '@heddle/sdk'
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { appendError, ErrorCode, ResponseError } from '../src/cluster/failures.ts'
import { settingsOf } from '../src/cluster/settings.ts'
import { requiredSettings, wrongSettings } from '../src/cluster/topic-settings.ts'
import kafka, { type KafkaOptions } from '../src/index.ts'

const folder = mkdtempSync(join(tmpdir(), 'heddle-settings-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))
const base = pathToFileURL(`${folder}/`).href

const settings = (options: KafkaOptions) => settingsOf({ brokers: ['localhost:9092'], ...options }, 'orderer0', base)
const errorOf = (options: KafkaOptions): string => {
  try {
    settings(options)
  } catch (error) {
    expect((error as HeddleError).code).toBe('KAFKA_OPTIONS_WRONG')
    return (error as HeddleError).message
  }
  throw new Error('expected the options to be rejected')
}

describe('options', () => {
  it('have safe defaults: three replicas, two of them in sync', () => {
    expect(settings({})).toMatchObject({
      replicationFactor: 3,
      minInsyncReplicas: 2,
      allowSingleBroker: false,
      clientId: 'heddle-orderer0',
    })
  })

  it('are rejected if one broker failure could lose records or stop ordering', () => {
    for (const [replicationFactor, minInsyncReplicas] of [
      [3, 1],
      [3, 3],
      [2, 2],
      [1, 1],
      [2, 1],
    ] as const)
      expect(errorOf({ replicationFactor, minInsyncReplicas })).toMatch(/1 < minInsyncReplicas < replicationFactor/)
    expect(settings({ replicationFactor: 5, minInsyncReplicas: 3 })).toMatchObject({ replicationFactor: 5 })
    expect(settings({ allowSingleBroker: true })).toMatchObject({ replicationFactor: 1, minInsyncReplicas: 1 })
    expect(settings({ allowSingleBroker: true, replicationFactor: 3, minInsyncReplicas: 2 })).toMatchObject({
      replicationFactor: 3,
    })
  })

  it('for a cluster are rejected when no brokers are configured', async () => {
    vi.stubEnv('HEDDLE_KAFKA_BROKERS', '')
    onTestFinished(() => void vi.unstubAllEnvs())
    const started = (options: KafkaOptions) =>
      createNetwork({ organizations: ['Org1'], ordering: { use: kafka, options: { ...options } }, storage: 'memory' })
    await expect(started({ tls: true, replicationFactor: 3 })).rejects.toMatchObject({
      code: 'KAFKA_OPTIONS_WRONG',
      message: expect.stringMatching(/replicationFactor, tls: not supported by the embedded log.*HEDDLE_KAFKA_BROKERS/),
    })
    await (await started({ batching: { maxDelay: 20 }, timeouts: { retry: 1000 } })).stop()
  })

  it('resolve files relative to the config file, and report a missing file by name', () => {
    writeFileSync(join(folder, 'ca.pem'), '-----BEGIN CERTIFICATE-----\n')
    expect(settings({ tls: { ca: 'ca.pem' } }).tls).toEqual({ ca: '-----BEGIN CERTIFICATE-----\n' })
    expect(errorOf({ tls: { ca: 'other.pem' } })).toMatch(/tls\.ca: .*other\.pem cannot be read/)
    expect(errorOf({ tls: { certificate: 'ca.pem' } })).toMatch(/certificate and tls\.key/)
  })

  it('read secrets from a file or the environment each time they are used', () => {
    writeFileSync(join(folder, 'password'), 'first\n')
    const { sasl } = settings({ sasl: { mechanism: 'PLAIN', username: 'alice', password: { file: 'password' } } })
    const password = sasl!.password as () => string
    expect(password()).toBe('first')
    writeFileSync(join(folder, 'password'), 'second')
    expect(password()).toBe('second')
    expect(errorOf({ sasl: { mechanism: 'PLAIN', username: 'alice', password: { env: 'HEDDLE_NO_SUCH_VARIABLE' } } })).toMatch(
      /HEDDLE_NO_SUCH_VARIABLE/,
    )
    expect(errorOf({ sasl: { mechanism: 'SCRAM-SHA-256', username: 'alice' } })).toMatch(/sasl\.password is missing/)
    expect(errorOf({ sasl: { mechanism: 'OAUTHBEARER' } })).toMatch(/sasl\.token is missing/)
  })
})

describe('topic settings', () => {
  const good = new Map(Object.entries(requiredSettings(1000, 2)))
  const three = { partitions: 1, replicas: 3 }
  const named = (
    topic: typeof three,
    values: ReadonlyMap<string, string | null>,
    allowSingleBroker = false,
    isInUse = false,
  ): string[] =>
    wrongSettings(topic, values, { largestRecord: 1000, isInUse }, { allowSingleBroker }).map(({ setting }) => setting)

  it('of a created topic are accepted', () => {
    expect(named(three, good)).toEqual([])
  })

  it('are each reported when wrong or unknown', () => {
    for (const name of good.keys()) {
      expect(named(three, new Map([...good, [name, null]]))).toEqual([name])
      expect(named(three, new Map([...good].filter(([key]) => key !== name)))).toEqual([name])
    }
    expect(named({ partitions: 3, replicas: 3 }, good)).toEqual(['partitions'])
    for (const insync of ['0', '1', '3', '4'])
      expect(named(three, new Map([...good, ['min.insync.replicas', insync]]))).toEqual(['min.insync.replicas'])
    expect(named({ partitions: 1, replicas: 5 }, new Map([...good, ['min.insync.replicas', '4']]))).toEqual([])
  })

  it('may have extra partitions once the channel has blocks', () => {
    expect(named({ partitions: 2, replicas: 3 }, good, false, true)).toEqual([])
    expect(named({ partitions: 2, replicas: 2 }, good, false, true)).toEqual(['replication.factor'])
  })

  it('with one replica are accepted only with allowSingleBroker', () => {
    const single = new Map([...good, ['min.insync.replicas', '1']])
    expect(named({ partitions: 1, replicas: 1 }, single)).toEqual(['replication.factor'])
    expect(named({ partitions: 1, replicas: 1 }, single, true)).toEqual([])
    expect(named({ partitions: 1, replicas: 1 }, good, true)).toEqual(['min.insync.replicas'])
  })
})

describe('a failed append', () => {
  it('is reported as not appended only for errors that the leader returns before appending', () => {
    const code = (number: number, sent = true): string => appendError(new ResponseError(number, undefined), sent).code
    expect(code(ErrorCode.NOT_ENOUGH_REPLICAS)).toBe('LOG_UNAVAILABLE')
    // INVALID_RECORD occurs, for example, when compaction was enabled on the topic.
    expect(code(87)).toBe('LOG_UNAVAILABLE')
    expect(code(ErrorCode.MESSAGE_TOO_LARGE)).toBe('LOG_RECORD_TOO_LARGE')
    // NOT_LEADER_OR_FOLLOWER, REQUEST_TIMED_OUT and NOT_ENOUGH_REPLICAS_AFTER_APPEND can follow an append.
    for (const number of [6, 7, 20, 3, 5, 56, -1]) expect(code(number), `${number}`).toBe('LOG_OUTCOME_UNKNOWN')
    expect(appendError(new Error('the connection was closed'), true).code).toBe('LOG_OUTCOME_UNKNOWN')
    expect(appendError(new Error('connection refused'), false).code).toBe('LOG_UNAVAILABLE')
  })
})
