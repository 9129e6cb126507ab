// The limits and timeouts of starting and administering a network.

/** How long nodes that are still starting are waited for after another node has failed to start. */
export const FAILED_START_GRACE_MS = 10_000

/** At startup, orderers that are behind the peers and gain no block for this long are considered to have lost blocks. */
export const ORDERER_RECOVERY_TIMEOUT_MS = 5_000

/** How long the remaining peers are waited for once one peer has committed a block. */
export const LAGGING_PEER_TIMEOUT_MS = 3_000

/** How long a node has to send its next config block to a client process. */
export const CONFIG_REQUEST_TIMEOUT_MS = 5_000

/** A wait for peers fails if none commits a block for this long. It exceeds the time that they need to fail over to another orderer. */
export const COMMIT_STALL_TIMEOUT_MS = 30_000

/** Limits of the operations endpoint, whose clients send only small requests. */
export const OPERATIONS_MAX_HEADER_BYTES = 8 * 1024
export const OPERATIONS_MAX_BODY_CHARS = 8 * 1024
export const OPERATIONS_MAX_CONNECTIONS = 256
export const OPERATIONS_REQUEST_TIMEOUT_MS = 10_000

/** A request of this size takes about as long as writing all metrics. */
export const OPERATIONS_SCRAPE_BYTES = 256 * 1024
