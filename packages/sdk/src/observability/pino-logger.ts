import { standardError } from '@heddle/api/internal/environment/log-stream'
import { escapeControls } from '@heddle/api/terminal'
import type { Logger, LogLevel } from '@heddle/api/utilities'
import type { Logger as Pino } from 'pino'
import { LogLevels } from './log-levels.ts'

/** The log levels and the log destination. */
export interface LogOptions {
  /** The level of all subsystems without their own. Default: `info`. */
  readonly level?: LogLevel | 'silent'
  /** The level of each subsystem (`ledger`, `ordering`, `gateway`, ...). */
  readonly subsystems?: Readonly<Record<string, LogLevel | 'silent'>>
  /** Where lines are written. Default: standard error, which leaves standard output free for results, and drops lines rather than block. */
  readonly destination?: { write(line: string): void }
}

/** The fields that every line has. */
const STANDARD_FIELDS = ['level', 'time', 'msg']

class PinoLogger implements Logger {
  private readonly root: Pino
  private readonly logLevels: LogLevels
  private readonly fields: Readonly<Record<string, unknown>>
  /** The field names that a log call may not override. */
  private readonly reserved: readonly string[]
  private readonly pino: Pino
  private version: number

  constructor(root: Pino, levels: LogLevels, fields: Readonly<Record<string, unknown>> = {}) {
    this.root = root
    this.logLevels = levels
    this.fields = fields
    this.reserved = [...STANDARD_FIELDS, ...Object.keys(fields)]
    this.pino = root.child(fields, { level: levels.of(this.subsystem) })
    this.version = levels.version
  }

  /** The levels shared by a root logger and all its children. They can be changed at runtime. */
  get levels(): LogLevels {
    return this.logLevels
  }

  trace(fields: object, message: string): void {
    this.log('trace', fields, message)
  }
  debug(fields: object, message: string): void {
    this.log('debug', fields, message)
  }
  info(fields: object, message: string): void {
    this.log('info', fields, message)
  }
  warn(fields: object, message: string): void {
    this.log('warn', fields, message)
  }
  error(fields: object, message: string): void {
    this.log('error', fields, message)
  }
  fatal(fields: object, message: string): void {
    this.log('fatal', fields, message)
  }

  child(fields: { subsystem?: string; [field: string]: unknown }): Logger {
    return new PinoLogger(this.root, this.logLevels, { ...this.fields, ...this.withoutConflicts(fields, STANDARD_FIELDS) })
  }

  isEnabled(level: LogLevel): boolean {
    return this.current().isLevelEnabled(level)
  }

  private get subsystem(): string | undefined {
    return this.fields.subsystem as string | undefined
  }

  private log(level: LogLevel, fields: object, message: string): void {
    const pino = this.current()
    if (pino.isLevelEnabled(level)) pino[level](this.withoutConflicts(fields, this.reserved), message)
  }

  /**
   * Renames conflicting fields to `other_NAME`. Pino would write the key twice, and a reader would attribute the line
   * to another node.
   */
  private withoutConflicts(fields: object, taken: readonly string[]): object {
    // Untyped JavaScript may log without fields.
    let own = (fields ?? {}) as Record<string, unknown>
    for (const name of taken) {
      if (!Object.hasOwn(own, name)) continue
      const { [name]: value, ...others } = own
      own = value === this.fields[name] ? others : { ...others, [`other_${name}`]: value }
    }
    return own
  }

  private current(): Pino {
    const { version } = this.logLevels
    if (this.version !== version) {
      this.version = version
      this.pino.level = this.logLevels.of(this.subsystem)
    }
    return this.pino
  }
}

/**
 * Returns a logger that writes one JSON object per line. It loads pino on the first call. Errors appear under `error`
 * with their code, duty and data.
 */
export async function pinoLogger(options: LogOptions = {}): Promise<Logger> {
  const { pino, stdSerializers } = await import('pino')
  const settings = {
    level: options.level ?? 'info',
    base: null,
    formatters: { level: (label: string) => ({ level: label }) },
    timestamp: () => `,"time":"${new Date().toISOString()}"`,
    serializers: { error: stdSerializers.errWithCause, err: stdSerializers.errWithCause },
    // JSON leaves some control characters as they are. Standard error escapes them itself.
    hooks: options.destination === undefined ? {} : { streamWrite: escapeControls },
  }
  return new PinoLogger(
    pino(settings, options.destination ?? standardError),
    new LogLevels(settings.level, options.subsystems ?? {}),
  )
}
