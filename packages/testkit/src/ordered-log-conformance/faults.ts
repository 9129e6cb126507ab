import assert from 'node:assert/strict'
import { LogError, type LogRecord, type OrderedLog, type Position } from '@heddle/consensus-kit'
import { assertTransient, duringOutage, retrying } from '../backend.ts'
import { graceOf } from '../faults/grace.ts'
import { cutAtEachPoint, holdAtEachPoint } from '../faults/points.ts'
import { needs, type Rules } from '../test-api.ts'
import { turn } from '../wait.ts'
import { bytes, distinct, type OrderedLogSubject, open, START, take, text, upTo } from './subject.ts'

/** The last of these appends starts a million turns of the event loop after the first, which takes seconds. */
const MAX_STAGGERED_APPENDS = 20
/** Nothing shows when the server has handled the part of a request that it was sent, but it handles this many later ones meanwhile. */
const OVERTAKES = 5

/** Makes appends, and remembers what each has promised. */
class Appends {
  private readonly log: OrderedLog
  private readonly made: { texts: string[]; outcome: Promise<PromiseSettledResult<Position>[]> }[] = []

  constructor(log: OrderedLog) {
    this.log = log
  }

  /** Appends several records, which are long enough for the middle of a request to lie between them. */
  readonly next = (signal?: AbortSignal): Promise<Position> => {
    const texts = [...'abc'].map((letter) => `${this.made.length}${letter}`.padEnd(200, '.'))
    const appending = (async () => this.log.append(texts.map(bytes), signal))()
    this.made.push({ texts, outcome: Promise.allSettled([appending]) })
    return appending
  }

  /** Waits for the end of a fault. */
  readonly resume = (): Promise<Position> => retrying(this.next)

  /** Asserts that the log is as each append has said, and returns its records. */
  async verify(): Promise<LogRecord[]> {
    const outcomes = await Promise.all(this.made.map(({ outcome }) => outcome))
    const last = await this.resume()
    const records = await retrying(() => take(this.log, START, upTo(last)))
    const all = distinct(records)
    for (const [i, [outcome]] of outcomes.entries()) {
      const { texts } = this.made[i]!
      const stored = all.filter((each) => texts.includes(each))
      if (outcome!.status === 'fulfilled') {
        assert.deepEqual(stored, texts, `append ${i} was acknowledged, but its records are missing or out of order`)
        const named = records.find(({ position }) => Buffer.compare(position, outcome!.value) === 0)
        assert.equal(named && text(named.data), texts.at(-1), `append ${i} did not return the position of its last record`)
        continue
      }
      assertTransient(outcome!.reason)
      assert.ok(outcome!.reason.duty !== 'retry' || stored.length === 0, `append ${i} stored records despite the duty retry`)
    }
    assert.ok(
      all.every((each) => this.made.some(({ texts }) => texts.includes(each))),
      'the log has a record that was never appended',
    )
    return records
  }
}

/** The rules for a log whose backend fails. */
export const faultRules: Rules<OrderedLogSubject> = {
  'an append that is aborted is stored if it succeeds, and not if it claims the duty retry': async ({ provider }) => {
    const appends = new Appends(await open(provider))
    for (const turns of [0, 1, 4, 16]) {
      const abort = new AbortController()
      const settled = Promise.allSettled([appends.next(abort.signal)])
      for (let i = 0; i < turns; i++) await turn()
      abort.abort(new LogError('LOG_OUTCOME_UNKNOWN', 'the append was aborted'))
      await settled
    }
    await appends.verify()
  },

  'an append whose connection is cut at any point is stored if it succeeds, and not if it claims the duty retry': needs(
    'proxy',
    async ({ provider, proxy }) => {
      const appends = new Appends(await open(provider))
      const grace = await graceOf(proxy, appends.next)
      const check = async (): Promise<void> => void (await appends.resume())
      await cutAtEachPoint(proxy!, grace, { call: appends.next, check })
      await holdAtEachPoint(proxy!, 'a late request', {
        call: appends.next,
        async fault(held, outcome) {
          held.cutClient()
          await grace(outcome)
          held.release()
          await grace(held.closed)
        },
        check,
      })
      await appends.verify()
    },
  ),

  'an append that is delayed at any point never appears before a position that was already read': needs(
    'proxy',
    async (subject) => {
      const appends = new Appends(await open(subject.provider))
      const other = await open((await subject.another?.()) ?? subject.provider)
      const seen: LogRecord[] = []
      const overtake = async (): Promise<void> => {
        const position = await other.append([bytes('overtaking')])
        seen.push(...(await take(other, seen.at(-1)?.position ?? START, upTo(position))))
      }
      const grace = await graceOf(subject.proxy, overtake)
      await holdAtEachPoint(subject.proxy!, 'a delay', {
        call: appends.next,
        async fault(held) {
          const overtaking = (async () => {
            for (let i = 0; i < OVERTAKES; i++) await retrying(overtake)
          })()
          await grace(overtaking, OVERTAKES)
          held.release()
          await overtaking
        },
        check: () => retrying(overtake),
      })
      await overtake()
      const all = await take(other, START, upTo(seen.at(-1)!.position))
      const positions = (records: LogRecord[]) => records.map(({ position }) => Buffer.from(position).toString('hex'))
      assert.deepEqual(positions(seen), positions(all), 'a record appeared behind a reader')
    },
  ),

  'a reader whose connection is cut at any point skips nothing, and goes on or fails with a temporary error': needs(
    'proxy',
    async ({ provider, proxy }) => {
      const log = await open(provider)
      const appends = new Appends(log)
      const grace = await graceOf(proxy, appends.next)
      const all = await appends.verify()
      const call = async (): Promise<void> =>
        assert.deepEqual(await take(log, all[0]!.position, upTo(all.at(-1)!.position)), all.slice(1))
      await cutAtEachPoint(proxy!, grace, { call, check: () => retrying(call) })
    },
  ),

  // Without a proxy the suite cannot see the exchange, so it takes two other signs that a record is stored and not yet acknowledged.
  'an outage that begins during appends never makes one claim the duty retry for a stored record': needs(
    'disconnect',
    async (subject) => {
      const log = await open(subject.provider)
      const appends = new Appends(log)
      const grace = await graceOf(subject.proxy, appends.next)
      const outage = (pending: Promise<unknown>[]) => duringOutage(subject, grace, ...pending.map((each) => () => each))

      // A reader has seen the record.
      const abort = new AbortController()
      const reader = log.read(await appends.next(), abort.signal)[Symbol.asyncIterator]()
      const appending = appends.next()
      try {
        while ((await reader.next()).value?.length === 0) await turn()
        await outage([appending])
      } finally {
        abort.abort()
      }
      await Promise.allSettled([reader.return?.()])
      await appends.resume()

      // An append that started a little earlier has been acknowledged. The gaps double, so some fit any round-trip time.
      const pending = [appends.next()]
      let hasBegun = false
      const ended = Promise.allSettled(pending).then(() => {
        hasBegun = true
        return outage(pending)
      })
      const stagger = async (): Promise<void> => {
        for (let turns = 1; !hasBegun && pending.length < MAX_STAGGERED_APPENDS; turns++) {
          if (Number.isInteger(Math.log2(turns))) pending.push(appends.next())
          await turn()
        }
      }
      await Promise.all([ended, stagger()])
      await appends.verify()
    },
  ),

  'a crash neither loses nor moves an acknowledged record': needs('crash', async (subject) => {
    const log = await open(subject.provider)
    let last: Position = START
    for (let i = 0; i < 20; i++) last = await log.append([bytes(`${i}`)])
    const before = await take(log, START, upTo(last))
    await subject.crash!()
    await retrying(() => log.append([bytes('last')]))
    const after = await retrying(() => take(log, START, (records) => distinct(records).includes('last')))
    assert.deepEqual(distinct(after), [...distinct(before), 'last'], 'acknowledged records were lost')
    assert.deepEqual(after.slice(0, before.length), before)
  }),

  'during an outage calls fail with a temporary error, and the duty retry means that nothing was appended': needs(
    'disconnect',
    async (subject) => {
      const log = await open(subject.provider)
      const grace = await graceOf(subject.proxy, () => log.append([bytes('timed')]))
      const first = await log.append([bytes('a')])
      const hasLast = (records: readonly LogRecord[]): boolean => distinct(records).includes('last')
      const live = Promise.allSettled([take(log, first, hasLast)])
      const [outcome] = await duringOutage(subject, grace, () => log.append([bytes('b')]))
      await retrying(() => log.append([bytes('last')]))
      const all = distinct(await retrying(() => take(log, first, hasLast)))
      if (outcome!.status === 'fulfilled') assert.ok(all.includes('b'), 'an acknowledged record was lost')
      else if (outcome!.reason.duty === 'retry') assert.ok(!all.includes('b'), 'a record was appended despite the duty retry')
      const [seen] = await live
      if (seen.status === 'rejected') assertTransient(seen.reason)
      else assert.deepEqual(distinct(seen.value), all)
    },
  ),
}
