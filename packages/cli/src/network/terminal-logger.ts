import { type Logger, silentLogger } from '@heddle/api/utilities'
import type { Output } from '../output.ts'
import type { Progress } from '../progress.ts'

/** Returns a logger that prints each distinct warning or error once as plain text, instead of as a JSON log line. */
export function terminalLogger(output: Output, progress: Progress): Logger {
  const printed = new Set<string>()
  const print = (fields: object, message: string): void => {
    const { err } = fields as { readonly err?: unknown }
    const line = err instanceof Error ? `${message}: ${err.message}` : message
    if (printed.has(line)) return
    printed.add(line)
    progress.clear()
    output.log(line)
  }
  const logger: Logger = {
    ...silentLogger,
    warn: print,
    error: print,
    fatal: print,
    child: () => logger,
    isEnabled: (level) => level === 'warn' || level === 'error' || level === 'fatal',
  }
  return logger
}
