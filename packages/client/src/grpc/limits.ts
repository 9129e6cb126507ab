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

/** The step of a link's failure detector. It is also how long the first calls wait for a session, and the first pause between sessions. */
export const TICK_MS = 500

/** How long a peer may take to answer a heartbeat or to catch up before the next one is tried too. It leaves half of a query's timeout. */
export const SLOW_PEER_MS = 1500

/** How long a peer may take to answer a heartbeat before new calls and listeners get another connection, or to commit before the next is asked. */
export const ABANDON_AFTER_MS = 10_000

/** How long a heartbeat may go unanswered before the client dials the peer again. It is below SLOW_PEER_MS, so that this precedes a failover. */
export const PROBE_AFTER_MS = 1000

/** How long the peer has to answer on that new connection. */
export const PROBE_TIMEOUT_MS = 3000

/** This many bytes show that a download is in progress. The acknowledgments of a proxy are smaller. */
export const MIN_DOWNLOAD_BYTES = 1024

/** The slowest upload that is not mistaken for a dead connection: 32 kbit/s. */
export const MIN_UPLOAD_BYTES_PER_MS = 4

/** The shortest time between two attempts to connect to a peer. Calls fail during it. */
export const MIN_REDIAL_MS = 100

/** The longest pause before a session is tried again. Calls are ordinary ones during it. */
export const MAX_SESSION_BACKOFF_MS = 300_000

/** How much of what a peer says about one slow call reaches the error of a timeout. */
export const MAX_PROBLEMS = 10
export const MAX_PROBLEM_CHARS = 300
