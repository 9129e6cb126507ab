// The limits and timeouts of assessing nodes and channels.

/**
 * How long the nodes of a channel have to report their progress and to show their blocks, when its status is assessed. `heddle status` takes
 * about a second to start, and must answer within three although a node hangs.
 */
export const OBSERVATION_TIMEOUT_MS = 1_200

/** For how long a node tells others which nodes did not respond to it. The health monitor asks again every five seconds. */
export const OBSERVATION_LIFETIME_MS = 10_000

/** The most names in one list, and the longest reason, that a node reports about itself. */
export const MAX_REPORTED_NAMES = 64
export const MAX_REASON_CHARS = 500

/** A node that lacks blocks and commits none for this long is stalled. A failover or a large block takes less. */
export const STALLED_AFTER_MS = 30_000

/** How often the nodes of a process are checked for problems, and how long an orderer has to respond to a peer's probe. */
export const HEALTH_CHECK_INTERVAL_MS = 5_000

/** A peer is cut off after this many checks without a response from any orderer. A restart of the only orderer takes less. */
export const SILENT_ORDERER_CHECKS = 2

/** How often a lasting problem is logged again. */
export const PROBLEM_REMINDER_MS = 600_000

/** After it has measured its ledgers, a process pauses this many times as long as that took. */
export const LEDGER_SIZE_PAUSE_FACTOR = 100
