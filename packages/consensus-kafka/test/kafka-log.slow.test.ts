import {
  type Clock,
  type Environment,
  HeddleError,
  manualClock,
  noMetrics,
  seededRandom,
  silentLogger,
  systemClock,
} from '@heddle/api/utilities'
import type { LogChannel, LogRecord, OrderedLog } from '@heddle/consensus-kit'
import { InProcessHub, memoryDisk } from '@heddle/sdk/testing'
import { within } from '@heddle/testkit'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { slowProxy, Uplink } from '../../transport-tcp/test/support/uplink.fixture.ts'
import { kafkaLogs } from '../src/cluster/kafka-logs.ts'
import { FakeBroker } from './broker.fixture.ts'

const START = new Uint8Array(0)
const about = { genesisHash: new Uint8Array(32), members: ['orderer'], largestRecord: 1000 }
const some = (...values: string[]): Uint8Array[] => values.map((each) => Buffer.from(each))

let broker: FakeBroker
const stops: (() => Promise<void>)[] = []

beforeEach(async () => {
  broker = await FakeBroker.start()
})

afterEach(async () => {
  for (const stop of stops.splice(0).reverse()) await stop()
  await broker.stop()
})

const environmentOf = (more: Partial<Environment>): Environment => ({
  clock: systemClock,
  random: seededRandom('kafka'),
  disk: memoryDisk(),
  logger: silentLogger,
  metrics: noMetrics,
  transport: undefined as never,
  ...more,
})

const options = ({ address }: FakeBroker) => ({ brokers: [address], allowSingleBroker: true, timeouts: { poll: 50 } })

/** Returns a clock that advances by seconds each time it is read. */
function fastClock(): Clock {
  let now = 0
  return { ...systemClock, monotonic: () => (now += 3_000) }
}

async function opened(more: Partial<Environment> = {}): Promise<OrderedLog> {
  const logs = kafkaLogs({ node: 'orderer', environment: environmentOf(more) }, options(broker))
  stops.push(() => logs.stop())
  const log = await logs.open('channel', about)
  stops.push(() => log.stop())
  await log.start()
  return log
}

const texts = (records: readonly LogRecord[]): string[] => records.map(({ data }) => Buffer.from(data).toString())

const codeOf = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => 'no error',
    (error: unknown) => (error instanceof HeddleError ? error.code : String(error)),
  )

describe('startup', () => {
  it('fails immediately when the brokers reject topic creation, and explains how to create the topic', async () => {
    broker.topicCreationError = [44, 'retention.ms must not exceed 604800000']
    const error = await opened().catch((thrown: unknown) => thrown)
    expect(error).toMatchObject({ code: 'KAFKA_TOPIC_MISSING', duty: 'fix-config' })
    expect((error as Error).message).toMatch(/retention\.ms must not exceed 604800000.*1 partition.*retention\.ms=-1/)
  })
})

describe('a deleted topic', () => {
  it('is not recreated for a channel that has blocks', async () => {
    const log = await opened()
    const after = await log.append(some('a'))
    broker.hidesTopics = true
    const logs = kafkaLogs({ node: 'orderer', environment: environmentOf({ clock: fastClock() }) }, options(broker))
    stops.push(() => logs.stop())
    const again = await logs.open('channel', { ...about, after })
    await expect(again.start()).rejects.toMatchObject({
      code: 'KAFKA_TOPIC_MISSING',
      message: expect.stringMatching(/already uses a topic/),
    })
  })

  it('fails the log only if it stays unknown, not if it is unknown before and after an outage', async () => {
    let now = 0
    const log = await opened({ clock: { ...systemClock, monotonic: () => now } })
    await log.append(some('a'))
    const append = (): Promise<string> => codeOf(log.append(some('b')))
    broker.hidesTopics = true
    broker.elect(broker.records)
    await append()
    expect(await append()).toBe('LOG_UNAVAILABLE')
    now += 3_600_000
    expect(await append()).toBe('LOG_UNAVAILABLE')
    for (let i = 0; i < 3; i++) {
      now += 25_000
      expect(await append()).toBe(i < 2 ? 'LOG_UNAVAILABLE' : 'LOG_TRUNCATED')
    }
  })
})

describe('orderers with different topics', () => {
  const members = ['first', 'second']

  /** Creates one of a channel's two orderers, as if in its own process. */
  async function orderer(
    hub: InProcessHub,
    node: string,
    at: FakeBroker,
    topic: string,
    after: Uint8Array = START,
    more: Partial<LogChannel> = {},
    clock = fastClock(),
  ): Promise<OrderedLog> {
    const transport = hub.connect({ name: node, identity: Buffer.from(node) })
    await transport.start()
    const environment = environmentOf({ transport, clock })
    const logs = kafkaLogs({ node, environment }, { ...options(at), topics: { channel: topic } })
    stops.push(() => logs.stop())
    const log = await logs.open('channel', { ...about, members, after, ...more })
    stops.push(() => log.stop())
    return log
  }

  it('do not continue when the topic lost a tail from which one of them created blocks', async () => {
    const hub = new InProcessHub()
    const first = await orderer(hub, 'first', broker, 'one')
    await first.start()
    const after = await first.append(some('a'))
    await first.append(some('b', 'c'))
    const reading = first.read(START, new AbortController().signal)[Symbol.asyncIterator]()
    expect(texts((await reading.next()).value)).toEqual(['a', 'b', 'c'])
    broker.elect(some('a'))
    const second = await orderer(hub, 'second', broker, 'one', after)
    await second.start()
    const next = second.read(after, new AbortController().signal)[Symbol.asyncIterator]().next()
    await vi.waitFor(
      () =>
        expect(second.notReadyReason).toMatch(
          /first has blocks from topic one up to offset 2, but the topic ends before offset 1/,
        ),
      60_000,
    )
    // Appends must fail rather than wait for records that cannot be read.
    expect(await codeOf(second.append(some('z')))).toBe('LOG_NOT_READY')
    await first.append(some('x', 'y'))
    await vi.waitFor(() => expect(second.notReadyReason).toMatch(/has a different record there/), 60_000)
    // The operator abandons the lost records.
    await first.stop()
    expect(texts((await next).value)).toEqual(['x', 'y'])
    await second.append(some('z'))
  })

  it('do not continue when only a peer has blocks from the lost records', async () => {
    const first = await opened()
    const after = await first.append(some('a'))
    const position = await first.append(some('b', 'c'))
    broker.elect(some('a', 'x', 'y'))
    let furthest: { peer: string; position: Uint8Array } | undefined = { peer: 'peer0', position }
    const logs = kafkaLogs({ node: 'orderer', environment: environmentOf({ clock: fastClock() }) }, options(broker))
    stops.push(() => logs.stop())
    const second = await logs.open('channel', { ...about, after, furthest: async () => furthest })
    stops.push(() => second.stop())
    await second.start()
    const next = second.read(after, new AbortController().signal)[Symbol.asyncIterator]().next()
    await vi.waitFor(
      () =>
        expect(second.notReadyReason).toMatch(/peer0 has blocks .* up to offset 2, but the topic has a different record there/),
      60_000,
    )
    furthest = undefined
    expect(texts((await next).value)).toEqual(['x', 'y'])
  })

  it('wait for a slower orderer or peer that may be further ahead when all nodes start together', async () => {
    const before = await orderer(new InProcessHub(), 'first', broker, 'one')
    await before.start()
    const after = await before.append(some('a'))
    const further = await before.append(some('lost'))
    for (const ahead of ['orderer', 'peer'] as const) {
      broker.elect(some('a', 'x'))
      const hub = new InProcessHub()
      const heard = Promise.withResolvers<void>()
      let isThere = false
      const furthest = async (_signal: AbortSignal, patience = 0) => {
        if (ahead === 'orderer' || (!isThere && patience < 10_000)) return undefined
        await heard.promise
        return { peer: 'peer0', position: further }
      }
      // The orderer waits 30 seconds on its clock, during which the other orderer must start. In the peer case it never
      // starts.
      const clock = ahead === 'orderer' ? systemClock : fastClock()
      const second = await orderer(hub, 'second', broker, 'one', after, { furthest }, clock)
      await second.start()
      const ended = new AbortController()
      const next = second.read(after, ended.signal)[Symbol.asyncIterator]().next()
      const appended = codeOf(second.append(some('y')))
      await vi.waitFor(() => expect(second.notReadyReason).toMatch(/to report their positions/), 60_000)
      // The other orderer has not looked up its topic yet.
      if (ahead === 'orderer') void (await orderer(hub, 'first', broker, 'one', further)).start()
      else {
        isThere = true
        heard.resolve()
      }
      await vi.waitFor(
        () => expect(second.notReadyReason).toMatch(/(first|peer0) has blocks .* but the topic has a different record there/),
        60_000,
      )
      expect(await appended).toBe('LOG_NOT_READY')
      ended.abort()
      expect((await next).done).toBe(true)
    }
  })

  it('all stop instead of waiting for each other when they all created blocks from lost records', async () => {
    const before = await orderer(new InProcessHub(), 'first', broker, 'one')
    await before.start()
    const after = await before.append(some('a', 'lost'))
    broker.elect(some('a'))
    const hub = new InProcessHub()
    // As after a power failure of both brokers and orderers.
    const logs = await Promise.all(members.map((name) => orderer(hub, name, broker, 'one', after)))
    for (const log of logs) await log.start()
    const ends = logs.map((log) => codeOf(log.read(after, new AbortController().signal)[Symbol.asyncIterator]().next()))
    expect(await within(60_000, Promise.all(ends), 'the end')).toEqual(['LOG_TRUNCATED', 'LOG_TRUNCATED'])
  })

  it('do not both start the channel', async () => {
    const elsewhere = await FakeBroker.start()
    stops.push(() => elsewhere.stop())
    // A topic with the same name exists on another cluster.
    await (await orderer(new InProcessHub(), 'second', elsewhere, 'one')).start()
    const hub = new InProcessHub()
    await (await orderer(hub, 'first', broker, 'one')).start()
    await expect((await orderer(hub, 'second', elsewhere, 'one')).start()).rejects.toMatchObject({
      code: 'KAFKA_LOG_NOT_SHARED',
      message: expect.stringMatching(/^first orders channel through topic one .*compare brokers, topicPrefix and topics$/),
    })
  })

  it('are rejected before the second topic is created', async () => {
    const hub = new InProcessHub()
    await (await orderer(hub, 'first', broker, 'one')).start()
    await expect((await orderer(hub, 'second', broker, 'other')).start()).rejects.toMatchObject({ code: 'KAFKA_TOPIC_MISSING' })
    await (await orderer(new InProcessHub(), 'second', broker, 'one')).start()
  })

  it('start the channel together when the topic is the same', async () => {
    const hub = new InProcessHub()
    const logs = await Promise.all(members.map((name) => orderer(hub, name, broker, 'one')))
    for (const log of logs) await log.start()
    await logs[0]!.append(some('a'))
  })
})

describe('a replacement for a lost topic', () => {
  it('is configured with the last block created from the lost topic', async () => {
    const topics = { channel: { name: 'again', after: 1234 }, other: 'plain' }
    const logs = kafkaLogs({ node: 'orderer', environment: environmentOf({}) }, { ...options(broker), topics })
    stops.push(() => logs.stop())
    expect(['channel', 'other', 'third'].map((channel) => logs.startsAfterBlock?.(channel))).toEqual([1234, 0, 0])
    const log = await logs.open('channel', about)
    stops.push(() => log.stop())
    await log.start()
    expect(broker.names).toEqual(['again'])
  })
})

describe('a manual clock', () => {
  it('does not block waiting for brokers', async () => {
    const log = await opened({ clock: manualClock() })
    await log.append(some('a'))
    const reading = log.read(START, new AbortController().signal)[Symbol.asyncIterator]()
    await reading.next()
    broker.elect([...broker.records, Buffer.from('b')])
    expect(texts((await reading.next()).value)).toEqual(['b'])
  })
})

describe('brokers that require SASL', () => {
  it('close connections silently, and the error suggests the missing option', async () => {
    broker.requiresSasl = true
    let now = 0
    const clock: Clock = { ...systemClock, monotonic: () => (now += 20_000) }
    await expect(opened({ clock })).rejects.toMatchObject({
      code: 'KAFKA_UNREACHABLE',
      message: expect.stringMatching(/Connection closed.*sasl option is missing/),
    })
  })
})

describe('a rejected token', () => {
  it('is reported immediately, although the broker only waits for another', async () => {
    broker.refusesConnections = 34
    await expect(opened()).rejects.toMatchObject({
      code: 'KAFKA_ACCESS_DENIED',
      message: expect.stringMatching(/rejected sasl\.token/),
    })
  })
})

describe('a chain created from an embedded log', () => {
  it('is not continued from a topic, and the error explains how to continue it', async () => {
    const log = await opened()
    const reading = log.read(new Uint8Array(16), new AbortController().signal)[Symbol.asyncIterator]()
    await expect(reading.next()).rejects.toThrow(/not a Kafka topic.*embedded log.*remove the brokers option/)
  })
})

describe('a principal that may describe the topic but not read it', () => {
  it('is rejected at startup', async () => {
    broker.operations &= ~(1 << 3)
    await expect(opened()).rejects.toMatchObject({ code: 'KAFKA_ACCESS_DENIED', message: expect.stringMatching(/may not Read;/) })
  })
})

describe('a topic whose settings change while it is in use', () => {
  it('is logged once per change', async () => {
    const faults: string[] = []
    const logger = { ...silentLogger, error: (fields: object) => void faults.push((fields as { fault: string }).fault) }
    let look = (): void => {}
    const clock: Clock = {
      ...systemClock,
      setTimer(delay, work, hold) {
        if (delay < 60_000) return systemClock.setTimer(delay, work, hold)
        look = work
        return { cancel: () => {} }
      },
    }
    await opened({ logger, clock })
    const looked = async (): Promise<void> => {
      const before = look
      look()
      await vi.waitFor(() => expect(look).not.toBe(before), 60_000)
    }
    await looked()
    expect(faults).toEqual([])
    broker.changed = { 'retention.ms': '604800000' }
    await looked()
    await looked()
    expect(faults).toEqual([expect.stringMatching(/retention\.ms is 604800000, but must be -1/)])
    broker.changed = {}
    await looked()
    broker.changed = { 'cleanup.policy': 'compact' }
    await looked()
    expect(faults).toHaveLength(2)
  })
})

describe('a hung leader', () => {
  it('is abandoned as soon as another broker reports a new leader, before the request timeout', async () => {
    const next = await FakeBroker.start()
    stops.push(() => next.stop())
    // The clock runs 30 times faster.
    const clock: Clock = { ...systemClock, setTimer: (delay, work, hold) => systemClock.setTimer(delay / 30, work, hold) }
    const logs = kafkaLogs(
      { node: 'orderer', environment: environmentOf({ clock }) },
      { ...options(broker), brokers: [broker.address, next.address] },
    )
    stops.push(() => logs.stop())
    const log = await logs.open('channel', about)
    stops.push(() => log.stop())
    await log.start()
    await log.append(some('a'))
    const reading = log.read(START, new AbortController().signal)[Symbol.asyncIterator]()
    await reading.next()
    broker.stalls = true
    next.succeed(broker)
    expect(await within(60_000, codeOf(log.append(some('b'))), 'an answer')).toBe('LOG_OUTCOME_UNKNOWN')
    await within(60_000, log.append(some('b')), 'the next attempt')
    expect(texts((await within(60_000, reading.next(), 'the record')).value)).toEqual(['b'])
  })
})

describe('a reader whose leader is replaced', () => {
  it('resumes at its position when the topic is intact', async () => {
    const log = await opened()
    await log.append(some('a', 'b'))
    const reading = log.read(START, new AbortController().signal)[Symbol.asyncIterator]()
    expect(texts((await reading.next()).value)).toEqual(['a', 'b'])
    broker.elect([...broker.records, Buffer.from('c')])
    expect(texts((await reading.next()).value)).toEqual(['c'])
  })

  it('waits on the same connection for a record that a quota throttles', async () => {
    const lines: string[] = []
    const record = (_fields: object, message: string): void => void lines.push(message)
    const log = await opened({ logger: { ...silentLogger, warn: record } })
    await log.append(some('a'))
    const reading = log.read(START, new AbortController().signal)[Symbol.asyncIterator]()
    await reading.next()
    lines.length = 0
    broker.throttledFetches = 3
    broker.elect([...broker.records, Buffer.from('b')])
    expect(texts((await reading.next()).value)).toEqual(['b'])
    expect([lines, broker.throttledFetches]).toEqual([['failed to read the topic; retrying'], 0])
  })

  it('logs a long outage at increasing intervals, and logs its end', async () => {
    const lines: string[] = []
    const record = (_fields: object, message: string): void => void lines.push(message)
    // Backoff delays take no time.
    const setTimer: Clock['setTimer'] = (delay, work, hold) => systemClock.setTimer(delay > 2_000 ? delay : 0, work, hold)
    const log = await opened({ logger: { ...silentLogger, warn: record, info: record }, clock: { ...systemClock, setTimer } })
    await log.append(some('a'))
    const reading = log.read(START, new AbortController().signal)[Symbol.asyncIterator]()
    await reading.next()
    lines.length = 0
    expect(log.notReadyReason).toBeUndefined()
    const next = reading.next()
    for (let i = 0; i < 40; i++) {
      broker.elect(broker.records)
      await broker.connected()
    }
    expect(log.notReadyReason).toMatch(/^the topic cannot be read: ./)
    await log.append(some('b')).catch(() => log.append(some('b')))
    await next
    expect(log.notReadyReason).toBeUndefined()
    expect(lines.length).toBeLessThan(10)
    expect(new Set(lines)).toEqual(new Set(['failed to read the topic; retrying', 'resumed reading the topic']))
  })

  it('stops when consumed records were lost and overwritten', async () => {
    const log = await opened()
    await log.append(some('a', 'b', 'lost'))
    const reading = log.read(START, new AbortController().signal)[Symbol.asyncIterator]()
    expect(texts((await reading.next()).value)).toEqual(['a', 'b', 'lost'])
    // Other producers were faster than this reader, so the topic is already longer than before.
    broker.elect(some('a', 'b', 'other', 'next'))
    expect(await codeOf(reading.next())).toBe('LOG_TRUNCATED')
  })

  it('stops when its last consumed record was lost, even before another is written', async () => {
    const log = await opened()
    await log.append(some('a', 'lost'))
    const reading = log.read(START, new AbortController().signal)[Symbol.asyncIterator]()
    expect(texts((await reading.next()).value)).toEqual(['a', 'lost'])
    broker.elect(some('a'))
    expect(await codeOf(reading.next())).toBe('LOG_TRUNCATED')
  })

  it('stops on abort even if the brokers accept connections and never respond', async () => {
    const log = await opened()
    await log.append(some('a'))
    const abort = new AbortController()
    const reading = log.read(START, abort.signal)[Symbol.asyncIterator]()
    await reading.next()
    broker.stalls = true
    broker.elect(broker.records)
    const next = reading.next()
    await broker.connected()
    abort.abort()
    expect(await within(60_000, next, 'the end')).toMatchObject({ done: true })
  })
})

it('appends and reads a record that takes longer to transfer than the request timeout', async () => {
  const [up, down] = [new Uplink(125_000), new Uplink(125_000)]
  using proxy = await slowProxy(Number(broker.address.split(':')[1]), { caller: up, server: down })
  Object.defineProperty(broker, 'address', { value: `${proxy.host}:${proxy.port}` })
  // The client adds 5 s to these timeouts, and each transfer takes 8 s.
  const given = { ...options(broker), timeouts: { poll: 50, request: 50 } }
  const logs = kafkaLogs({ node: 'orderer', environment: environmentOf({}) }, given)
  stops.push(() => logs.stop())
  const log = await logs.open('channel', about)
  stops.push(() => log.stop())
  await log.start()
  const signal = AbortSignal.timeout(120_000)
  await log.append([Buffer.alloc(1_000_000)], signal)
  const { value } = await log.read(START, signal)[Symbol.asyncIterator]().next()
  expect(value?.[0]?.data.length).toBe(1_000_000)
})
