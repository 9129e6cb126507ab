import { type Clock, type Environment, type Logger, type LogLevel, noMetrics, seededRandom } from '@heddle/api/utilities'

export interface LogLine {
  readonly level: LogLevel
  readonly message: string
}

/** A clock that fires every timer in the next event loop iteration and advances by its delay, so waiting takes no real time. */
export class InstantClock implements Clock {
  private time = Date.UTC(2030, 0, 1)
  private readonly start = this.time
  /** The delays of the timers that have fired. */
  readonly waits: number[] = []

  now(): number {
    return this.time
  }

  monotonic(): number {
    return this.time - this.start
  }

  setTimer(delay: number, task: () => void): { cancel(): void } {
    const timer = setImmediate(() => {
      this.time += delay
      this.waits.push(delay)
      task()
    })
    return { cancel: () => clearImmediate(timer) }
  }
}

function logger(lines: LogLine[]): Logger {
  const at =
    (level: LogLevel) =>
    (_fields: object, message: string): void => {
      lines.push({ level, message })
    }
  return {
    trace: at('trace'),
    debug: at('debug'),
    info: at('info'),
    warn: at('warn'),
    error: at('error'),
    fatal: at('fatal'),
    child: () => logger(lines),
    isEnabled: () => true,
  }
}

const absent = (what: string): never => {
  throw new TypeError(`this conformance suite provides no ${what}: pass one in \`environment\``)
}

/** Returns an environment that records its log and has no disk or transport by default. */
export function instantEnvironment(
  seed: number,
  given: Partial<Environment> = {},
): { readonly environment: Environment; readonly clock: InstantClock; readonly log: readonly LogLine[] } {
  const clock = new InstantClock()
  const log: LogLine[] = []
  const environment: Environment = {
    clock,
    random: seededRandom(seed),
    logger: logger(log),
    metrics: noMetrics,
    get disk() {
      return given.disk ?? absent('disk')
    },
    get transport() {
      return given.transport ?? absent('transport')
    },
  }
  return { environment, clock, log }
}
