import { AsyncLocalStorage } from 'node:async_hooks'
import { inspect } from 'node:util'
import { MAX_TIMER_MS } from '@heddle/api/utilities'
import { unlessStalled, withWaits } from './wait.ts'
import { watched } from './watched.ts'

/** The body of a test. */
export type TestBody = () => Promise<void> | void

/**
 * The part of a test runner that a conformance suite needs. Vitest, Jest and node:test all provide it. Assertions use
 * node:assert.
 */
export interface TestApi {
  describe(name: string, body: () => void): void
  readonly it: ((name: string, body: TestBody) => void) & { skip?(name: string, body: TestBody): void }
}

/**
 * A rule that does not apply to an implementation, with the reason. A title that matches no rule is an error, so skips
 * cannot go stale.
 */
export interface Skip {
  readonly test: string
  readonly reason: string
}

/** The features that a port leaves optional, each with the reason for skipping its rules. */
const OPTIONAL = {
  snapshot: 'the store does not declare snapshots',
  log: 'the plugin is not built on orderingFromLog',
  quorum: 'the plugin does not give steps and join to orderingFromQuorum',
  richQuery: 'the store does not declare rich queries',
  startAt: 'the store has no startAt',
  erase: 'the store has no erase',
  openStaging: 'the provider has no openStaging',
  remove: 'the provider has no remove',
  truncate: 'the provider has no truncate',
  replace: 'the store has no replace',
  issued: 'the service has no issued',
  build: 'the runtime has no build',
  adopt: 'the transport has no adopt',
  forget: 'the consenter has no forget',
} as const

const MISSING = {
  ...OPTIONAL,
  durable: 'the data does not survive a restart',
  restart: 'the blocks do not survive a restart of their node',
  javascript: 'the specimen is not in JavaScript',
  externalKeys: 'the provider has no external keys',
  contents: 'no contents hook was given',
  embedded: 'the store is in a server',
  checksums: 'the store does not declare checksums',
  module: 'no module was given',
  proxy: 'no proxy was given',
  crash: 'no crash hook was given',
  disconnect: 'no disconnect hook was given',
  trim: 'no trim hook was given',
} as const

/** A capability or backend hook without which some rules cannot be tested. */
export type Feature = keyof typeof MISSING

/** The options that all conformance suites have. */
export interface SuiteOptions {
  readonly skips?: readonly Skip[]
  /** Features that the subject is known to lack. Their rules are skipped before they run, which every test runner can report. */
  readonly without?: readonly Feature[]
  /**
   * Fails every rule that applies to the plugin but cannot be tested, unless `skips` or `without` rules it out. A rule for an undeclared
   * capability or an omitted optional method does not apply, and is still skipped. Default: false, which skips both.
   */
  readonly strict?: boolean
  /**
   * How long one rule may take before it fails, in milliseconds; for a store or a log, each call of the rule. Default: the
   * environment variable HEDDLE_CONFORMANCE_TIMEOUT_MS, or 30,000.
   */
  readonly timeoutMs?: number
}

/** The test of one rule. It runs only if the subject has every feature in `needs`. */
export type Rule<S> = ((subject: S) => Promise<void> | void) & { readonly needs?: readonly Feature[] }

/** Rules by title. */
export type Rules<S> = Readonly<Record<string, Rule<S>>>

/** Describes a suite to {@link registerSuite}. */
export interface Suite<S> {
  readonly name: string
  readonly rules: Rules<S>
  create(): Promise<S> | S
  dispose(subject: S): Promise<void> | void
  /** Returns which features a subject has. `false` means that the subject declares that it lacks one, and any other falsy value that it is missing. */
  features?(subject: S): Partial<Record<Feature, unknown>>
}

/** After a failure, cleanup gets only this long: a broken plugin often cannot close, and the failure must be shown. */
const CLEANUP_AFTER_FAILURE_MS = 1000

/** Returns the time limit of one rule, in milliseconds. */
export function ruleTimeout({ timeoutMs }: SuiteOptions): number {
  return timeoutMs ?? (Number(process.env.HEDDLE_CONFORMANCE_TIMEOUT_MS) || 30_000)
}

/** Marks a rule as testable only with certain features. */
export function needs<S>(features: Feature | readonly Feature[], body: (subject: S) => Promise<void> | void): Rule<S> {
  return Object.assign(body, { needs: [features].flat() })
}

/** Thrown by a rule, or while its subject is created, if the rule cannot be tested. The message is the reason. */
export class NotTested extends Error {
  static without(feature: Feature): NotTested {
    return new (Object.hasOwn(OPTIONAL, feature) ? NotApplicable : NotTested)(MISSING[feature])
  }
}

/** Thrown by a rule about something that the port leaves optional and the subject lacks. No option turns it into a failure. */
export class NotApplicable extends NotTested {}

const untested = new AsyncLocalStorage<string[]>()

/** Lets the current rule continue, but reports it as not tested unless it fails. */
export function markNotTested(reason: string): void {
  untested.getStore()?.push(reason)
}

/**
 * Registers one test per rule. Each gets a fresh subject and a deadline, and its error names the rule. A rule that cannot
 * be tested is skipped with the reason.
 */
export function registerSuite<S>(api: TestApi, suite: Suite<S>, options: SuiteOptions = {}): void {
  const { name, rules } = suite
  const { skips = [], without = [], strict = false } = options
  for (const { test, reason } of skips) {
    if (!Object.hasOwn(rules, test)) throw new TypeError(`${name}: cannot skip unknown test "${test}" (reason: ${reason})`)
  }
  const timeoutMs = ruleTimeout(options)
  // Vitest and Jest take a timeout as the third argument; their default of 5 s would hide the broken rule. node:test ignores it.
  const it = api.it as (title: string, body: TestBody, timeoutMs: number) => void
  api.describe(name, () => {
    for (const [title, rule] of Object.entries(rules)) {
      const missing = rule.needs?.find((feature) => without.includes(feature))
      const reason = skips.find(({ test }) => test === title)?.reason ?? (missing && MISSING[missing])
      if (reason !== undefined) {
        reportNotTested(api, title, reason)
        continue
      }
      // The parameters are a rest list because Jest would take a declared parameter for a `done` callback.
      const body = async (...[context]: { skip?(note: string): void }[]): Promise<void> => {
        try {
          await withWaits((awaited) => runRule(suite, rule, timeoutMs, awaited))
        } catch (cause) {
          if (!(cause instanceof NotTested)) throw new Error(`broken rule (${name}): ${title}\n${explain(cause)}`, { cause })
          // A runner that cannot skip a running test, such as Jest, counts it as passed. That hides a risk only if the rule applies.
          if (!(cause instanceof NotApplicable) && (strict || context?.skip === undefined))
            throw new Error(`not tested (${name}): ${title}\n${cause.message}; to accept that, use \`without\` or \`skips\``)
          if (context?.skip === undefined) console.warn(`not tested: ${title}: ${cause.message}`)
          else context.skip(`not tested: ${cause.message}`)
        }
      }
      it(title, body, MAX_TIMER_MS)
    }
  })
}

/** Registers a skipped test. With a runner that cannot skip it only prints the reason, so that no test counts as passed. */
export function reportNotTested({ it }: TestApi, title: string, reason: string): void {
  if (it.skip === undefined) console.warn(`not tested: ${title}: ${reason}`)
  else it.skip(`${title} (not tested: ${reason})`, () => {})
}

const explain = (error: unknown): string => (error instanceof Error ? error.message : inspect(error))

async function runRule<S>(suite: Suite<S>, rule: Rule<S>, timeoutMs: number, awaited: () => string | undefined): Promise<void> {
  const step = <T>(milliseconds: number, task: () => Promise<T> | T, what: string): Promise<T> =>
    unlessStalled(
      milliseconds,
      async () => task(),
      () => [what, awaited()].filter(Boolean).join(', and so for '),
    )
  const subject = await step(timeoutMs, () => suite.create(), 'the plugin to start')
  const dispose = () => suite.dispose(subject)
  const test = async (): Promise<void> => {
    const lacking = (rule.needs ?? []).flatMap((feature) => {
      const value = suite.features?.(subject)[feature]
      if (value) return []
      return value === false ? new NotApplicable(MISSING[feature]) : NotTested.without(feature)
    })
    // A hook that was not given is no gap if the rule does not apply anyway.
    if (lacking.length > 0) throw lacking.find((each) => each instanceof NotApplicable) ?? lacking[0]
    const reasons: string[] = []
    await untested.run(reasons, rule, subject instanceof Object ? watched(subject) : subject)
    if (reasons.length > 0) throw new NotTested(reasons[0])
  }
  try {
    await unlessStalled(
      timeoutMs,
      test,
      () => awaited() ?? 'the effect that the rule names; every call to the plugin has returned',
    )
  } catch (error) {
    // A failure of the cleanup is a consequence, and must not replace the first error.
    await step(error instanceof NotTested ? timeoutMs : CLEANUP_AFTER_FAILURE_MS, dispose, 'cleanup').catch(() => {})
    throw error
  }
  await step(timeoutMs, dispose, 'the plugin to stop')
}
