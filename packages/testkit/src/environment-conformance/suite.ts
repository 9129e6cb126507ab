import assert from 'node:assert/strict'
import type { Clock, Logger, Metrics, Random } from '@heddle/api/utilities'
import { type Rules, registerSuite, type SuiteOptions, type TestApi } from '../test-api.ts'
import { awaiting } from '../wait.ts'

/** The options of {@link environmentConformance}. Each factory that is given adds the suite of its port. */
export interface EnvironmentSuite extends SuiteOptions {
  readonly name: string
  /** A manual clock needs `advance`, which takes milliseconds. */
  clock?(): { readonly clock: Clock; advance?(duration: number): void }
  /** `isSeeded` says that each call of the factory returns the same sequence. */
  random?(): { readonly random: Random; readonly isSeeded: boolean }
  /** The logger has the level `info`. `lines` returns what it has written: the fields, with `level` and `msg`. */
  logger?(): Promise<{ readonly logger: Logger; lines(): readonly Readonly<Record<string, unknown>>[] }>
  /** `text` returns the metrics in the text format of Prometheus. */
  metrics?(): Promise<{ readonly metrics: Metrics; text(): Promise<string> }>
}

type Factory<K extends keyof EnvironmentSuite> = NonNullable<EnvironmentSuite[K]>

const LEVELS = ['trace', 'debug', 'info', 'warn', 'error', 'fatal'] as const

const clockRules: Rules<Factory<'clock'>> = {
  'runs each timer once and in order, unless it is canceled, and never goes back': async (create) => {
    const { clock, advance } = create()
    assert.equal(clock.manual === true, advance !== undefined, 'exactly a manual clock needs advance')
    assert.ok(clock.now() > Date.UTC(2000), 'now is not in milliseconds since 1970')
    const ran: number[] = []
    const times = [clock.monotonic()]
    const set = (delay: number) =>
      clock.setTimer(delay, () => {
        ran.push(delay)
        times.push(clock.monotonic())
      })
    // Node.js runs a timer of more than 2^31 ms at once.
    const timers = [2 ** 32, 0, 5, 10].map(set)
    timers[2]!.cancel()
    assert.equal(ran.length, 0, 'a timer ran within setTimer')
    await awaiting(
      'the last timer to run',
      new Promise<void>((resolve) => {
        clock.setTimer(40, resolve, true)
        advance?.(40)
      }),
    )
    for (const timer of timers) timer.cancel()
    assert.deepEqual(ran, [0, 10])
    assert.deepEqual(
      times,
      times.toSorted((a, b) => a - b),
    )
    assert.ok(clock.monotonic() > times[0]!, 'the time stands still')
  },

  'a timer keeps the process alive only while it is held': (create) => {
    const { clock } = create()
    const count = (): number => process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout').length
    const before = count()
    for (const hold of [undefined, false, true]) {
      const timer = clock.setTimer(1000, () => {}, hold)
      assert.equal(count() > before, hold === true && clock.manual !== true)
      timer.hold?.(!hold)
      if (timer.hold !== undefined) assert.equal(count() > before, !hold && clock.manual !== true)
      timer.cancel()
      assert.equal(count(), before)
    }
  },
}

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')

const randomRules: Rules<Factory<'random'>> = {
  'returns new bytes of any length, and floats from all of [0, 1)': (create) => {
    const { random } = create()
    for (const length of [0, 1, 33, 70_000]) assert.equal(random.bytes(length).length, length)
    assert.equal(new Set(random.bytes(100_000).subarray(-20_000)).size, 256)
    assert.equal(new Set(Array.from({ length: 1000 }, () => random.bytes(24)).map(hex)).size, 1000)
    const tenths = Array.from({ length: 1000 }, () => Math.floor(10 * random.float()))
    assert.deepEqual(new Set(tenths), new Set(Array(10).keys()))
  },

  'forks are independent, and those of a seeded source depend only on the label': (create) => {
    const { random, isSeeded } = create()
    const drawn = [random, random.fork('a'), random.fork('b'), random.fork('b').fork('a')].map((each) => hex(each.bytes(24)))
    assert.equal(new Set(drawn).size, drawn.length)
    for (const parent of [random, create().random]) assert.equal(hex(parent.fork('a').bytes(24)) === drawn[1], isSeeded)
  },
}

const loggerRules: Rules<Factory<'logger'>> = {
  'writes the fields and the message of exactly the enabled levels': async (create) => {
    const { logger, lines } = await create()
    for (const level of LEVELS) logger[level]({ field: level }, 'text')
    assert.deepEqual(
      LEVELS.filter((level) => logger.isEnabled(level)),
      LEVELS.slice(2),
    )
    assert.deepEqual(
      lines().map(({ level, field, msg }) => [level, field, msg]),
      LEVELS.slice(2).map((level) => [level, level, 'text']),
    )
  },

  'a child adds bound fields, which a line cannot override': async (create) => {
    const { logger, lines } = await create()
    logger.child({ node: 'a' }).child({ subsystem: 'ledger' }).info({ node: 'b' }, 'child')
    logger.info({}, 'parent')
    assert.partialDeepStrictEqual(lines()[0], { node: 'a', other_node: 'b', subsystem: 'ledger' })
    assert.equal(lines()[1]!.node, undefined)
  },

  'accepts fields that are not JSON': async (create) => {
    const { logger, lines } = await create()
    const cycle: unknown[] = []
    cycle.push(cycle)
    logger.error({ cycle, big: 1n, err: new Error('the cause') }, 'text')
    assert.equal(lines().length, 1)
  },
}

const metricsRules: Rules<Factory<'metrics'>> = {
  'the same name and labels select the same metric, and other labels another': async (create) => {
    const { metrics, text } = await create()
    for (const [k, value] of [
      ['a', 5],
      ['b', 7],
      ['a', 2],
    ] as const) {
      metrics.counter('c_total', 'help', { k }).add(value)
      metrics.gauge('g', 'help', { k }).set(value)
      metrics.histogram('h', 'help', { k }, [3, 6]).observe(value)
      metrics.counter('calls_total', 'help').add()
    }
    const found = (await text()).replaceAll(/(le="\d"),(k="a")/g, '$2,$1').split('\n')
    const expected = [
      'calls_total 3',
      'c_total{k="a"} 7',
      'g{k="a"} 2',
      'g{k="b"} 7',
      'h_sum{k="a"} 7',
      'h_bucket{k="a",le="3"} 1',
    ]
    for (const line of expected) assert.ok(found.includes(line), `${line} is missing`)
  },
}

/** Registers the conformance tests of the Clock, Random, Logger and Metrics ports. */
export function environmentConformance(api: TestApi, suite: EnvironmentSuite): void {
  const bound = <F>(port: string, factory: F | undefined, rules: Rules<F>) =>
    factory === undefined ? [] : Object.entries(rules).map(([title, rule]) => [`${port}: ${title}`, () => rule(factory)] as const)
  const rules = Object.fromEntries([
    ...bound('Clock', suite.clock, clockRules),
    ...bound('Random', suite.random, randomRules),
    ...bound('Logger', suite.logger, loggerRules),
    ...bound('Metrics', suite.metrics, metricsRules),
  ])
  registerSuite(api, { name: `environment: ${suite.name}`, rules, create() {}, dispose() {} }, suite)
}
