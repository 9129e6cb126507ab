import type { Lifecycle } from './lifecycle.ts'

/** The opaque position of a record. Positions are ordered by `compareBytes`; the empty position precedes the first record. */
export type Position = Uint8Array

/** A record and its position in the log. */
export interface LogRecord {
  readonly position: Position
  readonly data: Uint8Array
}

/**
 * A durable, totally ordered log kept by an external system (Kafka, Redis Streams, NATS JetStream, PostgreSQL, a file).
 * An adapter takes about forty lines, and `orderingFromLog` turns it into an ordering service.
 *
 * An implementation must guarantee the following:
 * - Positions ascend. Gaps are allowed.
 * - All readers see the same records at the same positions.
 * - No record appears before a position that a reader has passed. A record that becomes visible late must either get a
 * later position or block the reader.
 * - A record is never lost once `append` has resolved. It may appear twice, after a retry.
 */
export interface OrderedLog extends Lifecycle {
  /**
   * Appends non-empty records in the given order, possibly interleaved with those of other orderers. Resolves with the
   * position of the last record when all of them are durable under the log's guarantee.
   *
   * By default the host makes one call at a time, and batches the records that arrive meanwhile, up to 500 or 4 MiB. A call whose signal
   * has aborted may overlap the next. The host retries failures for a while before it rejects transactions, except for LOG_NOT_READY, which it reports immediately.
   *
   * @throws LogError with duty `retry` (nothing was appended), `ask-status` (some records may have been) or `fix-input`
   * (they never will be)
   */
  append(records: readonly Uint8Array[], signal?: AbortSignal): Promise<Position>
  /**
   * Yields the records that follow `after`, in order and in batches of any size. It waits for new records until the
   * signal aborts, and then returns. The host calls it again after any error whose duty is `retry`.
   *
   * To verify continuity, the host resumes one record early: the first record must be the last one that it consumed.
   *
   * @throws LogError LOG_TRUNCATED if the log no longer has the records that follow `after`
   */
  read(after: Position, signal: AbortSignal): AsyncIterable<readonly LogRecord[]>
  /** Why the log is currently unreachable, or undefined if it is reachable. Readiness probes report it. */
  readonly notReadyReason?: string | undefined
}

/** Describes the channel for which a log is opened. */
export interface LogChannel {
  /** The name of the channel. It differs from the name of the log after a migration. */
  readonly channel?: string
  /**
   * The hash of the genesis block header, or after a migration of the handover block. A log outside the data folder outlives its network,
   * so it must keep two chains with the same channel name apart by this hash.
   */
  readonly genesisHash: Uint8Array
  /**
   * The size in bytes of the largest record that the channel's configuration allows. A log with a lower limit should
   * fail to start.
   */
  readonly largestRecord: number
  /** The names of the channel's orderers, all of which read and write this log. */
  readonly members: readonly string[]
  /**
   * The position of the last record included in the chain. It is empty if no block was built from this log, and absent
   * if unknown.
   */
  readonly after?: Position
  /**
   * Returns the furthest position that a peer has in a block, if this orderer has not reached it. A log that lacks this
   * record has lost its tail, and blocks built from new records would fork the chain. Absent if the host cannot query
   * peers.
   *
   * @param retryForMs how long to keep retrying peers that do not respond. Default: query each peer once.
   */
  furthest?(signal: AbortSignal, retryForMs?: number): Promise<{ readonly peer: string; readonly position: Position } | undefined>
}

/** Opens ordered logs, one per channel. */
export interface OrderedLogProvider extends Lifecycle {
  /**
   * @param name identifies the log, and is safe as a file name. It is the channel's name, such as `main`, unless a migration
   *   has handed the channel to this plugin: then it is `main_12` for a handover at block 12, so that the log starts empty. Before
   *   a migration, `main_preflight` is opened, started and stopped as a test; nothing is appended to it.
   */
  open(name: string, about: LogChannel): Promise<OrderedLog>
  /**
   * If this log replaces one that was lost, returns the number of the last block built from the old log. An orderer
   * with fewer blocks fetches them from other nodes, and then reads this log from its start. Default: 0, the genesis
   * block.
   */
  startsAfterBlock?(channel: string): number
  /**
   * Whether the logs are on the disk of the channel's only orderer, and so are lost with it. After a restore or a recovery, the orderer
   * then fetches the blocks that the peers have, and opens a new log that is named after the last of them. Default: false.
   */
  readonly isLocal?: boolean
}
