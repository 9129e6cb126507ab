import { LogError } from '@heddle/api/internal/ordering/errors'
import { DEFAULT_APPEND_LIMITS } from '@heddle/api/internal/ordering/limits'
import type { OrderedLogProvider } from '@heddle/api/internal/ports/ordered-log'
import type { ChannelHost, Consenter } from '@heddle/api/ordering-service'
import { type BatchingConfig, resolveBatching } from '../batching/batch-pacer.ts'
import { LocalLogOrdering } from './local-log-ordering.ts'
import { LogOrdering } from './log-ordering.ts'
import type { AppendLimits } from './log-producer.ts'
import { logName, RECORD_OVERHEAD_BYTES } from './log-record.ts'

/** Options for `orderingFromLog`. */
export interface OrderingFromLogOptions extends BatchingConfig {
  readonly provider: OrderedLogProvider
  /**
   * Limits on appends. The defaults are 500 records and 4 MiB per append, 30 seconds of retries, and one append at a
   * time. Raise `parallel` only if the log receives all appends over one connection.
   */
  readonly append?: Partial<AppendLimits>
  /** Validates the plugin's own metadata in the channel configuration. Default: accept any metadata. */
  readonly validateMetadata?: Consenter['validateMetadata']
}

/**
 * Creates the consenter of an ordering plugin from a durable, totally ordered log. Any number of orderers read the same
 * log and cut the same blocks. An envelope is acknowledged when its record has been read back and its block is durable
 * on this node.
 *
 * @example
 * create: (context, options) => orderingFromLog({ provider: new MyLogs(context, options) })
 */
export function orderingFromLog(options: OrderingFromLogOptions): Consenter {
  const { provider, append, validateMetadata = () => {} } = options
  const batching = resolveBatching(options)
  const Service = provider.isLocal === true ? LocalLogOrdering : LogOrdering
  return {
    faultModels: ['none', 'crash'],
    ...(provider.isLocal === true && { maxNodes: 1 }),
    start: () => provider.start(),
    stop: () => provider.stop(),
    join: (host) => new Service({ host, provider, batching, limits: { ...DEFAULT_APPEND_LIMITS, ...append } }),
    preflight: (channel, signal) => tryLog(provider, channel, signal),
    validateMetadata,
    isConsenter: () => true,
    logProvider: provider,
  }
}

/** Opens and starts a log that stays empty, which tests the connection, the credentials and the settings. */
async function tryLog(
  provider: OrderedLogProvider,
  { channel, config, members }: Pick<ChannelHost, 'channel' | 'config' | 'members'>,
  signal: AbortSignal,
): Promise<void> {
  const largestRecord = config.batchSize.absoluteMaxBytes + RECORD_OVERHEAD_BYTES
  const about = { channel, genesisHash: new Uint8Array(32), members, largestRecord, after: new Uint8Array(0) }
  const log = await provider.open(logName(channel, 'preflight'), about)
  const aborted = Promise.withResolvers<never>()
  const abort = (): void => aborted.reject(new LogError('LOG_UNAVAILABLE', log.notReadyReason ?? 'the log did not start'))
  signal.addEventListener('abort', abort)
  try {
    signal.throwIfAborted()
    await Promise.race([log.start(), aborted.promise])
  } finally {
    signal.removeEventListener('abort', abort)
    await log.stop()
  }
}
