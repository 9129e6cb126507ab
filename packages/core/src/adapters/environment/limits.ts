// The tuning of the request scheduler. A request costs 1, and 1 more for each BYTES_PER_COST.

/** Hashing and copying this much takes about as long as a small request. */
export const BYTES_PER_COST = 32 * 1024

/** The cost of the requests that start in one turn of the event loop, while there is one caller and while there are several. */
export const TURN_COST = 512
export const CONTENDED_TURN_COST = 16

/** The length of a period in which all requests may start. The work that they leave behind must drain in a fraction of it. */
export const PERIOD_MS = 50

/** The share of a period for which an overloaded event loop is busy. */
export const OVERLOAD_UTILIZATION = 0.8

/** A reserved period adds its length to the latency of heavy callers. */
export const MAX_RESERVED_PERIOD_MS = 500

/** How long a reserved period waits for the next request: enough for a client to receive a response or a commit, and go on. */
export const MAX_RESERVED_IDLE_MS = 10

/** A caller is heavy if its load exceeds the average by this factor. Two equal callers are heavy beside a third, but not alone. */
export const HEAVY_LOAD_FACTOR = 1.25

/** A caller whose load has decayed below this is forgotten, three periods after a single request. */
export const MIN_LOAD = 1 / 8
