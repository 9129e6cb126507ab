// The limits and timeouts of a migration.

/** How long a migration waits for new orderers that fetch no blocks, and retries a step that no orderer accepts. */
export const MIGRATION_STALL_TIMEOUT_MS = 30_000

/** How long one orderer has for a step of a migration before the next is tried. */
export const MIGRATION_BROADCAST_TIMEOUT_MS = 12_000
export const MIGRATION_RETRY_INTERVAL_MS = 20

/** A new orderer has caught up when it lacks at most this many blocks. It fetches those during the pause. */
export const MIGRATION_MAX_LAG_BLOCKS = 32

/** The time allowed for an orderer to report its chain. */
export const MIGRATION_STATUS_TIMEOUT_MS = 2_000

/** How often an orderer that does not run a channel's plugin asks the others for new blocks. */
export const FOLLOW_INTERVAL_MS = 100

/** How often an orderer that is in maintenance mode or cannot order checks whether it has missed a handover. */
export const EPOCH_WATCH_INTERVAL_MS = 1_000
export const CHAIN_POSITION_TIMEOUT_MS = 1_000
export const TAKEOVER_MAX_BACKOFF_MS = 5_000

/** How long a newcomer waits for another orderer to confirm its epoch. All others may have been retired. */
export const EPOCH_CONFIRMATION_TIMEOUT_MS = 5_000

/** The time allowed for each orderer of the next plugin to confirm that it can take over. */
export const TAKEOVER_CHECK_TIMEOUT_MS = 10_000
