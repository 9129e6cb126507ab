import { AsyncLocalStorage } from 'node:async_hooks'
import { captureSite, lineOf } from './call-site.ts'

/** Forty years and a little, so that every field of a date changes and any realistic deadline is crossed. */
const CLOCK_SHIFT_MS = Date.UTC(2010, 4, 10, 12, 31, 31, 501)
/** Later numbers are uniform again, so that a loop that draws until it likes the number ends. */
const EXTREME_DRAWS = 16
const EXTREME_RANGE = 1e-6
const MAX_NOTED_READS = 100
const CONSOLE_METHODS = ['log', 'info', 'debug', 'warn', 'error'] as const

const current = new AsyncLocalStorage<Perturbation>()
let running = 0
let restorers: (() => void)[] = []

/**
 * Runs code with a shifted clock, extreme random numbers and a silent console. The globals are replaced only while some such code runs, and
 * behave as usual for all other code.
 */
export class Perturbation {
  /** What the code read, and where. */
  readonly sources = new Set<string>()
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

  private note(source: string): void {
    const line = ++this.reads > MAX_NOTED_READS ? undefined : lineOf(captureSite())
    if (line !== undefined) this.sources.add(`${source} at ${line}`)
  }
}

function install(): (() => void)[] {
  const { now } = Date
  const shifted = (source: string) => current.getStore()?.time(source, now())
  return [
    intercept(Date, 'now', { apply: (real) => shifted('Date.now()') ?? real() }),
    intercept(globalThis, 'Date', {
      apply: (Real) => new Real(shifted('Date()') ?? now()).toString(),
      construct(Real, args, newTarget) {
        const time = args.length === 0 ? shifted('new Date()') : undefined
        return Reflect.construct(Real, time === undefined ? args : [time], newTarget)
      },
    }),
    replace(Date.prototype, 'constructor', Date),
    intercept(Math, 'random', { apply: (real) => current.getStore()?.random(real()) ?? real() }),
    ...CONSOLE_METHODS.map((name) =>
      intercept(console, name, { apply: (real, self, args) => (current.getStore() ? undefined : real.apply(self, args)) }),
    ),
  ]
}

function intercept<T extends object, K extends keyof T>(owner: T, name: K, traps: ProxyHandler<T[K] & object>): () => void {
  return replace(owner, name, new Proxy(owner[name] as T[K] & object, traps))
}

/** Returns the function that restores the member, unless a test has replaced it meanwhile, as with fake timers. */
function replace(owner: object, name: PropertyKey, value: unknown): () => void {
  const real: unknown = Reflect.get(owner, name)
  Reflect.set(owner, name, value)
  return () => void (Reflect.get(owner, name) === value && Reflect.set(owner, name, real))
}
