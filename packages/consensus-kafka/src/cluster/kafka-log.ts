import { sleep, type Timer } from '@heddle/api/utilities'
import { type LogChannel, LogError, type LogRecord, type OrderedLog, type Position } from '@heddle/consensus-kit'
import { listOffsetsV7 } from '@platformatic/kafka'
import { KafkaError } from '../errors.ts'
import type { BrokerConnection } from './broker-connection.ts'
import type { Cluster, Leader } from './cluster.ts'
import { appendError } from './failures.ts'
import { LEADER_CHECK_DELAY_MS, POSITION_QUERY_WINDOW_MS, SETTINGS_CHECK_INTERVAL_MS, VERIFICATION_WAIT_MS } from './limits.ts'
import { BATCH_OVERHEAD_BYTES, positionOf } from './record-batch.ts'
import { decodeProduce, encodeProduce, PRODUCE } from './requests.ts'
import { Throttle } from './throttle.ts'
import { type RemotePosition, TopicAgreement, type TopicAgreementDeps } from './topic-agreement.ts'
import { readTopic } from './topic-reader.ts'
import { ensureTopic } from './topic-settings.ts'

const EARLIEST = -2n
const LATEST = -1n
const START = new Uint8Array(0)
/** An upper bound on the bytes that a record's length and other varints add to a batch. */
const RECORD_OVERHEAD_BYTES = 20

/** The log of one channel: partition 0 of a topic. */
export class KafkaLog implements OrderedLog {
  private readonly cluster: Cluster
  private readonly name: string
  private readonly channel: Pick<LogChannel, 'largestRecord' | 'after' | 'furthest'>
  private readonly agreement: TopicAgreement
  private readonly stopped = new AbortController()
  /** The monotonic time at which this orderer started waiting for other nodes because the topic may have lost its tail. */
  private waitingSince: number | undefined
  /** Whether the topic was verified to contain everything that other nodes have read. */
  private isVerified = false
  /** Set when the orderer resumes from a position. It is aborted once the topic is verified. */
  private verification: AbortController | undefined
  private batchBytes = Number.POSITIVE_INFINITY
  private leader: Leader | undefined
  /** The highest leader epoch seen. A broker that was partitioned may still report itself as the leader of an older epoch. */
  private epoch = -1
  private topicId: string | undefined
  /** The monotonic times of the first and last of consecutive responses that the topic is unknown. */
  private unknownPeriod: { readonly since: number; readonly until: number } | undefined
  private producing: Promise<BrokerConnection> | undefined
  private readonly connections = new Set<BrokerConnection>()
  private settingsTimer: Timer | undefined
  /** The most recently logged problem with the topic's settings. */
  private settingsProblem = ''
  /** The last record that was read, or the one at which the chain ends. */
  private last: Pick<LogRecord, 'position'>
  /** Why the topic cannot be read, apart from a quota. */
  private readProblem: string | undefined
  private readonly readThrottle: Throttle
  private readonly appendThrottle: Throttle

  constructor(
    cluster: Cluster,
    name: string,
    channel: Pick<LogChannel, 'largestRecord' | 'after' | 'furthest'>,
    agreement: TopicAgreementDeps,
  ) {
    this.cluster = cluster
    this.name = name
    this.channel = channel
    this.last = { position: channel.after ?? START }
    this.agreement = new TopicAgreement(agreement, () => this.last.position)
    const quota = `a Kafka quota of client ${cluster.settings.clientId} holds up`
    this.readThrottle = new Throttle(
      cluster.environment,
      `${quota} reading the topic ${name}; raise its consumer_byte_rate, since brokers never deliver a batch that exceeds the quota of one window (10 seconds by default)`,
    )
    this.appendThrottle = new Throttle(
      cluster.environment,
      `${quota} appending to the topic ${name}; raise its producer_byte_rate`,
    )
  }

  get notReadyReason(): string | undefined {
    return this.readProblem ?? this.quotaProblem
  }

  private get quotaProblem(): string | undefined {
    return this.readThrottle.notReadyReason ?? this.appendThrottle.notReadyReason
  }

  /** @throws KafkaError if no broker responds or the topic's settings are unsuitable */
  async start(): Promise<void> {
    const { cluster, name, agreement, channel } = this
    const { signal } = this.stopped
    const { largestRecord, after = START } = channel
    const isInUse = after.length > 0
    agreement.open()
    const isNew = !isInUse && !(await agreement.isKnown(signal))
    const { leader, batchBytes } = await ensureTopic(cluster, { name, largestRecord, isNew, isInUse }, signal)
    agreement.setTopic(leader.topic)
    if (!isInUse) await agreement.check(signal)
    this.scheduleSettingsCheck()
    this.batchBytes = batchBytes
    this.leader = leader
    this.epoch = leader.epoch
    this.topicId = leader.topic.id
  }

  async stop(): Promise<void> {
    this.stopped.abort()
    this.verification?.abort()
    this.settingsTimer?.cancel()
    this.agreement.close()
    for (const connection of this.connections) connection.close()
    this.connections.clear()
  }

  async append(records: readonly Uint8Array[]): Promise<Position> {
    await this.awaitVerification()
    let last: Position = START
    let rest = records
    for (let appended = false; rest.length > 0; appended = true) {
      const batch = this.nextBatch(rest)
      rest = rest.slice(batch.length)
      try {
        last = await this.produce(batch)
      } catch (error) {
        const failure = error as LogError
        // Earlier batches are already in the log, so the caller must not conclude that nothing was appended.
        if (appended && failure.duty === 'retry')
          throw new LogError('LOG_OUTCOME_UNKNOWN', failure.message, {}, { cause: failure })
        throw failure
      }
    }
    return last
  }

  async *read(after: Position, signal: AbortSignal): AsyncGenerator<readonly LogRecord[], void, undefined> {
    const combined = AbortSignal.any([signal, this.stopped.signal])
    // This is ahead of the last record read if blocks were fetched from other orderers.
    this.last = { position: after }
    // An orderer that has read nothing may be waiting for the first record, so its appends must not wait for
    // verification.
    if (after.length > 0) this.verification ??= new AbortController()
    const records = readTopic(
      {
        cluster: this.cluster,
        throttle: this.readThrottle,
        leader: () => this.currentLeader(),
        invalidateLeader: (leader) => {
          if (this.leader === leader) this.leader = undefined
        },
        connect: (leader) => this.connect(leader),
        watchLeader: (connection, response) =>
          this.watchLeader(connection, response, this.cluster.settings.timeouts.poll + LEADER_CHECK_DELAY_MS),
        bounds: (leader, connection) => this.bounds(leader, connection),
        remotePositions: (mayBeTruncated) => this.remotePositions(mayBeTruncated, combined),
        reportStatus: (reason) => {
          this.readProblem = reason
          if (reason !== undefined) return
          this.isVerified = true
          this.verification?.abort()
        },
      },
      after,
      combined,
    )
    for await (const each of records) {
      this.last = each.at(-1) ?? this.last
      yield each
    }
  }

  /**
   * Holds appends back until the topic is verified. Before that they could not be read, and they might take the offsets
   * of lost records.
   *
   * @throws LogError LOG_NOT_READY
   */
  private async awaitVerification(): Promise<void> {
    const { verification, isVerified, cluster, name } = this
    if (verification === undefined || isVerified) return
    await sleep(cluster.environment.clock, VERIFICATION_WAIT_MS, verification.signal, true)
    if (this.isVerified) return
    const { notReadyReason: reason = 'it has not been read yet' } = this
    throw new LogError('LOG_NOT_READY', `cannot append to ${name} yet: ${reason}`)
  }

  /**
   * Waits out a short throttle. During a long one, a record would not reach a block in time, and its client would be left with an
   * unknown outcome.
   *
   * @throws LogError LOG_NOT_READY
   */
  private async awaitQuota(): Promise<void> {
    const { quotaProblem, stopped } = this
    if (quotaProblem !== undefined) throw new LogError('LOG_NOT_READY', quotaProblem)
    await this.appendThrottle.wait(stopped.signal)
  }

  /**
   * Returns the positions of other orderers and of peers, since the orderer that created a peer's blocks may be gone.
   * When all nodes start together, those that are furthest ahead may respond last.
   *
   * @param mayBeTruncated whether the topic may have lost its tail
   */
  private async remotePositions(mayBeTruncated: boolean, signal: AbortSignal): Promise<readonly RemotePosition[]> {
    const { agreement, channel } = this
    const timeoutMs = mayBeTruncated && !this.isVerified ? this.remainingQueryWindow() : 0
    const [orderers, furthest] = await Promise.all([
      agreement.remotePositions(signal, timeoutMs),
      channel.furthest?.(signal, timeoutMs),
    ])
    // A block without a position was not created from a log.
    if (furthest === undefined || furthest.position.length === 0) return orderers
    return [...orderers, { node: furthest.peer, position: furthest.position }]
  }

  private remainingQueryWindow(): number {
    const now = this.cluster.environment.clock.monotonic()
    this.waitingSince ??= now
    this.readProblem ??= 'the topic may have lost its tail; waiting for other orderers and peers to report their positions'
    return Math.max(0, this.waitingSince + POSITION_QUERY_WINDOW_MS - now)
  }

  /** Returns as many leading records as fit in one batch, and at least one. */
  private nextBatch(records: readonly Uint8Array[]): readonly Uint8Array[] {
    let bytes = BATCH_OVERHEAD_BYTES
    for (let count = 0; count < records.length; count++) {
      bytes += records[count]!.length + RECORD_OVERHEAD_BYTES
      if (count > 0 && bytes > this.batchBytes) return records.slice(0, count)
    }
    return records
  }

  private async produce(records: readonly Uint8Array[]): Promise<Position> {
    await this.awaitQuota()
    const { compression, timeouts } = this.cluster.settings
    const request = encodeProduce(this.name, records, { timeout: timeouts.request, compression })
    let connection: BrokerConnection | undefined
    try {
      connection = await this.producer()
      const response = connection.send(PRODUCE, request, decodeProduce)
      const { base, throttleMs } = await this.watchLeader(connection, response, LEADER_CHECK_DELAY_MS)
      connection.mute(throttleMs)
      this.appendThrottle.record(throttleMs)
      return positionOf(base + records.length - 1, records.at(-1)!)
    } catch (error) {
      // After any failure, the next attempt looks up the leader and uses a new connection.
      this.leader = undefined
      this.producing = undefined
      this.disconnect(connection)
      throw appendError(error, connection !== undefined)
    }
  }

  /** Returns the connection for produce requests. Reconnects if necessary, for example after a broker has restarted. */
  private async producer(): Promise<BrokerConnection> {
    const connection = await this.producing
    if (connection?.isOpen === true) return connection
    if (connection !== undefined) this.producing = undefined
    this.producing ??= this.currentLeader().then((leader) => this.connect(leader))
    return this.producing
  }

  private async connect(leader: Leader): Promise<BrokerConnection> {
    if (this.stopped.signal.aborted) throw new LogError('LOG_UNAVAILABLE', 'the orderer has stopped')
    const connection = await this.cluster.connect(leader.address)
    for (const each of this.connections) if (!each.isOpen) this.connections.delete(each)
    this.connections.add(connection)
    if (this.stopped.signal.aborted) connection.close()
    return connection
  }

  /**
   * Rechecks the topic's settings periodically. If retention is enabled later, lagging orderers would miss the deleted
   * records.
   */
  private scheduleSettingsCheck(): void {
    const { cluster, name, channel, stopped } = this
    const { clock, logger } = cluster.environment
    const check = async (): Promise<void> => {
      const { largestRecord } = channel
      const settingsProblem = await ensureTopic(
        cluster,
        { name, largestRecord, isNew: false, isInUse: true },
        stopped.signal,
      ).then(
        ({ batchBytes }) => {
          this.batchBytes = batchBytes
          return ''
        },
        // Other failures reveal nothing about the settings, and reads and appends report them.
        (error: unknown) =>
          error instanceof KafkaError && error.code === 'KAFKA_TOPIC_UNSUITED' ? error.message : this.settingsProblem,
      )
      if (stopped.signal.aborted) return
      if (settingsProblem !== '' && settingsProblem !== this.settingsProblem)
        logger.error(
          { fault: settingsProblem },
          'topic settings have changed and may lose records; orderers will not start until they are fixed',
        )
      this.settingsProblem = settingsProblem
      this.scheduleSettingsCheck()
    }
    this.settingsTimer = clock.setTimer(SETTINGS_CHECK_INTERVAL_MS, () => void check())
  }

  /**
   * Closes the connection if its response is overdue and another broker reports a new leader. Otherwise a hung leader
   * would block the caller until the request timeout.
   */
  private watchLeader<T>(connection: BrokerConnection, response: Promise<T>, timeoutMs: number): Promise<T> {
    const { clock } = this.cluster.environment
    let isSettled = false
    const checkLeader = async (): Promise<void> => {
      const found = await this.cluster.findTopic(this.name, connection.address).catch(() => undefined)
      const address = found?.leader?.address
      if (address !== undefined && (address.host !== connection.address.host || address.port !== connection.address.port))
        connection.close()
      else if (!isSettled) timer = clock.setTimer(LEADER_CHECK_DELAY_MS, () => void checkLeader())
    }
    let timer = clock.setTimer(timeoutMs, () => void checkLeader())
    const end = (): void => {
      isSettled = true
      timer.cancel()
    }
    response.then(end, end)
    return response
  }

  private disconnect(connection: BrokerConnection | undefined): void {
    if (connection === undefined) return
    connection.close()
    this.connections.delete(connection)
  }

  /**
   * Returns the cached leader, or looks it up.
   * @throws LogError LOG_TRUNCATED if the topic was recreated
   */
  private async currentLeader(): Promise<Leader> {
    if (this.leader !== undefined) return this.leader
    const found = await this.cluster.findTopic(this.name)
    if (found === undefined) throw this.unknownTopicError()
    this.unknownPeriod = undefined
    if (this.topicId !== undefined && found.topic.id !== this.topicId) {
      throw new LogError('LOG_TRUNCATED', `the topic ${this.name} was deleted and recreated; its records are lost`, {
        topic: this.name,
        id: found.topic.id,
        before: this.topicId,
      })
    }
    const { leader } = found
    if (leader === undefined) throw new LogError('LOG_UNAVAILABLE', `the topic ${this.name} currently has no leader`)
    if (leader.epoch < this.epoch) {
      this.cluster.rotateBroker()
      throw new LogError('LOG_UNAVAILABLE', `a broker reported a stale leader for ${this.name}`)
    }
    this.epoch = leader.epoch
    this.leader = leader
    return leader
  }

  /** A broker that has just restarted may not know all topics yet. If the topic stays unknown, it was deleted. */
  private unknownTopicError(): LogError {
    const { environment, settings } = this.cluster
    const now = environment.clock.monotonic()
    const { start } = settings.timeouts
    const known = this.unknownPeriod
    // A long gap indicates an outage, after which the brokers get the full time again.
    const since = known === undefined || now - known.until > start / 2 ? now : known.since
    this.unknownPeriod = { since, until: now }
    this.cluster.rotateBroker()
    const gone = now - since > start
    return new LogError(gone ? 'LOG_TRUNCATED' : 'LOG_UNAVAILABLE', `the topic ${this.name} is unknown to the brokers`, {
      topic: this.name,
    })
  }

  /** Returns the offset of the oldest retained record and the offset after the newest. */
  private async bounds(leader: Leader, connection: BrokerConnection): Promise<{ start: number; end: number }> {
    const at = async (timestamp: bigint): Promise<number> => {
      const partitions = [{ partitionIndex: 0, currentLeaderEpoch: leader.epoch, timestamp }]
      const { topics } = await connection.call(listOffsetsV7.api, -1, 0, [{ name: this.name, partitions }])
      const offset = topics[0]?.partitions[0]?.offset
      if (offset === undefined) throw new KafkaError('KAFKA_UNREACHABLE', `${this.name}: the ListOffsets response has no offset`)
      return Number(offset)
    }
    return { start: await at(EARLIEST), end: await at(LATEST) }
  }
}
