/** How long a node has to answer at its listen address before a client uses its advertised address. */
export const LOCAL_PROBE_TIMEOUT_MS = 2000

/** The largest response: Fabric's largest message of 100 MiB, with room for the private data of a block. */
export const MAX_RESPONSE_BYTES = 256 * 1024 * 1024

/** The interval of pings while a call is open. Fabric's peers close the connection of a client that pings more than once a minute. */
export const KEEPALIVE_MS = 75_000

/** The longest wait between attempts to reconnect. Calls fail during it, and gRPC's default is two minutes. */
export const MAX_BACKOFF_MS = 2000

/** A call's deadline as a multiple of its step's timeout: later, so that the step reports the timeout, but a hold must still end in time. */
export const DEADLINE_FACTOR = 1.1
