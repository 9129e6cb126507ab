import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { compareBytes, type LogRecord, type OrderedLog, type Position } from '@heddle/consensus-kit'
import { boundHooks, dutyOf } from '../backend.ts'
import { graceOf } from '../faults/grace.ts'
import { fingerprint, RandomData } from '../random-data.ts'
import { needs, type Rules, registerSuite, type SuiteOptions, type TestApi } from '../test-api.ts'
import { awaiting, turn } from '../wait.ts'
import { faultRules } from './faults.ts'
import {
  bytes,
  channelInfo,
  distinct,
  LOG_NAME,
  type OrderedLogSubject,
  open,
  openOn,
  START,
  take,
  text,
  upTo,
} from './subject.ts'

export type { OrderedLogSubject }

/** The options of {@link orderedLogConformance}. */
export interface OrderedLogSuite extends SuiteOptions {
  readonly name: string
  /** Creates empty logs. The suite starts the provider. */
  create(): Promise<OrderedLogSubject>
  /** The size in bytes of the largest record that the suite appends. Default: 1 MiB. */
  readonly largest?: number
}

type Subject = OrderedLogSubject & { readonly largest: number }

const tests: Rules<Subject> = {
  'reads records in the order in which they were appended': async ({ provider }) => {
    const log = await open(provider)
    await log.append([bytes('a'), bytes('b')])
    const last = await log.append([bytes('c')])
    assert.deepEqual(distinct(await take(log, START, upTo(last))), ['a', 'b', 'c'])
  },

  'append returns the position of the last record': async ({ provider }) => {
    const log = await open(provider)
    const position = await log.append([bytes('a'), bytes('b')])
    const found = (await take(log, START, upTo(position))).find((record) => compareBytes(record.position, position) === 0)
    assert.equal(text(found!.data), 'b')
  },

  'reads only the records after a position': async ({ provider }) => {
    const log = await open(provider)
    const first = await log.append([bytes('a'), bytes('b')])
    const last = await log.append([bytes('c'), bytes('d')])
    assert.deepEqual(distinct(await take(log, first, upTo(last))), ['c', 'd'])
  },

  'a reader waits for new records': async ({ provider }) => {
    const log = await open(provider)
    const reading = take(log, START, (records) => distinct(records).length === 2)
    await log.append([bytes('a')])
    await log.append([bytes('b')])
    assert.deepEqual(distinct(await reading), ['a', 'b'])
  },

  'a reader does not add a listener to its signal for each wait': async ({ provider }) => {
    const log = await open(provider)
    const abort = new AbortController()
    const reader = log.read(START, abort.signal)[Symbol.asyncIterator]()
    const waits = 8
    try {
      for (let i = 0; i < waits; i++) await Promise.all([reader.next(), turn().then(() => log.append([bytes(`${i}`)]))])
      assert.ok(getEventListeners(abort.signal, 'abort').length < waits - 1, 'the listeners leak')
    } finally {
      abort.abort()
      await reader.return?.()
    }
  },

  'a working log is ready, and stop is idempotent and safe before start': async ({ provider }) => {
    const log = await open(provider)
    await take(log, START, upTo(await log.append([bytes('a')])))
    assert.equal(log.notReadyReason, undefined)
    await (await provider.open('unused', channelInfo)).stop()
    await log.stop()
    await log.stop()
  },

  'an aborted reader finishes without an error': async ({ provider }) => {
    const log = await open(provider)
    const abort = new AbortController()
    const reading = (async () => {
      for await (const _ of log.read(START, abort.signal)) assert.fail('nothing was appended')
    })()
    abort.abort()
    await awaiting('the reader to finish after its signal has aborted', reading)
  },

  'all readers see the same records at the same positions': async ({ provider, another }) => {
    const log = await open(provider)
    const other = another === undefined ? log : await open(await another())
    await Promise.all([...'abcdefgh'].map((each) => log.append([bytes(each)])))
    const last = await other.append([bytes('last')])
    assert.deepEqual(await take(log, START, upTo(last)), await take(other, START, upTo(last)))
  },

  'never inserts a record before a position that was already read': async ({ provider, another }) => {
    const log = await open(provider)
    const other = another === undefined ? log : await open(await another())
    const live = take(log, START, (records) => distinct(records).length === 201)
    const writers = [log, other].map(async (each, writer) => {
      for (let i = 0; i < 50; i++)
        await Promise.all([each.append([bytes(`${writer}-${i}-a`)]), each.append([bytes(`${writer}-${i}-b`)])])
    })
    await Promise.all(writers)
    const last = await log.append([bytes('last')])
    // A reader that ran during the writes must have seen the same records as a later reader.
    assert.deepEqual(await live, (await take(other, START, upTo(last))).slice(0, (await live).length))
  },

  'preserves the order within an append among concurrent appends': async ({ provider, another }) => {
    const log = await open(provider)
    const other = another === undefined ? log : await open(await another())
    const appends = [log, other].map((each, writer) =>
      each.append(Array.from({ length: 100 }, (_, i) => bytes(`${writer}-${i}`))),
    )
    await Promise.all(appends)
    const last = await log.append([bytes('last')])
    const all = distinct(await take(log, START, upTo(last)))
    for (const writer of [0, 1]) {
      const own = all.filter((each) => each.startsWith(`${writer}-`))
      assert.deepEqual(
        own,
        Array.from({ length: 100 }, (_, i) => `${writer}-${i}`),
      )
    }
  },

  'keeps channels separate': async ({ provider }) => {
    const one = await open(provider, 'one', 1)
    const two = await openOn(provider, 'two', 2)
    await one.append([bytes('a')])
    const last = await two.append([bytes('b')])
    assert.deepEqual(distinct(await take(two, START, upTo(last))), ['b'])
  },

  'gives a chain with the same name and another genesis hash its own log, or refuses it': async (subject) => {
    const log = await open(subject.provider)
    await log.append([bytes('first chain')])
    const provider = await (subject.otherNetwork ?? subject.another)?.call(subject)
    await provider?.start()
    const other = await openOn(provider ?? subject.provider, LOG_NAME, 1).catch((error: unknown) => {
      if (dutyOf(error) !== 'fix-config' && dutyOf(error) !== 'tell-operator') throw error
    })
    const all = async (of: OrderedLog, last: string) => distinct(await take(of, START, upTo(await of.append([bytes(last)]))))
    if (other !== undefined)
      assert.deepEqual(await all(other, 'second chain'), ['second chain'], 'a new chain got the records of an earlier one')
    assert.deepEqual(await all(log, 'last'), ['first chain', 'last'], 'a new chain changed the log of an earlier one')
  },

  'stores arbitrary bytes up to the maximum record size': async ({ provider, largest }) => {
    const log = await open(provider)
    const every = Uint8Array.from({ length: 256 }, (_, i) => i)
    const large = new RandomData('record').bytes(largest)
    const last = await log.append([every, large, Uint8Array.of(0)])
    const data = (await take(log, START, upTo(last))).map((record) => fingerprint(record.data))
    assert.deepEqual([...new Set(data)], [every, large, Uint8Array.of(0)].map(fingerprint))
  },

  'keeps records across a restart and accepts further appends': needs('durable', async ({ provider, reopen }) => {
    const log = await open(provider)
    const before = await log.append([bytes('a'), bytes('b')])
    const again = await open(await reopen!())
    const last = await again.append([bytes('c')])
    assert.ok(compareBytes(last, before) > 0, 'the log has lost its records in the restart, or uses their positions again')
    assert.deepEqual(distinct(await take(again, START, upTo(last))), ['a', 'b', 'c'])
  }),

  'an idle reader finishes when it is aborted, and does not block appends': async ({ provider, proxy }) => {
    const log = await open(provider)
    const abort = new AbortController()
    const caughtUp = Promise.withResolvers<void>()
    const reading = (async () => {
      for await (const records of log.read(START, abort.signal)) {
        if (records.length > 0) caughtUp.resolve()
        await turn()
      }
    })()
    const grace = await graceOf(proxy, () => Promise.race([reading, Promise.all([log.append([bytes('a')]), caughtUp.promise])]))
    // Nothing shows when the reader has started its blocking call to the backend.
    await Promise.race([reading, sleep(grace.responseMs)])
    await log.append([bytes('b')])
    await Promise.race([reading, sleep(grace.responseMs)])
    abort.abort()
    await awaiting('the reader to finish after its signal has aborted', reading)
  },

  'a reader can resume at any position of a long log of random records': async ({ provider }) => {
    const log = await open(provider)
    const random = new RandomData('records')
    // More than a page of most backends, and enough for positions to sort differently as text or in little-endian order.
    const expected = Array.from({ length: 1100 }, () => random.bytes(16 + random.below(300)))
    let last: Position = START
    for (let i = 0; i < expected.length; i += 275) last = await log.append(expected.slice(i, i + 275))
    const all = await take(log, START, upTo(last))
    assert.deepEqual([...new Set(all.map(({ data }) => fingerprint(data)))], expected.map(fingerprint))
    const summary = ({ position, data }: LogRecord): string => `${Buffer.from(position).toString('hex')}: ${fingerprint(data)}`
    for (const at of [0, 8, 254, random.below(1000), 1098])
      assert.deepEqual(
        (await take(log, all[at]!.position, upTo(all[at + 3]?.position ?? last))).slice(0, 3).map(summary),
        all.slice(at + 1, at + 4).map(summary),
      )
  },

  'a reader whose next record was trimmed fails with LOG_TRUNCATED, and never skips it': needs('trim', async (subject) => {
    const log = await open(subject.provider)
    const positions: Position[] = []
    for (let i = 0; i < 10; i++) positions.push(await log.append([bytes(`${i}`)]))
    await subject.trim!(LOG_NAME)
    const last = await log.append([bytes('last')])
    assert.ok(compareBytes(last, positions.at(-1)!) > 0, 'positions must keep ascending after a trim')
    for (const after of [positions[2]!, START]) {
      const reading = take(log, after, (records) => records.length > 0)
      await assert.rejects(reading, { code: 'LOG_TRUNCATED' }, 'the reader must report the missing records with LOG_TRUNCATED')
    }
    assert.deepEqual(distinct(await take(log, positions.at(-1)!, upTo(last))), ['last'])
  }),

  'an open reader never skips records that are trimmed while it is paused': needs('trim', async (subject) => {
    const log = await open(subject.provider)
    await log.append([bytes('a')])
    const abort = new AbortController()
    const seen: LogRecord[] = []
    try {
      for await (const records of log.read(START, abort.signal)) {
        const isFirst = seen.length === 0 && records.length > 0
        seen.push(...records)
        if (distinct(seen).includes('last')) break
        await turn()
        if (!isFirst) continue
        await log.append([bytes('b'), bytes('c')])
        await subject.trim!(LOG_NAME)
        await log.append([bytes('last')])
      }
    } catch (error) {
      if ((error as { code?: unknown }).code === 'LOG_TRUNCATED') return
      throw error
    } finally {
      abort.abort()
    }
    // A reader that had fetched the records before the trim may deliver them.
    assert.deepEqual(distinct(seen), ['a', 'b', 'c', 'last'], 'the reader must report the missing records with LOG_TRUNCATED')
  }),
}

/**
 * Registers the conformance tests of the OrderedLog port. Core implements the rest of ordering, so run
 * `orderingConformance` on the plugin as well.
 *
 * @example
 * orderedLogConformance({ describe, it }, { name: 'my log', create })
 */
export function orderedLogConformance(api: TestApi, suite: OrderedLogSuite): void {
  const largest = suite.largest ?? 1024 * 1024
  registerSuite<Subject>(
    api,
    {
      name: `ordered log: ${suite.name}`,
      rules: { ...tests, ...faultRules },
      create: async () => Object.assign(await suite.create(), { largest }),
      dispose: (subject) => subject.dispose(),
      features: (subject) => ({ ...boundHooks(subject), durable: subject.reopen }),
    },
    suite,
  )
}
