import { HeddleError } from '@heddle/api'
import { LOG_APPEND_TIMEOUT_MS } from '@heddle/api/internal/ordering/limits'
import type { LogRecord, OrderedLog } from '@heddle/api/internal/ports/ordered-log'
import { type CallSite, undeclaredError, withinDeadline, wrongResult } from '@heddle/api/internal/ports/plugin-fault'
import type { OrdererChannelInfo } from '@heddle/api/ordering-service'

/** Wraps a log so that an untyped error, a wrong result or an append that hangs names the plugin, the method and the rule. */
export function checkedLog(log: OrderedLog, { node, config, environment }: OrdererChannelInfo): OrderedLog {
  const siteOf = (method: string): CallSite => ({ plugin: config.consensusType, node, function: `OrderedLog.${method}` })
  const [appending, reading] = [siteOf('append'), siteOf('read')]
  const typed = (site: CallSite, error: unknown): HeddleError =>
    error instanceof HeddleError ? error : undeclaredError(site, error)
  return {
    start: () => log.start(),
    stop: () => log.stop(),
    get notReadyReason() {
      return log.notReadyReason
    },
    async append(records, signal) {
      try {
        const appended = Promise.resolve(log.append(records, signal))
        const position = await withinDeadline(appended, appending, environment.clock, LOG_APPEND_TIMEOUT_MS)
        if (position instanceof Uint8Array) return position
        throw wrongResult(appending, position, 'resolve with the position of the last record as a Uint8Array')
      } catch (error) {
        throw typed(appending, error)
      }
    },
    async *read(after, signal) {
      try {
        for await (const records of log.read(after, signal)) {
          if (!Array.isArray(records) || !records.every(isRecord))
            throw wrongResult(reading, records, 'yield arrays of { position, data }, both of type Uint8Array')
          yield records
        }
      } catch (error) {
        throw typed(reading, error)
      }
    },
  }
}

function isRecord(record: Partial<LogRecord> | undefined): boolean {
  return record?.position instanceof Uint8Array && record.data instanceof Uint8Array
}
