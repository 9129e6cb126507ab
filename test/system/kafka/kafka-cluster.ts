import { randomBytes } from 'node:crypto'
import { appendFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import process from 'node:process'
import { freePorts } from '@heddle/testkit'
import { Child } from '../../../packages/testkit/src/child.ts'
import { atExit } from '../support/at-exit.ts'

/** It only catches hangs: other tests share the cores with a starting broker. */
const START_TIMEOUT_MS = 180_000
/** The time for a broker to shut down cleanly and write its class archive. */
const STOP_TIMEOUT_MS = 30_000

export interface ClusterOptions {
  readonly brokers: number
  readonly classPath: string
  /** Additional entries for each broker's server.properties. */
  readonly properties?: Readonly<Record<string, string>>
  /** The name and protocol of the client listener. Default: PLAINTEXT. */
  readonly listener?: 'PLAINTEXT' | 'SSL' | 'SASL_PLAINTEXT' | 'SASL_SSL'
  /** Arguments for the storage tool's `format` command, such as users. */
  readonly format?: readonly string[]
  readonly memory?: string
}

interface Broker {
  readonly id: number
  readonly port: number
  readonly controllerPort: number
  readonly folder: string
  child: Child | undefined
}

/**
 * Apache Kafka on loopback ports, in KRaft mode, each broker a controller as well. The brokers never outlive this process.
 */
export class KafkaCluster {
  private readonly options: ClusterOptions
  private readonly folder: string
  /**
   * The path of Java's class data archive, which a broker writes on a clean shutdown. It halves the CPU time of a
   * broker's startup, which matters when brokers are killed repeatedly. Java ignores an archive that does not match its
   * version or the jars.
   */
  private readonly archive: string
  private brokers: Broker[] = []

  private constructor(options: ClusterOptions) {
    this.options = options
    this.folder = mkdtempSync(join(tmpdir(), 'heddle-kafka-'))
    this.archive = join(dirname(options.classPath.split(delimiter)[0]!), 'classes.jsa')
    atExit(() => {
      for (const { child } of this.brokers) child?.signal('SIGKILL')
      rmSync(this.folder, { recursive: true, force: true, maxRetries: 3 })
    })
  }

  static async start(options: ClusterOptions): Promise<KafkaCluster> {
    const cluster = new KafkaCluster(options)
    try {
      // Only a single broker writes the class archive, and several brokers are started in order to be killed.
      if (options.brokers > 1 && !existsSync(cluster.archive))
        await (await KafkaCluster.start({ brokers: 1, classPath: options.classPath })).stop()
      const ports = await freePorts(2 * options.brokers)
      cluster.brokers = Array.from({ length: options.brokers }, (_, i) => ({
        id: i + 1,
        port: ports[2 * i]!,
        controllerPort: ports[2 * i + 1]!,
        folder: join(cluster.folder, `broker${i + 1}`),
        child: undefined,
      }))
      // A cluster ID is 16 bytes in base64url. It must not start with a dash, which the tool would parse as an option.
      const uuid = `H${randomBytes(16).toString('base64url').slice(1)}`
      for (const broker of cluster.brokers) {
        mkdirSync(broker.folder, { recursive: true })
        const file = join(broker.folder, 'server.properties')
        writeFileSync(file, cluster.properties(broker))
        await cluster.java(['kafka.tools.StorageTool', 'format', '-t', uuid, '-c', file, ...(options.format ?? [])])
      }
      await Promise.all(cluster.brokers.map((broker) => cluster.run(broker)))
      return cluster
    } catch (error) {
      await cluster.stop()
      throw error
    }
  }

  get addresses(): string[] {
    return this.brokers.map(({ port }) => `127.0.0.1:${port}`)
  }

  get ids(): number[] {
    return this.brokers.map(({ id }) => id)
  }

  isUp(id: number): boolean {
    return this.broker(id).child?.isRunning === true
  }

  /** kill -9. */
  async kill(id: number): Promise<void> {
    await this.broker(id).child?.kill()
  }

  /** Resolves when the broker logs that it has started. */
  async restart(id: number): Promise<void> {
    await this.run(this.broker(id))
  }

  /** Suspends a broker, to simulate a stalled machine, or resumes it. */
  signal(id: number, signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.broker(id).child?.signal(signal)
  }

  async stop(): Promise<void> {
    await this.saveClassArchive()
    await Promise.all(this.brokers.map(({ id }) => this.kill(id)))
    rmSync(this.folder, { recursive: true, force: true })
  }

  /** Returns a broker's last log lines, for a failed test. */
  log(id: number): string {
    return readFileSync(join(this.broker(id).folder, 'log'), 'utf8')
      .split('\n')
      .slice(-20)
      .join('\n')
  }

  /** Shuts a broker down cleanly if it is due to write the class archive. */
  private async saveClassArchive(): Promise<void> {
    const child = this.brokers[0]?.child
    if (child?.isRunning !== true || !this.writesClassArchive()) return
    const status = await child.stop('SIGTERM', STOP_TIMEOUT_MS)
    // The archive is missing if Java could not write it, and partial if the broker had to be killed.
    if (typeof status === 'number' && existsSync(this.temporaryArchive)) renameSync(this.temporaryArchive, this.archive)
    else rmSync(this.temporaryArchive, { force: true })
  }

  /** Returns whether this cluster writes the class archive: none exists yet, and there is only one broker. */
  private writesClassArchive(): boolean {
    return this.brokers.length === 1 && !existsSync(this.archive)
  }

  /** Returns the Java option that uses the archive, if it exists. */
  private classArchiveOption(): string[] {
    return existsSync(this.archive) ? [`-XX:SharedArchiveFile=${this.archive}`] : []
  }

  /** The temporary path of the archive, so that a partial one is never used. */
  private get temporaryArchive(): string {
    return `${this.archive}.${process.pid}`
  }

  private broker(id: number): Broker {
    return this.brokers.find((each) => each.id === id)!
  }

  private properties({ id, port, controllerPort, folder }: Broker): string {
    const { listener = 'PLAINTEXT' } = this.options
    const voters = this.brokers.map((each) => `${each.id}@127.0.0.1:${each.controllerPort}`).join(',')
    const replicas = String(Math.min(3, this.brokers.length))
    const lines: Record<string, string> = {
      'process.roles': 'broker,controller',
      'node.id': String(id),
      'controller.quorum.voters': voters,
      'controller.listener.names': 'CONTROLLER',
      listeners: `${listener}://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}`,
      'inter.broker.listener.name': listener,
      'listener.security.protocol.map': `${listener}:${listener},CONTROLLER:PLAINTEXT`,
      'log.dirs': join(folder, 'data'),
      'offsets.topic.replication.factor': replicas,
      'transaction.state.log.replication.factor': replicas,
      'auto.create.topics.enable': 'false',
      // Short failure detection keeps tests with many kills fast.
      'broker.session.timeout.ms': '3000',
      'broker.heartbeat.interval.ms': '500',
      'controller.quorum.election.timeout.ms': '500',
      'controller.quorum.fetch.timeout.ms': '1000',
      'controller.quorum.election.backoff.max.ms': '300',
      'replica.lag.time.max.ms': '5000',
      'num.network.threads': '2',
      'num.io.threads': '4',
      ...this.options.properties,
    }
    return Object.entries(lines)
      .map(([key, value]) => `${key}=${value}\n`)
      .join('')
  }

  private async run(broker: Broker): Promise<void> {
    const { classPath, memory = '320m' } = this.options
    const args = [
      `-Xmx${memory}`,
      '-XX:+UseSerialGC',
      ...(this.writesClassArchive() ? [`-XX:ArchiveClassesAtExit=${this.temporaryArchive}`] : this.classArchiveOption()),
      // Brokers in a multi-broker cluster are killed too soon to benefit from the optimizing compiler.
      ...(this.brokers.length > 1 ? ['-XX:TieredStopAtLevel=1'] : []),
      '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn',
      '-Dorg.slf4j.simpleLogger.log.kafka.server.KafkaRaftServer=info',
      '-cp',
      classPath,
      'kafka.Kafka',
      join(broker.folder, 'server.properties'),
    ]
    const child = new Child(`broker ${broker.id}`, 'java', args, { stderr: 'lines' })
    broker.child = child
    child.onLine((line) => appendFileSync(join(broker.folder, 'log'), `${line}\n`))
    await child.waitForLine((line) => line.includes('Kafka Server started'), START_TIMEOUT_MS)
  }

  private java(args: readonly string[]): Promise<string> {
    return new Child(`java ${args.join(' ')}`, 'java', [
      ...this.classArchiveOption(),
      '-cp',
      this.options.classPath,
      ...args,
    ]).output()
  }
}
