import { AsyncLocalStorage } from 'node:async_hooks'
import { captureSite, lineOf } from './call-site.ts'
import { intercept, replace } from './intercept.ts'
import { dateArguments, interceptRegion, type Region, type RegionOf } from './region.ts'

/** Forty years and a little, so that every field of a date changes and any realistic deadline is crossed. */
const CLOCK_SHIFT_MS = Date.UTC(2010, 4, 10, 12, 31, 31, 501)
/** Later numbers are uniform again, so that a loop that draws until it likes the number ends. */
const EXTREME_DRAWS = 16
const EXTREME_RANGE = 1e-6
/**
 * The zones are more than a day apart, so at any time one of them has another date than the machine. Only the first has daylight saving time.
 * The locales differ from each other and from English in their digits, separators, order of letters and rules for case.
 */
const EAST: Region = { timeZone: 'Pacific/Chatham', locale: 'tr-TR' }
const WEST: Region = { timeZone: '-11:30', locale: 'sv-SE-u-kf-upper-nu-arab' }
const MAX_NOTED_READS = 100
const CONSOLE_METHODS = ['log', 'info', 'debug', 'warn', 'error'] as const

const current = new AsyncLocalStorage<Perturbation>()
let running = 0
let restorers: (() => void)[] = []

/**
 * Runs code with a shifted clock, extreme random numbers, another time zone and locale, and a silent console. The globals are replaced only
 * while some such code runs, and behave as usual for all other code.
 */
export class Perturbation {
  /** Where the code read the clock or a random number. */
  readonly sources = new Set<string>()
  /** Where it used the default time zone or locale. */
  readonly regionSources = new Set<string>()
  private readonly direction: 1 | -1
  private reads = 0
  private draws = 0

  /** @param direction 1 for the future and numbers near one; -1 for the past and numbers near zero */
  constructor(direction: 1 | -1) {
    this.direction = direction
  }

  async run<T>(code: () => T, signal: AbortSignal): Promise<Awaited<T>> {
    signal.throwIfAborted()
    if (running++ === 0) restorers = install()
    const aborted = Promise.withResolvers<never>()
    const abort = () => aborted.reject(signal.reason)
    signal.addEventListener('abort', abort)
    try {
      return await Promise.race([current.run(this, code), aborted.promise])
    } finally {
      signal.removeEventListener('abort', abort)
      if (--running === 0) for (const restore of restorers) restore()
    }
  }

  time(source: string, now: number): number {
    this.note(source)
    return now + this.direction * CLOCK_SHIFT_MS
  }

  random(uniform: number): number {
    this.note('Math.random()')
    if (++this.draws > EXTREME_DRAWS) return uniform
    return (this.direction > 0 ? 1 - 2 * EXTREME_RANGE : 0) + uniform * EXTREME_RANGE
  }

  region(source: string): Region {
    this.note(source, this.regionSources)
    return this.direction > 0 ? EAST : WEST
  }

  private note(source: string, sources = this.sources): void {
    const line = ++this.reads > MAX_NOTED_READS ? undefined : lineOf(captureSite())
    if (line !== undefined) sources.add(`${source} at ${line}`)
  }
}

function install(): (() => void)[] {
  const { now } = Date
  const shifted = (source: string) => current.getStore()?.time(source, now())
  const regionOf: RegionOf = (source) => current.getStore()?.region(source)
  return [
    ...interceptRegion(regionOf),
    intercept(Date, 'now', { apply: (real) => shifted('Date.now()') ?? real() }),
    intercept(globalThis, 'Date', {
      apply: (Real) => new Real(shifted('Date()') ?? now()).toString(),
      construct(Real, args, newTarget) {
        const time = args.length === 0 ? shifted('new Date()') : undefined
        return Reflect.construct(Real, time === undefined ? dateArguments(args, 'new Date()', regionOf) : [time], newTarget)
      },
    }),
    replace(Date.prototype, 'constructor', Date),
    intercept(Math, 'random', { apply: (real) => current.getStore()?.random(real()) ?? real() }),
    ...CONSOLE_METHODS.map((name) =>
      intercept(console, name, { apply: (real, self, args) => (current.getStore() ? undefined : real.apply(self, args)) }),
    ),
  ]
}
