// The limits and timeouts of ledger snapshots.

/** The most snapshot requests that a channel holds for future blocks. */
export const MAX_SNAPSHOT_REQUESTS = 1_000

/** How often the progress of a snapshot is logged. */
export const SNAPSHOT_LOG_INTERVAL_MS = 10_000

/** How long `cscc` waits for a join by snapshot, so that it can report an early failure, before the join continues in the background. */
export const JOIN_BY_SNAPSHOT_WAIT_MS = 2_000
