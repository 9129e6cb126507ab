import type { Logger } from '../ports/logger.ts'

const noop = (): void => {}

/** A logger that discards everything. It is the default for library use and tests. */
export const silentLogger: Logger = {
  trace: noop,
  debug: noop,
  info: noop,
  warn: noop,
  error: noop,
  fatal: noop,
  child: () => silentLogger,
  isEnabled: () => false,
}
