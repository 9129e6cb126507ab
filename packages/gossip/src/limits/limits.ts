/** Limits on connections. */
export interface ConnectionLimits {
  /** The total number of connections. */
  readonly total: number
  /** The number of connections whose peer has not yet proved its membership. */
  readonly unauthenticated: number
  /** The number of concurrent encryption handshakes. */
  readonly handshakes: number
  /** The number of new connections per second from one host. */
  readonly perSecond: number
  /** The timeout of the encryption handshake, and of the membership handshake after it, in milliseconds. */
  readonly handshakeTimeout: number
  /** The number of streams per connection, in addition to those for the topics in which the remote peer is expected. */
  readonly streams: number
  /** The total size of the incomplete, unread and unsent data of all connections. */
  readonly bufferedBytes: number
}

// Connections

/** The data that all connections together may handle in one turn of the event loop, and what a frame or message adds to its size. */
export const TURN_WORK_BYTES = 1024 * 1024
export const FRAME_WORK_BYTES = 4 * 1024
/** The memory that a piece of buffered data takes beyond its size. */
export const PIECE_BYTES = 512
/** Smaller pieces are copied, because each could keep a whole noise record of 64 KiB alive. */
export const COPY_BELOW_BYTES = 32 * 1024
/** The replies that a connection or stream gets until its protocol is agreed. An honest one needs fewer than half as many. */
export const MAX_NEGOTIATION_WRITES = 16

// Messages

/** The largest block that is gossiped in full. gossipsub accepts at most 4 MiB, including the rest of the message. */
export const MAX_INLINE_BLOCK_BYTES = 3.5 * 1024 * 1024
/** The maximum size of a pull response. Streams have no reliable backpressure, so the window bounds the data in flight. */
export const PULL_WINDOW_BYTES = 2 * 1024 * 1024
/** A received block may have one envelope or metadata slot for each this many bytes. A signature alone is longer. */
export const MIN_BYTES_PER_ELEMENT = 32
export const SPARE_BLOCK_ELEMENTS = 1024
/** The padding that a block may keep alive beyond its own size. Small blocks arrive together, in buffers of this size. */
export const SPARE_BUFFER_BYTES = 64 * 1024
/** The time over which state updates are batched, depending on the number of neighbors. */
export const STATE_UPDATE_DELAY_MS = { few: 50, many: 250 }
/** The number of neighbors up to which the shorter delay applies. */
export const FEW_NEIGHBORS = 12
/** The traffic that indicates a large transfer in progress. Pings and similar traffic stay below it. */
export const BULK_TRANSFER = { bytes: 4 * 1024, within: 1_000 }
/** A large transfer can extend the timeouts for heartbeats and for claims by up to this factor. */
export const MAX_TRANSFER_EXTENSION = 12

// Neighbors

/** The part of the connections that other organizations may have together. One member could otherwise take them all. */
export const FOREIGN_CONNECTION_SHARE = 0.5
/** The number of bindings per peer exchange message. */
export const PEER_EXCHANGE_SIZE = 8
/**
 * The number of consecutive dial failures before a warning. They take about half a minute, which tolerates a peer that
 * starts a little later.
 */
export const DIAL_FAILURES_BEFORE_WARNING = 8
/** The node with the smaller name waits this long for the other to dial, which avoids simultaneous connections. */
export const DIAL_DEFERRAL_MS = 1_000
export const DIAL_TIMEOUT_MS = 10_000
/** The number of peers in other processes that the address exchange queries per round. */
export const ADDRESS_REQUESTS_PER_ROUND = 4
export const ADDRESS_REQUEST_TIMEOUT_MS = 5_000
export const ADDRESS_EXCHANGE_INTERVAL_MS = 10_000
/** The time without a neighbor after which a warning is logged. */
export const ISOLATION_WARNING_MS = 60_000

// Leader election

/** The tolerated clock skew between peers. A claim outside this window is stale. */
export const MAX_CLOCK_SKEW_MS = 60_000
/** The number of peers whose claims are remembered. Leaders change rarely, and a flood of identities must not exhaust memory. */
export const MAX_TRACKED_CLAIMANTS = 256
/** The largest claim that is forwarded. It leaves room for an identity of 16 KiB and a signature of 32 KiB, and fits in a control message. */
export const MAX_CLAIM_MESSAGE_BYTES = 52 * 1024
/** The claims of another organization that a peer forwards. Its leader sends one per second. */
export const FOREIGN_CLAIMS = { burst: 20, perSecond: 5 }
/** The time without a new block, while neighbors advertise some, after which the leader stops waiting for them. */
export const CATCH_UP_STALL_MS = 5_000

// Forwarding

/** The number of cached header hashes, which identify most duplicates without a disk read. */
export const CACHED_HEADER_HASHES = 512
/** The extra wait for neighbors to confirm a large block, assuming 0.8 Mbit/s. A neighbor that missed the block pulls it meanwhile. */
export const CONFIRM_WAIT_MS_PER_BYTE = 1 / 100
/** The limits on blocks that wait for confirmation before they are forwarded. */
export const MAX_UNCONFIRMED_BLOCKS = 64
export const MAX_UNCONFIRMED_BYTES = 32 * 1024 * 1024
/** The limit on concurrent fetches of large blocks. It applies separately to next blocks and to fork evidence. */
export const MAX_LARGE_FETCHES = 3
/**
 * A fetch is late after this time plus its transfer time at the minimum rate. The block is then also requested from
 * another neighbor.
 */
export const LARGE_FETCH_GRACE_MS = 2000
export const MIN_FETCH_BYTES_PER_MS = 4000
/** The announcements of one neighbor that may wait for a fetch. An honest neighbor announces each block once. */
export const MAX_WAITING_ANNOUNCEMENTS = 4
/** The number of recent large blocks that are cached, because neighbors may request them before they commit here. */
export const CACHED_LARGE_BLOCKS = 2
/** The time limit for fetching a large block that conflicts with the chain. */
export const EVIDENCE_TIMEOUT_MS = 30_000

// Catch-up

/** The number of blocks of a response whose signatures are verified while earlier blocks are being accepted. */
export const VERIFY_AHEAD_BLOCKS = 16
/**
 * How long a block that neighbors advertise may be missing before a warning is logged. Each further warning waits four
 * times as long.
 */
export const STUCK_WARNING_MS = 30_000
/** The limit on large blocks, partial or complete, that wait for earlier blocks. The next block is exempt. */
export const MAX_BUFFERED_LARGE_BYTES = 32 * 1024 * 1024
/** The smallest response size that is requested on a slow link, and so the smallest chunk but the last. */
export const MIN_PULL_BYTES = 32 * 1024
/**
 * While a peer is behind, it asks one more party for the next blocks at this interval. The interval grows by the factor with each
 * further party that is already sending them, so that a large block on a slow link is fetched only a few times.
 */
export const BACKUP_PULL_INTERVAL_MS = 2_000
export const BACKUP_PULL_FACTOR = 4
/** The longest time for which a leader catches up from other organizations alone. They could supply old blocks slowly on purpose. */
export const MAX_CATCH_UP_WAIT_MS = 30_000
/** The longest time for which arriving gossip defers a pull. There is a bound because the bytes may not be the missing block. */
export const MAX_ARRIVAL_WAIT_MS = 60_000
/** The size of the first response that is requested from a neighbor. At 1 Mbit/s it arrives well within the timeout. */
export const FIRST_PULL_BYTES = 256 * 1024
/** A response faster than this doubles the size of the next request. */
export const FAST_RESPONSE_MS = 1_500
/** The maximum backoff, as a multiple of the initial one. */
export const MAX_PULL_BACKOFF_FACTOR = 64
