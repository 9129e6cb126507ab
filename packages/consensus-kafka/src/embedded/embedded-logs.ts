import { type Disk, type Environment, type LocalNodes, Mutex } from '@heddle/api/utilities'
import {
  type LogChannel,
  LogError,
  type LogRecord,
  type OrderedLog,
  type OrderedLogProvider,
  type PluginContext,
  type Position,
} from '@heddle/consensus-kit'
import { KafkaError } from '../errors.ts'
import { type Topics, topicOf } from '../options.ts'
import { EmbeddedLog, type EmbeddedLogLimits } from './embedded-log.ts'

const FOLDER = 'ordered-log'
const SHARED = '@heddle/consensus-kafka embedded logs'

/** The logs of all channels, shared by the orderers of one process. They stay open while any of those orderers runs. */
class EmbeddedStore {
  private readonly disk: () => Promise<Disk>
  private readonly environment: Pick<Environment, 'random' | 'logger'>
  private readonly limits: Partial<EmbeddedLogLimits>
  private users = 0
  private lock: { release(): Promise<void> } | undefined
  private opened: Disk | undefined
  private readonly logs = new Map<string, Promise<EmbeddedLog>>()
  /** Serializes `acquire` and `release`. */
  private readonly mutex = new Mutex()

  constructor(
    disk: () => Promise<Disk>,
    environment: Pick<Environment, 'random' | 'logger'>,
    limits: Partial<EmbeddedLogLimits>,
  ) {
    this.disk = disk
    this.environment = environment
    this.limits = limits
  }

  acquire(): Promise<void> {
    return this.mutex.run(async () => {
      if (this.users === 0) {
        this.opened = await this.disk()
        this.lock = await this.opened.lock(FOLDER)
      }
      this.users++
    })
  }

  release(): Promise<void> {
    return this.mutex.run(async () => {
      if (--this.users > 0) return
      const logs = await Promise.allSettled(this.logs.values())
      this.logs.clear()
      for (const log of logs) if (log.status === 'fulfilled') await log.value.close()
      await this.lock?.release()
      this.lock = undefined
    })
  }

  log(channel: string): Promise<EmbeddedLog> {
    let log = this.logs.get(channel)
    if (log === undefined) {
      const created = new EmbeddedLog(this.opened!, `${FOLDER}/${channel}`, this.environment, this.limits)
      log = created.open().then(() => created)
      this.logs.set(channel, log)
    }
    return log
  }
}

/** One orderer's access to the embedded logs. */
class EmbeddedLogs implements OrderedLogProvider {
  private readonly store: EmbeddedStore
  private readonly nodes: () => readonly string[]
  private readonly topics: Topics
  private running = false

  constructor(store: EmbeddedStore, nodes: () => readonly string[], topics: Topics) {
    this.topics = topics
    this.store = store
    this.nodes = nodes
  }

  async start(): Promise<void> {
    if (this.running) return
    this.running = true
    try {
      await this.store.acquire()
    } catch (error) {
      this.running = false
      throw error
    }
  }

  async stop(): Promise<void> {
    if (!this.running) return
    this.running = false
    await this.store.release()
  }

  startsAfterBlock(channel: string): number {
    return topicOf(this.topics, channel).after
  }

  async open(name: string, { channel = name, members }: LogChannel): Promise<OrderedLog> {
    const here = this.nodes()
    const elsewhere = members.filter((member) => !here.includes(member))
    if (elsewhere.length > 0) {
      // Each process would write its own log and create its own chain.
      throw new KafkaError(
        'KAFKA_LOG_NOT_SHARED',
        `orderers of ${channel} run in other processes (${elsewhere.join(', ')}) and cannot read this process's embedded log: set the brokers option`,
        { channel, elsewhere },
      )
    }
    // A topic is a folder of that name. After a migration, the name has a suffix.
    return new LogHandle(await this.store.log(topicOf(this.topics, channel).name + name.slice(channel.length)))
  }
}

/** One orderer's handle on a log. The log itself is closed with the store. */
class LogHandle implements OrderedLog {
  private readonly log: EmbeddedLog
  private readonly stopped = new AbortController()

  constructor(log: EmbeddedLog) {
    this.log = log
  }

  async start(): Promise<void> {}

  async stop(): Promise<void> {
    this.stopped.abort()
  }

  append(records: readonly Uint8Array[]): Promise<Position> {
    if (this.stopped.signal.aborted) return Promise.reject(new LogError('LOG_UNAVAILABLE', 'the orderer has stopped'))
    return this.log.append(records)
  }

  read(after: Position, signal: AbortSignal): AsyncIterable<readonly LogRecord[]> {
    return this.log.read(after, this.combine(signal))
  }

  /**
   * Returns a signal that aborts when `signal` does or this orderer stops. `AbortSignal.any` would leak: Node retains
   * its result while it has a listener.
   */
  private combine(signal: AbortSignal): AbortSignal {
    const both = new AbortController()
    const abort = (): void => {
      signal.removeEventListener('abort', abort)
      this.stopped.signal.removeEventListener('abort', abort)
      both.abort()
    }
    if (signal.aborted || this.stopped.signal.aborted) both.abort()
    else {
      signal.addEventListener('abort', abort)
      this.stopped.signal.addEventListener('abort', abort)
    }
    return both.signal
  }
}

/**
 * Returns logs in files on the disk that the orderers of a process share; a standalone node uses its own disk. All
 * orderers of the process read and write the same records.
 */
export function embeddedLogs(
  { node, environment, local }: Pick<PluginContext, 'node' | 'local'> & { environment: Environment },
  limits: Partial<EmbeddedLogLimits> = {},
  topics: Topics = {},
): OrderedLogProvider {
  const store = (disk: () => Promise<Disk>): EmbeddedStore => new EmbeddedStore(disk, environment, limits)
  if (local === undefined) {
    return new EmbeddedLogs(
      store(async () => environment.disk),
      () => [node],
      topics,
    )
  }
  const nodes: LocalNodes = local
  return new EmbeddedLogs(
    nodes.shared(SHARED, () => store(() => nodes.disk())),
    () => nodes.nodes,
    topics,
  )
}
