import { type Random, Waiters } from '@heddle/api/utilities'
import { LogError, type LogRecord, type OrderedLog, type OrderedLogProvider, type Position } from '@heddle/consensus-kit'

/** The faults that a log may show within its contract. Probabilities are per append, from 0 to 1. */
export interface MemoryLogFaults {
  /** Positions are skipped before a record, as with control records or compaction. */
  readonly gaps?: number
  /** The append succeeds, but its response is lost. */
  readonly lostResponses?: number
  /** The append fails before anything is written. */
  readonly rejections?: number
  /** A record is written twice. */
  readonly duplicates?: number
  /** The maximum number of event loop turns between a record becoming durable and becoming visible to readers. */
  readonly lateTurns?: number
}

interface ChannelLog {
  readonly records: LogRecord[]
  /** The number of records that readers can see. */
  visible: number
  /** The number of records that were removed from the front. */
  truncated: number
  last: number
  readonly readers: Waiters
}

/** The maximum number of records in one batch of a read. */
const PAGE_SIZE = 64

/**
 * In-memory ordered logs that outlive the nodes of a test and are shared by all providers of one instance. With faults,
 * they frequently do what the OrderedLog contract allows and a real log does only rarely.
 */
export class MemoryLogs {
  private readonly channels = new Map<string, ChannelLog>()
  private readonly random: Random
  private readonly faults: Required<MemoryLogFaults>

  constructor(random: Random, faults: MemoryLogFaults = {}) {
    this.random = random
    this.faults = { gaps: 0, lostResponses: 0, rejections: 0, duplicates: 0, lateTurns: 0, ...faults }
  }

  /** Returns a provider for one node. */
  provider(): OrderedLogProvider {
    return {
      start: async () => {},
      stop: async () => {},
      open: async (channel, { genesisHash }) =>
        this.log(this.channelLog(`${channel}/${Buffer.from(genesisHash).toString('hex')}`)),
    }
  }

  /** Drops all but the last `keep` records of a channel, as misconfigured retention would. */
  truncate(channel: string, keep: number): void {
    for (const [key, channelLog] of this.channels) {
      if (!key.startsWith(`${channel}/`)) continue
      const cut = Math.max(0, channelLog.records.length - keep)
      channelLog.records.splice(0, cut)
      channelLog.visible -= cut
      channelLog.truncated += cut
    }
  }

  private channelLog(key: string): ChannelLog {
    let channelLog = this.channels.get(key)
    if (channelLog === undefined) {
      channelLog = { records: [], visible: 0, truncated: 0, last: 0, readers: new Waiters() }
      this.channels.set(key, channelLog)
    }
    return channelLog
  }

  private log(channelLog: ChannelLog): OrderedLog {
    return {
      start: async () => {},
      stop: async () => {},
      append: (records) => this.append(channelLog, records),
      read: (after, signal) => read(channelLog, after, signal),
    }
  }

  private async append(channelLog: ChannelLog, records: readonly Uint8Array[]): Promise<Position> {
    await turn()
    if (this.happens(this.faults.rejections)) throw new LogError('LOG_UNAVAILABLE', 'the log is unavailable')
    for (const data of records) {
      this.keep(channelLog, data)
      if (this.happens(this.faults.duplicates)) this.keep(channelLog, data)
    }
    const { position } = channelLog.records.at(-1)!
    void this.reveal(channelLog, channelLog.records.length + channelLog.truncated)
    if (this.happens(this.faults.lostResponses)) throw new LogError('LOG_OUTCOME_UNKNOWN', 'the response from the log was lost')
    return position
  }

  private keep(channelLog: ChannelLog, data: Uint8Array): void {
    channelLog.last += this.happens(this.faults.gaps) ? 2 + Math.floor(this.random.float() * 5) : 1
    channelLog.records.push({ position: positionOf(channelLog.last), data: Uint8Array.from(data) })
  }

  /** Makes records visible after a random delay, preserving their order. */
  private async reveal(channelLog: ChannelLog, end: number): Promise<void> {
    const turns = Math.floor(this.random.float() * (this.faults.lateTurns + 1))
    for (let i = 0; i < turns; i++) await turn()
    channelLog.visible = Math.max(channelLog.visible, end - channelLog.truncated)
    channelLog.readers.wakeAll()
  }

  private happens(chance: number): boolean {
    return chance > 0 && this.random.float() < chance
  }
}

async function* read(
  channelLog: ChannelLog,
  after: Position,
  signal: AbortSignal,
): AsyncGenerator<readonly LogRecord[], void, undefined> {
  const from = numberOf(after)
  const first = channelLog.records[0]
  if (channelLog.truncated > 0 && (first === undefined || numberOf(first.position) > from + 1)) {
    throw new LogError('LOG_TRUNCATED', `records after ${from} are gone`, { after: from })
  }
  let next = channelLog.truncated + channelLog.records.findIndex(({ position }) => numberOf(position) > from)
  if (next < channelLog.truncated) next = channelLog.truncated + channelLog.records.length
  // Start after `after`, even if that record is not visible yet.
  while (!signal.aborted) {
    if (next < channelLog.truncated) throw new LogError('LOG_TRUNCATED', 'the next records were removed during the read')
    const end = Math.min(channelLog.truncated + channelLog.visible, next + PAGE_SIZE)
    if (next < end) {
      yield channelLog.records.slice(next - channelLog.truncated, end - channelLog.truncated)
      next = end
    } else await channelLog.readers.wait(signal)
  }
}

function positionOf(number: number): Position {
  const position = Buffer.alloc(8)
  position.writeBigUInt64BE(BigInt(number))
  return position
}

function numberOf(position: Position): number {
  return position.length === 0 ? 0 : Number(Buffer.from(position).readBigUInt64BE())
}

function turn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}
