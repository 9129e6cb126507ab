/** A stream that stayed open this long without a block counts as idle rather than failed. */
export const IDLE_STREAM_MS = 30_000

/** The time without a block from any orderer after which a warning is logged. */
export const OUTAGE_WARNING_MS = 30_000

/**
 * How long to wait for an orderer to send the peer's last block, since it may be slightly behind another orderer. The timeout doubles each
 * time the same orderer misses it, because the block may be large and the link slow.
 */
export const INITIAL_LAG_TIMEOUT_MS = 10_000
export const MAX_LAG_TIMEOUT_MS = 64 * INITIAL_LAG_TIMEOUT_MS

/** How long an orderer may withhold a block that is known to exist. */
export const MIN_STALL_TIMEOUT_MS = 2000
export const MAX_STALL_TIMEOUT_MS = 600_000
export const STALL_POLL_INTERVAL_MS = 500

/**
 * How long a node remembers that its links are slow, and the lowest rate that it ever demands of a source, which is 128 kbit/s. At that
 * rate, a block of 10 MB takes about this long. It also bounds the time that a faulty source can gain by sending junk.
 */
export const SOURCE_RATE_MEMORY_MS = 600_000
export const MIN_SOURCE_BYTES_PER_MS = 16

/** How often a peer on a BFT channel requests the next header from the orderers other than its source. */
export const HEADER_INTERVAL_MS = 500
/** How much later than its header a block may arrive without counting against the source. Orderers do not finish a block together. */
export const HEADER_GRACE_MS = 100
/** How long an orderer is not asked for headers after its stream failed, and after it sent a false header. */
export const HEADER_RETRY_MS = 2000
export const BAD_HEADER_BACKOFF_MS = 30_000
