// Limits and timeouts of Raft ordering that are not options. Those of the Raft core are in core/limits.ts.

// Ordering
/** The largest message that is decoded, equal to the largest log entry. */
export const MAX_MESSAGE_BYTES = 128 << 20
/** Election timeouts after which a recovery reports that other consenters keep it waiting. */
export const RECOVERY_WARNING_TIMEOUTS = 10
/** Election timeouts for which a starting consenter asks the peers whether a recovery has excluded it. */
export const EXCLUSION_CHECK_TIMEOUTS = 10
/** A learner within this many entries of the end of the log has caught up; the rest is in flight. */
export const LEARNER_MAX_LAG_ENTRIES = 100
/** Heartbeat intervals that a stopping leader waits for its transferee to catch up. */
export const STOP_TRANSFER_HEARTBEATS = 5

// Membership
/** Certificates cached per channel: many times the maximum number of consenters. */
export const MAX_CACHED_CERTIFICATES = 1000
