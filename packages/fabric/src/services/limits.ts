// The limits and timeouts of the Fabric services.

/** The time allowed to collect endorsements (Fabric: peer.gateway.endorsementTimeout). */
export const ENDORSE_TIMEOUT_MS = 30_000

/** The time allowed for ordering (Fabric: peer.gateway.broadcastTimeout). */
export const SUBMIT_TIMEOUT_MS = 30_000

/** Maximum number of seek requests queued on one stream while another is served. */
export const MAX_QUEUED_SEEKS = 16

/** Maximum skew of a client's clock (Fabric: peer.authentication.timewindow). */
export const MAX_CLOCK_SKEW_MS = 15 * 60 * 1000

/** Maximum number of concurrent broadcast streams. */
export const BROADCAST_CONCURRENCY = 2500

/**
 * Maximum number and total size of in-flight envelopes per broadcast stream. Beyond them, flow control holds the client
 * back.
 */
export const MAX_IN_FLIGHT_ENVELOPES = 2000
export const MAX_IN_FLIGHT_BYTES = 32 * 1024 * 1024

/** Maximum number of concurrent discovery requests. */
export const DISCOVERY_CONCURRENCY = 500

/**
 * Maximum number of queries per request and of chaincode calls per query. Each costs CPU time, and the client controls
 * the count.
 */
export const MAX_DISCOVERY_QUERIES = 100
export const MAX_DISCOVERY_CALLS = 100

/** Concurrent calls of each snapshot method. Only administrators use them. */
export const SNAPSHOT_CONCURRENCY = 64
