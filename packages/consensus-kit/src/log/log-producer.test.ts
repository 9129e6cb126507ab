import { LogError } from '@heddle/api/internal/ordering/errors'
import type { Logger } from '@heddle/api/utilities'
import { manualClock, silentLogger } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { costOfUnits } from '../../../core/test/support/cost.ts'
import { LogProducer } from './log-producer.ts'
import { LogRecordMessage } from './log-record.ts'

it('logs when a readable log stops accepting records, and when it recovers', async () => {
  const logged: string[] = []
  const say = (_fields: object, message: string): void => void logged.push(message)
  const logger: Logger = { ...silentLogger, warn: say, info: say, child: () => logger }
  const clock = manualClock()
  let isShort = true
  const log = {
    start: async () => {},
    stop: async () => {},
    append: async () => {
      if (isShort) throw new LogError('LOG_UNAVAILABLE', 'too few replicas')
      return Uint8Array.of(1)
    },
    async *read() {},
  }
  const deps = { log, clock, logger, producer: Uint8Array.of(1), chain: Uint8Array.of(2), after: new Uint8Array(0) }
  const limits = { records: 1, bytes: 1, retryFor: 30_000, parallel: 1 }
  const producer = new LogProducer({ ...deps, limits, mayCut: () => false, blockShare: () => 1_000, onFatalError: () => {} })
  const record = { class: 0, serial: 1, configSequence: 0, envelope: Uint8Array.of(1), blockNumber: 0 }
  const outcomes: string[] = []
  const push = (): void =>
    producer.push({
      ...record,
      isAbandoned: () => false,
      appended: () => outcomes.push('appended'),
      failed: ({ code }) => outcomes.push(code),
    })
  const pass = async (seconds: number): Promise<void> => {
    for (let i = 0; i < seconds * 10; i++) {
      await new Promise(setImmediate)
      clock.advance(100)
    }
  }
  push()
  await pass(4)
  expect(logged).toEqual([])
  await pass(30)
  push()
  await pass(10)
  expect(logged).toEqual(['ordered log is not accepting records; ordering is stalled'])
  isShort = false
  await pass(5)
  expect(outcomes).toEqual(['ORDER_UNAVAILABLE', 'appended'])
  expect(logged.at(-1)).toBe('ordered log is accepting records again')
  producer.stop()
})

it('fails immediately on LOG_NOT_READY, so that the client can try another orderer', async () => {
  const clock = manualClock()
  const log = {
    start: async () => {},
    stop: async () => {},
    append: () => Promise.reject(new LogError('LOG_NOT_READY', 'others are asked')),
    async *read() {},
  }
  const limits = { records: 1, bytes: 1, retryFor: 30_000, parallel: 1 }
  const deps = {
    log,
    clock,
    logger: silentLogger,
    producer: Uint8Array.of(1),
    chain: Uint8Array.of(2),
    after: new Uint8Array(0),
  }
  const producer = new LogProducer({ ...deps, limits, mayCut: () => false, blockShare: () => 1_000, onFatalError: () => {} })
  const { promise: refused, resolve: failed } = Promise.withResolvers<unknown>()
  const record = { class: 0, serial: 1, configSequence: 0, envelope: Uint8Array.of(1), blockNumber: 0 }
  producer.push({ ...record, isAbandoned: () => false, appended: () => {}, failed })
  expect(await refused).toMatchObject({
    code: 'ORDER_UNAVAILABLE',
    message: 'the log is not accepting records: others are asked',
  })
  producer.stop()
})

it("cuts the batch with the record that uses up this orderer's share of the cost of a block", async () => {
  const cuts: boolean[] = []
  const log = {
    start: async () => {},
    stop: async () => {},
    async append(records: readonly Uint8Array[]) {
      cuts.push(...records.map((record) => LogRecordMessage.decode(record).cutAfter))
      return Uint8Array.of(1)
    },
    async *read() {},
  }
  const ids = { producer: Uint8Array.of(1), chain: Uint8Array.of(2), after: new Uint8Array(0) }
  const limits = { records: 100, bytes: 100, retryFor: 0, parallel: 1 }
  const deps = { log, clock: manualClock(), logger: silentLogger, limits, mayCut: () => false, onFatalError: () => {} }
  const producer = new LogProducer({ ...deps, ...ids, blockShare: () => 1_000 })
  const record = { class: 0, serial: 1, configSequence: 0, envelope: Uint8Array.of(1), blockNumber: 0, isAbandoned: () => false }
  const push = (units: number) =>
    new Promise<void>((appended, failed) => producer.push({ ...record, cost: costOfUnits(units), appended, failed }))
  await push(400)
  await Promise.all([400, 400, 10, 5_000, 10].map(push))
  expect(cuts).toEqual([false, false, true, false, true, false])
})

it('sizes its appends so that a slow link carries each within a few seconds', async () => {
  const clock = manualClock()
  const durations: number[] = []
  const append = async (records: readonly Uint8Array[]) => {
    // The link has 1 Mbit/s.
    durations.push(records.reduce((sum, { length }) => sum + length, 0) / 125)
    clock.advance(durations.at(-1)!)
    return Uint8Array.of(1)
  }
  const producer = new LogProducer({
    log: { start: async () => {}, stop: async () => {}, append, async *read() {} },
    clock,
    logger: silentLogger,
    producer: Uint8Array.of(1),
    chain: Uint8Array.of(2),
    after: new Uint8Array(0),
    limits: { records: 500, bytes: 4 << 20, retryFor: 30_000, parallel: 1 },
    mayCut: () => false,
    blockShare: () => 1_000,
    onFatalError: () => {},
  })
  const record = { class: 0, serial: 1, configSequence: 0, envelope: new Uint8Array(20_000), blockNumber: 0 }
  const push = () =>
    new Promise<void>((appended, failed) => producer.push({ ...record, isAbandoned: () => false, appended, failed }))
  await Promise.all(Array.from({ length: 200 }, push))
  expect(Math.max(...durations)).toBeLessThan(3_000)
})
