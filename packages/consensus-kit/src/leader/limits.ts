// Limits and timeouts of ordering with a leader.

/** The defaults of the options of `orderingFromLeader`, which describes them. */
export const LEADER_DEFAULTS = {
  heartbeat: 100,
  electionTimeout: 600,
  maxInflightBlocks: 1,
  submitTimeout: 10_000,
  outcomeTimeout: 30_000,
  maxForwardedBytes: 64 << 20,
} as const

/** Heartbeat intervals between polls for missing blocks. */
export const HEIGHT_POLL_HEARTBEATS = 10
/** Election timeouts without a leader after which a consenter checks whether it was removed. */
export const LEADERLESS_TIMEOUTS = 10
/** Envelope bytes per proposal, regardless of the channel's batch limits, so that it fits in a log entry and in a message. */
export const MAX_BATCH_BYTES = 64 << 20
/** The bytes of proposals on their way to a quorum. The first size takes 6 s to reach three followers at 1 Mbit/s. */
export const PROPOSAL_WINDOW = { min: 16 << 10, initial: 256 << 10, max: MAX_BATCH_BYTES }
/** They should arrive within two election timeouts, but at least this long: much more than a round trip between continents. */
export const MIN_PROPOSAL_TARGET_MS = 1000
/** The slowest uplink, 0.8 Mbit/s, for which a timeout is extended by the time that a large envelope needs. */
export const SLOW_LINK_BYTES_PER_MS = 100
/** Interval between checks for expired submissions. */
export const EXPIRY_CHECK_INTERVAL_MS = 250

// Forwarding
/** Unacknowledged envelopes in flight to the leader: enough for a round trip at full speed. The leader has its own limit. */
export const FORWARD_WINDOW_ENVELOPES = 4096
/** The bytes of forwarded envelopes without an outcome. All followers start at once, so the first size is smaller than the leader's. */
export const FORWARD_WINDOW = { min: 16 << 10, initial: 64 << 10, max: 16 << 20 }
/** Envelope bytes per forward message. */
export const FORWARD_MESSAGE_BYTES = 1 << 20
/** No backlog shows what waits at a relay, so a message is not resent before it could have arrived at this rate. */
export const RELAY_BYTES_PER_MS = 1000
/** Retry intervals after which a follower polls a quiet leader for rejections. */
export const REJECTION_POLL_RETRIES = 4
/** Open sessions per member. A follower opens a new session after a restart or a long time without a response. */
export const MAX_OPEN_SESSIONS = 4
/** Closed sessions that the leader remembers. */
export const MAX_CLOSED_SESSIONS = 1024
