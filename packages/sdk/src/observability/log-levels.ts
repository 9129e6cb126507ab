import type { LogLevel } from '@heddle/api/utilities'

/** A log level, or `silent` to disable logging. */
export type LogThreshold = LogLevel | 'silent'

/** Maps Fabric's level names to Heddle's. */
const LEVELS: Readonly<Record<string, LogThreshold>> = {
  trace: 'trace',
  payload: 'trace',
  debug: 'debug',
  info: 'info',
  notice: 'info',
  warn: 'warn',
  warning: 'warn',
  error: 'error',
  critical: 'error',
  dpanic: 'fatal',
  panic: 'fatal',
  fatal: 'fatal',
  silent: 'silent',
}
const NAME = /^[A-Za-z0-9_#:-]+(\.[A-Za-z0-9_#:-]+)*$/
const MAX_SPEC_LENGTH = 4096

/** The log level of each subsystem. Changes take effect on existing loggers. */
export class LogLevels {
  private defaultLevel: LogThreshold
  private bySubsystem: ReadonlyMap<string, LogThreshold>
  /** Incremented on each change, so that a logger can detect one cheaply. */
  version = 0

  constructor(defaultLevel: LogThreshold, bySubsystem: Readonly<Record<string, LogThreshold>>) {
    this.defaultLevel = defaultLevel
    this.bySubsystem = new Map(Object.entries(bySubsystem))
  }

  /**
   * Returns the level of a subsystem, or else of its nearest dotted parent, or else the default. An entry with a
   * trailing dot matches only that name.
   */
  of(subsystem: string | undefined): LogThreshold {
    let candidate = `${subsystem ?? ''}.`
    for (;;) {
      const level = this.bySubsystem.get(candidate)
      if (level !== undefined) return level
      const dot = candidate.lastIndexOf('.')
      if (dot <= 0) return this.defaultLevel
      candidate = candidate.slice(0, dot)
    }
  }

  /** The levels as a Fabric logging specification: subsystems in sorted order, then the default level. */
  get spec(): string {
    return [...[...this.bySubsystem].map(([name, level]) => `${name}=${level}`).sort(), this.defaultLevel].join(':')
  }

  /**
   * Sets all levels from a Fabric logging specification: `[NAME[,NAME...]=]LEVEL[:[NAME[,NAME...]=]LEVEL...]`. A level
   * without names is the default for all other subsystems. If there is none, the default is `info` (fabric-lib-go,
   * common/flogging).
   *
   * @throws RangeError for an invalid specification, in which case nothing changes
   */
  activate(spec: string): void {
    const bad = (why: string): RangeError => new RangeError(`invalid logging specification '${spec.slice(0, 200)}': ${why}`)
    if (spec.length > MAX_SPEC_LENGTH) throw bad(`longer than ${MAX_SPEC_LENGTH} characters`)
    let defaultLevel: LogThreshold = 'info'
    const bySubsystem = new Map<string, LogThreshold>()
    for (const segment of spec.split(':')) {
      const [first = '', second, ...rest] = segment.split('=')
      if (rest.length > 0) throw bad(`bad segment '${segment}'`)
      const level = levelOf(second ?? first)
      if (second === undefined) {
        if (segment !== '' && level === undefined) throw bad(`bad segment '${segment}'`)
        defaultLevel = level ?? 'info'
        continue
      }
      if (first === '') throw bad(`no logger specified in segment '${segment}'`)
      if (level === undefined) throw bad(`bad segment '${segment}'`)
      for (const name of first.split(',')) {
        if (!NAME.test(name.replace(/\.$/, ''))) throw bad(`bad logger name '${name}'`)
        bySubsystem.set(name, level)
      }
    }
    this.defaultLevel = defaultLevel
    this.bySubsystem = bySubsystem
    this.version++
  }
}

/** Fabric accepts level names in all uppercase or all lowercase, but not in mixed case. */
function levelOf(name: string): LogThreshold | undefined {
  const lower = name.toLowerCase()
  return (name === lower || name === name.toUpperCase()) && Object.hasOwn(LEVELS, lower) ? LEVELS[lower] : undefined
}
