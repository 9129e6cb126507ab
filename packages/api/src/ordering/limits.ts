/**
 * The total `queueWeight` of a channel's envelopes in flight: about 20,000 ordinary transactions, which is many times Fabric's largest usual batch.
 * A longer queue would only add latency and memory use.
 */
export const DEFAULT_IN_FLIGHT_CAPACITY = 256 * 1024 * 1024
/** The default of `OrderingService.waitLimit`, which is that of `submitTimeout`. An orderer admits what it can order in half of it. */
export const DEFAULT_WAIT_LIMIT_MS = 10_000
/** The fraction of that half for which an envelope must have waited before others are refused. A burst or an election takes less. */
export const ADMISSION_GRACE_FRACTION = 1 / 5
/** The `queueWeight` that is admitted however slow consensus has been: one more ordinary transaction, which shows when it is fast again. */
export const MIN_ADMISSION_WEIGHT = 16 * 1024
/** The envelopes that may wait for a slow key's verification. Anyone can forge them, so they must leave most of the above to the others. */
export const MAX_PENDING_SLOW_SIGNATURES = 1_000
/** The config updates of one submitter that may be queued or in flight, and the bytes beyond which no further one is queued. */
export const MAX_QUEUED_CONFIG_UPDATES = 64
export const MAX_QUEUED_CONFIG_BYTES = 4 * 1024 * 1024
/** How long one submitter's config updates may keep an orderer busy. It then pauses this long for each orderer of the channel. */
export const CONFIG_BURST_MS = 2_000
/** The longest pause, which is well below the time that clients wait for an orderer. */
export const MAX_CONFIG_PAUSE_MS = 8_000
/** The most that one update is charged. The quotas bound its work to about this; any further time is spent waiting for consensus. */
export const MAX_CONFIG_CHARGE_MS = 1_000
/** How many times absoluteMaxBytes a config transaction may take while an organization exceeds its quota. */
export const MAX_CONFIG_SIZE_FACTOR = 2

/** The time allowed for a consenter to show that it runs, before a config update that depends on it. */
export const CONSENTER_RESPONSE_TIMEOUT_MS = 2_000

/** The number of config updates whose late copies a BFT channel still answers with their block number. */
export const MAX_REMEMBERED_CONFIG_UPDATES = 8
/** The number of verified block signatures that are remembered: those of ten blocks with 100 consenters. */
export const MAX_VERIFIED_BLOCK_SIGNATURES = 1024

/** Bounds a group commit, so that readers of its first block do not wait for a long queue. */
export const MAX_BLOCKS_PER_WRITE = 64

/** How many times catch-up tries every other node, and its backoff between rounds. */
export const CATCH_UP_ROUNDS = 5
export const CATCH_UP_INITIAL_BACKOFF_MS = 100
/**
 * How long catch-up waits for one source. It doubles with each failed round, because a block may be large and the link slow.
 * On a BFT channel it is short, since a source may stall on purpose.
 */
export const CATCH_UP_SOURCE_TIMEOUT_MS = 30_000
export const CATCH_UP_BFT_SOURCE_TIMEOUT_MS = 2_000
/** How many of these timeouts the nodes of one organization may use up in one round. */
export const CATCH_UP_TIMEOUTS_PER_ORGANIZATION = 2
/** Each block extends the wait by this time and by its size at this rate. A source that is faster never times out. */
export const CATCH_UP_MS_PER_BLOCK = 10
export const CATCH_UP_BYTES_PER_MS = 1000
/** Catch-up stops fetching while more blocks than this are not yet durable. */
export const CATCH_UP_MAX_PENDING_BLOCKS = 64

/** The time allowed for a node to show how its chain relates to this one. */
export const RECOVERY_PROBE_TIMEOUT_MS = 5_000

export const ONBOARDING_INITIAL_BACKOFF_MS = 200
export const ONBOARDING_MAX_BACKOFF_MS = 30_000
/** The time allowed for fetching a single block from an orderer. */
export const ONBOARDING_BLOCK_TIMEOUT_MS = 10_000

/** Reading of an ordered log pauses while more blocks than this are not yet durable. */
export const LOG_MAX_PENDING_BLOCKS = 16
export const LOG_READ_INITIAL_BACKOFF_MS = 50
export const LOG_READ_MAX_BACKOFF_MS = 5_000
/** After a failed read, an orderer is ready again once the next read has stayed open this long. */
export const LOG_READ_RECOVERED_AFTER_MS = 1_000
/** The deadline of one append. It exceeds the request timeouts of common log clients, whose errors say more. */
export const LOG_APPEND_TIMEOUT_MS = 120_000
/** Appends shrink, down to this many bytes, if they take longer than this. One that hits the log's timeout would be sent again in full. */
export const LOG_APPEND_MIN_BYTES = 64 * 1024
export const LOG_APPEND_TARGET_MS = 2_500
export const LOG_APPEND_INITIAL_BACKOFF_MS = 20
export const LOG_APPEND_MAX_BACKOFF_MS = 1_000
/** Failing appends are logged only after this long, because a change of the log's leader takes a few seconds. */
export const LOG_APPEND_WARN_AFTER_MS = 5_000

/** Fabric's usual batch size and twice its preferred bytes. A larger append would only delay its first record. */
export const DEFAULT_APPEND_LIMITS = { records: 500, bytes: 4 * 1024 * 1024, retryFor: 30_000, parallel: 1 }
