// The tuning of the request scheduler. A request costs 1, plus what its size and the time that it takes to start add.

/** Hashing and copying this much takes about as long as a small request. */
export const BYTES_PER_COST = 32 * 1024

/** About what a small request takes in all. Starting one includes decoding it. */
export const MS_PER_COST = 0.25

/** An unauthenticated request costs this many times more. It may be verified twice, and a member makes few of them. */
export const ANONYMOUS_COST_FACTOR = 3

/** The cost of the requests that start in one turn of the event loop. */
export const TURN_COST = 512

/** How long quotas apply after requests of two different callers have followed each other. */
export const CONTENTION_MS = 1000

/** What an identity and an organization may start in a round: enough to batch signatures, and about 20 ms of work. */
export const IDENTITY_QUOTA = 96
export const ORGANIZATION_QUOTA = 128

/** The idle time which shows that the event loop has worked off a round, and the time after which that is assumed. */
export const DRAINED_IDLE_MS = 0.5
export const MAX_DRAIN_MS = 100

/** How long a round waits for a caller's next request: enough for a client to receive a response or a commit, and go on. */
export const MAX_ANTICIPATION_MS = 10

// The weights of a request budget.

/** What the objects of an open call take, and those of a message that waits. */
export const CALL_BYTES = 8 * 1024
export const MESSAGE_BYTES = 1024

/** How many calls a full budget may examine, on average, for each one that it adds or evicts. */
export const LEASES_PER_SEARCH = 32

// The limits of connections.

/** How long the listeners read for one organization in a turn of the event loop. Node accepts one connection in each turn, so this also sets the least rate of those. */
export const READ_TURN_MS = 5

/** A step of a handshake and an ordinary first request are smaller than this. */
export const SMALL_READ_BYTES = 8 * 1024

/** No pressure takes a limit below this. At a thousand handshakes a second, a connection still has a quarter second to authenticate. */
export const MIN_CONNECTIONS = 256

/** The unanswered requests of one HTTP/1 connection. Few clients pipeline at all. */
export const MAX_PIPELINED_REQUESTS = 32

/** After this many requests, the client of an HTTP/1 connection must connect again, and so meets the current certificates. */
export const MAX_REQUESTS_PER_CONNECTION = 10_000

/** How often HTTP/1 requests are checked for timeouts. With Node's default of 30 s, a short timeout would hardly apply. */
export const TIMEOUT_CHECK_INTERVAL_MS = 1000

/** The overhead that a connection may have under pressure, and how quickly it is forgiven. Together they allow 18 KiB a second. */
export const MAX_OVERHEAD_BYTES = 256 * 1024
export const OVERHEAD_HALF_LIFE_MS = 10_000

/** What TLS and HTTP/2 may add to a piece of data. A smaller piece is all overhead, because it takes as long to handle as a large one. */
export const FRAMING_BYTES = 64
