/** How long a node has to answer at its listen address before a client uses its advertised address. */
export const LOCAL_PROBE_TIMEOUT_MS = 2000

/** The largest response: Fabric's largest message of 100 MiB, with room for the private data of a block. */
export const MAX_RESPONSE_BYTES = 256 * 1024 * 1024

/** The interval of pings while a call is open. Fabric's peers close the connection of a client that pings more than once a minute. */
export const KEEPALIVE_MS = 75_000

/** The longest wait between attempts to reconnect. Calls fail during it, and gRPC's default is two minutes. */
export const MAX_BACKOFF_MS = 2000

/** How much later than a step's timeout its call is canceled, so that the gateway reports the timeout. */
export const DEADLINE_MARGIN_MS = 1000
