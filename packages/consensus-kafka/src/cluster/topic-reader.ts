import { LogError, type LogRecord, type Position } from '@heddle/consensus-kit'
import type { BrokerConnection } from './broker-connection.ts'
import type { Cluster, Leader } from './cluster.ts'
import { ErrorCode, messageOf, ResponseError } from './failures.ts'
import { MAX_CORRUPT_FETCHES } from './limits.ts'
import { decodeBatches, offsetOf } from './record-batch.ts'
import { decodeFetch, encodeFetch, FETCH, type FetchResponse } from './requests.ts'
import type { Throttle } from './throttle.ts'
import type { RemotePosition } from './topic-agreement.ts'

export interface TopicSource {
  readonly cluster: Cluster
  readonly throttle: Throttle
  leader(): Promise<Leader>
  /** Discards a cached leader, so that the next call to `leader` looks it up. */
  invalidateLeader(leader: Leader): void
  connect(leader: Leader): Promise<BrokerConnection>
  /** Waits for a response for as long as its broker is the leader. */
  watchLeader<T>(connection: BrokerConnection, answer: Promise<T>): Promise<T>
  bounds(leader: Leader, connection: BrokerConnection): Promise<{ start: number; end: number }>
  /**
   * Returns the positions that other nodes have reached.
   *
   * @param mayBeTruncated whether the topic may have lost its tail since this orderer last read it
   */
  remotePositions(mayBeTruncated: boolean): Promise<readonly RemotePosition[]>
  /** Reports why the topic cannot be read, or undefined if it can. */
  reportStatus(reason: string | undefined): void
}

/** The connection for fetches, which are sent one at a time. */
interface FetchSession {
  readonly leader: Leader
  readonly topicId: Buffer
  readonly connection: BrokerConnection
  /** Ends a wait for a quota. */
  readonly closed: AbortController
}

/**
 * Yields the records after a position from the current leader. The next fetch is in flight while the caller consumes
 * records. Leader changes, broker failures and timeouts are retried indefinitely.
 *
 * On each new connection the last consumed record is fetched again and compared, which detects a tail that was lost and
 * overwritten. An orderer that had not reached the lost tail would see no difference and fork the chain. The reader
 * therefore also waits until the topic contains the positions that other orderers and peers have reached.
 *
 * @throws LogError LOG_TRUNCATED if the topic starts after the position, ends before it or has a different record there
 */
export async function* readTopic(
  source: TopicSource,
  after: Position,
  signal: AbortSignal,
): AsyncGenerator<readonly LogRecord[], void, undefined> {
  const { cluster } = source
  const { logger } = cluster.environment
  let last: Pick<LogRecord, 'position'> | undefined = after.length > 0 ? { position: after } : undefined
  let next = last === undefined ? 0 : offsetOf(last.position)
  let expected: Position | undefined
  let session: FetchSession | undefined
  let fetching: Promise<FetchResponse> | undefined
  let corruptFetches = 0
  let isVerified = false
  const close = (): void => {
    session?.connection.close()
    session?.closed.abort()
    session = undefined
    fetching?.catch(() => {})
    fetching = undefined
  }
  signal.addEventListener('abort', close)
  try {
    for (let attempt = 0; !signal.aborted; ) {
      try {
        if (session === undefined) {
          session = await unlessAborted(open(source), signal)
          if (session === undefined || signal.aborted) return
          expected = last?.position
          if (expected !== undefined) next = offsetOf(expected)
        }
        const { error, records: bytes } = await (fetching ?? fetch(source, session, next))
        fetching = undefined
        if (signal.aborted) return
        const isOutOfRange = error === ErrorCode.OFFSET_OUT_OF_RANGE
        // A fetch at the end of the topic comes back empty, but a consumed record must come back.
        if (isOutOfRange || (error === 0 && bytes.length === 0 && expected !== undefined)) {
          if (await isLastDeleted(source, session, next, expected !== undefined)) {
            next++
            expected = undefined
          } else if (isOutOfRange) throw new ResponseError(error, 'The offset is within the reported range.')
          continue
        }
        if (error !== 0) throw new ResponseError(error, undefined)
        const batch = decodeBatches(bytes, next)
        let { records } = batch
        if (expected !== undefined && batch.next > next) {
          records = verifyFirst(records, expected, session.leader.topic.name)
          expected = undefined
        }
        // This comes after the comparison: orderers that all read the lost records must stop instead of waiting for
        // each other.
        if (!isVerified && expected === undefined) {
          // Records can be lost only in a leader election, so not while the epoch of the last consumed batch is still
          // current.
          const mayBeTruncated = batch.epoch === undefined ? last !== undefined : batch.epoch !== session.leader.epoch
          const read = last === undefined ? 0 : offsetOf(last.position) + 1
          await unlessAborted(verifyRemotePositions(source, session, read, mayBeTruncated), signal)
          if (signal.aborted) return
          isVerified = true
        }
        if (attempt > 0) logger.info({ offset: next, attempts: attempt }, 'resumed reading the topic')
        attempt = 0
        corruptFetches = 0
        source.reportStatus(undefined)
        next = batch.next
        if (session.connection.isOpen) {
          fetching = fetch(source, session, next)
          // A failure is handled when the response is awaited.
          fetching.catch(() => {})
        } else session = undefined
        if (records.length === 0) continue
        last = records.at(-1)
        yield records
      } catch (error) {
        if (signal.aborted) return
        if (
          error instanceof LogError &&
          error.duty !== 'retry' &&
          !(error.code === 'LOG_CORRUPT' && ++corruptFetches < MAX_CORRUPT_FETCHES)
        )
          throw error
        const reason = messageOf(error)
        source.reportStatus(`the topic cannot be read: ${reason}`)
        const fields = { reason, offset: next, attempts: ++attempt }
        // An outage can last hours, so warn only when the number of attempts is a power of two.
        if ((attempt & (attempt - 1)) === 0) logger.warn(fields, 'failed to read the topic; retrying')
        else logger.debug(fields, 'failed to read the topic; retrying')
        if (session !== undefined) source.invalidateLeader(session.leader)
        isVerified = false
        close()
        await cluster.pause(attempt - 1, signal)
      }
    }
  } finally {
    signal.removeEventListener('abort', close)
    close()
  }
}

/** Resolves with undefined on abort, so that stopping does not wait for stalled brokers. */
function unlessAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const abort = (): void => resolve(undefined)
    signal.addEventListener('abort', abort)
    work.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort))
  })
}

async function open(source: TopicSource): Promise<FetchSession> {
  const leader = await source.leader()
  const connection = await source.connect(leader).catch((error: unknown) => {
    source.invalidateLeader(leader)
    throw error
  })
  return { leader, connection, closed: new AbortController(), topicId: Buffer.from(leader.topic.id.replaceAll('-', ''), 'hex') }
}

/**
 * Repeats a fetch for as long as a quota withholds its records, so that an empty response always means the end of the topic.
 * @param maxBytes a broker returns at least one batch regardless of this limit
 */
async function fetch(
  { cluster, throttle, watchLeader }: TopicSource,
  { connection, leader, topicId, closed }: FetchSession,
  offset: number,
  maxBytes = cluster.settings.fetchBytes,
): Promise<FetchResponse> {
  const request = encodeFetch({
    topicId,
    leaderEpoch: leader.epoch,
    offset,
    maxBytes,
    wait: cluster.settings.timeouts.poll,
  })
  for (;;) {
    await throttle.wait(closed.signal)
    const response = await watchLeader(connection, connection.send(FETCH, request, decodeFetch))
    const { error, records, throttleMs } = response
    const isWithheld = throttleMs > 0 && error === 0 && records.length === 0
    connection.mute(throttleMs)
    throttle.record(throttleMs, isWithheld)
    if (!isWithheld) return response
  }
}

/**
 * Checks that the topic contains the positions that other nodes have reached. A failure is retried, because a broker
 * that was partitioned may still be catching up.
 *
 * @param next the offset up to which this orderer has read
 * @throws LogError LOG_UNAVAILABLE while the topic lacks records from which other nodes have blocks
 */
async function verifyRemotePositions(
  source: TopicSource,
  session: FetchSession,
  next: number,
  mayBeTruncated: boolean,
): Promise<void> {
  const topic = session.leader.topic.name
  for (const { node, position } of await source.remotePositions(mayBeTruncated)) {
    const offset = offsetOf(position)
    if (offset < next) continue
    const { start, end } = await source.bounds(session.leader, session.connection)
    if (offset < start) continue
    const { error, records } = offset < end ? await fetch(source, session, offset, 1) : { error: 0, records: undefined }
    if (error !== 0) throw new ResponseError(error, undefined)
    const [found] = records === undefined ? [] : decodeBatches(records, offset).records
    if (found !== undefined && Buffer.compare(found.position, position) === 0) continue
    const where = found === undefined ? `the topic ends before offset ${end}` : 'the topic has a different record there'
    throw new LogError(
      'LOG_UNAVAILABLE',
      `${node} has blocks from topic ${topic} up to offset ${offset}, but ${where}; waiting for the lost records, since different blocks would fork the chain: restore brokers that have them, or continue in a new topic (topics option)`,
      { topic, node, offset, end },
    )
  }
}

/** Checks that the first record has the expected position, and returns the others. */
function verifyFirst(records: LogRecord[], expected: Position, topic: string): LogRecord[] {
  const [first, ...others] = records
  if (first !== undefined && Buffer.compare(first.position, expected) === 0) return others
  const offset = offsetOf(expected)
  throw new LogError(
    'LOG_TRUNCATED',
    `the record at offset ${offset} of topic ${topic} is not the one at which the last block ends: the topic was truncated and rewritten, or is the wrong one; if it is lost, continue the channel in a new topic (topics option)`,
    { topic, offset },
  )
}

/**
 * Returns true if the record at `offset` was consumed and is the last one that the topic deleted, so that nothing is
 * missing. Returns false if the offset is still in range.
 *
 * @throws LogError LOG_TRUNCATED
 */
async function isLastDeleted(
  source: TopicSource,
  { leader, connection }: FetchSession,
  offset: number,
  wasConsumed: boolean,
): Promise<boolean> {
  const { start, end } = await source.bounds(leader, connection)
  if (wasConsumed && start === offset + 1) return true
  if (offset >= start && (wasConsumed ? offset < end : offset <= end)) return false
  const topic = leader.topic.name
  const where =
    offset < start
      ? `starts at offset ${start}, but records from ${offset} are needed: retention or an operator deleted them`
      : `ends before offset ${end}, but records up to ${offset} were consumed: its tail was lost; continue the channel in a new topic (topics option)`
  throw new LogError('LOG_TRUNCATED', `the topic ${topic} ${where}`, { topic, offset, start, end })
}
