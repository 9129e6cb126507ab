/** The limits of one simulated transaction. They must be equal on all endorsers of a channel, or their results can differ. */
export interface SimulationLimits {
  /** The size of a key in UTF-8. */
  readonly maxKeyBytes: number
  /** The size of one value, metadata entry or event. */
  readonly maxValueBytes: number
  /** The size of a response's message and payload, and of what one call of the ledger returns. */
  readonly maxResponseBytes: number
  /** The estimated size that reads, writes and queries add to the read-write set. */
  readonly maxResultsBytes: number
  /** The size of the keys and values that a transaction reads. Each read and each result also counts READ_OVERHEAD_BYTES. */
  readonly maxReadBytes: number
  /** The number of results of one query. */
  readonly maxQueryResults: number
  /** The number of open queries of one invocation. */
  readonly maxOpenQueries: number
  /** The depth of chaincode-to-chaincode calls, including the first chaincode. */
  readonly maxCallDepth: number
  /** The number of chaincode-to-chaincode calls in one transaction, including nested calls. */
  readonly maxCalls: number
}

/** A ledger that says how far its transaction is from `maxResultsBytes`, so that a runtime knows which writes cannot exceed that. */
export interface LimitedLedger {
  readonly resultsBytesLeft: number
}

/** The total size of the proposals in flight, their reads, and the results that no server has taken yet. Each is copied a few times on its way. */
export const MAX_PENDING_ENDORSEMENT_BYTES = 256 * 1024 * 1024
/** What an argument or a transient value counts beyond its size, for its objects in the peer and in the chaincode's thread. */
export const PROPOSAL_ELEMENT_BYTES = 256
/** A smaller proposal is not counted. The limit on concurrent proposals bounds their total. */
export const MIN_COUNTED_ENDORSEMENT_BYTES = 64 * 1024
/** How many proposals that read a whole block run at a time. The others wait. */
export const MAX_CONCURRENT_BULK_READS = 2

/** A simulation that takes this long while others wait shows that the chaincodes are saturated. A simple one takes under 1 ms. */
export const SLOW_SIMULATION_MS = 100
/** The longest time for which a caller with a backlog is paused after its last simulation has ended. */
export const MAX_SIMULATION_PAUSE_MS = 2_000
/** A caller is paused only for others that have called this recently. */
export const RECENT_CALLER_MS = 1_000

/** How far a proposal's timestamp may be from the endorser's clock. Fabric's `peer.authentication.timewindow`. */
export const PROPOSAL_TIME_WINDOW_MS = 15 * 60 * 1000

/** What a read counts beyond its key and value, so that the limit on bytes also bounds the number of reads. */
export const READ_OVERHEAD_BYTES = 256
/** A transaction yields to the event loop after it has read this much, which takes about 10 ms. */
export const READ_SLICE_BYTES = 512 * 1024
/** The reads of one transaction that a store works on at a time. Their values are charged only when they arrive. */
export const MAX_CONCURRENT_READS = 32
/** A call that returns many values reads a few first, and then as many as fit into a chunk, judging by the largest so far. */
export const FIRST_READ_CHUNK_ENTRIES = 8
export const MAX_READ_CHUNK_ENTRIES = 256
export const READ_CHUNK_BYTES = 4 * 1024 * 1024

/** What a character of a rich query counts as a read, since a compiled query is many times larger than its text. */
export const QUERY_CHAR_BYTES = 16
/** The rich queries of one transaction that have further results. Each holds its compiled form and up to 8 MiB of sorted results. */
export const MAX_UNFINISHED_RICH_QUERIES = 16
/** A longer query counts as several. */
export const RICH_QUERY_UNIT_CHARS = 64 * 1024
/** The total size of the different key-level policies of the keys that a transaction writes. They are decoded for its interest. */
export const MAX_INTEREST_POLICY_BYTES = 512 * 1024

/** The room that the limit on a value leaves for the rest of its transaction. */
const TRANSACTION_OVERHEAD_BYTES = 2 * 1024 * 1024

/** The limits on a channel with Fabric's default AbsoluteMaxBytes of 10 MiB, or less. */
export const defaultSimulationLimits: SimulationLimits = Object.freeze({
  // Keys are read, compared and indexed in full. Fabric has no limit other than that of its stores.
  maxKeyBytes: 64 * 1024,
  maxValueBytes: 8 * 1024 * 1024,
  // Query results are not ordered. Fabric's messages of up to 100 MiB carry a response twice: plain, and in the signed
  // payload.
  maxResponseBytes: 48 * 1024 * 1024,
  maxResultsBytes: 10 * 1024 * 1024,
  maxReadBytes: 256 * 1024 * 1024,
  // Fabric's ledger.state.totalQueryLimit. Fabric truncates silently; Heddle fails, so that a partial result is never
  // mistaken for a complete one.
  maxQueryResults: 100_000,
  maxOpenQueries: 1_000,
  maxCallDepth: 32,
  // A chaincode that calls itself twice would make four billion calls within that depth, and block the peer meanwhile.
  maxCalls: 10_000,
})

/**
 * Returns the limits on a channel. Sizes grow with its AbsoluteMaxBytes but never fall below the defaults, because queries
 * and private values are not ordered. Configured limits take precedence.
 */
export function simulationLimits(absoluteMaxBytes: number, configured: Partial<SimulationLimits> = {}): SimulationLimits {
  const { maxResultsBytes = Math.max(absoluteMaxBytes, defaultSimulationLimits.maxResultsBytes) } = configured
  const maxValueBytes = Math.max(maxResultsBytes - TRANSACTION_OVERHEAD_BYTES, defaultSimulationLimits.maxValueBytes)
  return { ...defaultSimulationLimits, maxResultsBytes, maxValueBytes, ...configured }
}

/** Returns the remedy for an exceeded size limit, given its key under `limits` in the configuration. */
export function raiseLimit(key: 'valueBytes' | 'readWriteSetBytes'): string {
  return `raise the channel's absoluteMaxBytes, or limits.${key} on every peer`
}
