/** The severity of a log line, from lowest to highest. */
export type LogLevel = 'trace' | 'debug' | 'info' | 'warn' | 'error' | 'fatal'

/**
 * A structured logger. Each method takes an object of fields and a short, constant message.
 *
 * A field that is bound to the logger, such as `node`, cannot be overridden: a different value with that name is
 * written as `other_node`.
 */
export interface Logger {
  trace(fields: object, message: string): void
  debug(fields: object, message: string): void
  info(fields: object, message: string): void
  warn(fields: object, message: string): void
  error(fields: object, message: string): void
  fatal(fields: object, message: string): void
  /** Returns a logger with additional bound fields. `subsystem` selects its log level. */
  child(fields: { subsystem?: string; [field: string]: unknown }): Logger
  isEnabled(level: LogLevel): boolean
}
