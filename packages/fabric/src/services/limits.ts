// The limits and timeouts of the Fabric services.

/** The time allowed to collect endorsements (Fabric: peer.gateway.endorsementTimeout). */
export const ENDORSE_TIMEOUT_MS = 30_000

/** The time allowed for ordering (Fabric: peer.gateway.broadcastTimeout). */
export const SUBMIT_TIMEOUT_MS = 30_000

/** Maximum number of organizations that a gateway request names as endorsers or targets. */
export const MAX_NAMED_ORGANIZATIONS = 1000

/** The number of seek requests that are queued on one stream before it stops reading. */
export const MAX_QUEUED_SEEKS = 2

/** Maximum size of a seek request, which is little more than a certificate. A CA can put 32 KiB of attributes in that. */
export const MAX_SEEK_BYTES = 64 * 1024

/** The size from which the events of a block take a further response. A stalled stream keeps this much. */
export const EVENT_BATCH_BYTES = 16 * 1024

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
 * Maximum number of queries per request, of chaincode interests per request, and of chaincode calls per query. Each costs CPU time, and
 * the client controls the count.
 */
export const MAX_DISCOVERY_QUERIES = 100
export const MAX_DISCOVERY_INTERESTS = 100
export const MAX_DISCOVERY_CALLS = 100

/** Maximum number of elements in the repeated fields of a discovery request. The rules of its policies are decoded and compiled. */
export const MAX_DISCOVERY_ELEMENTS = 20_000

/** The longest pause after a discovery query. One that waited for other peers did not cause all the work that was done meanwhile. */
export const MAX_DISCOVERY_PAUSE_MS = 100

/** Maximum size of a discovery response. A plan with the most layouts takes about 1 MiB, and a config is at most a block. */
export const MAX_DISCOVERY_RESPONSE_BYTES = 16 * 1024 * 1024

/** Concurrent calls of each snapshot method. Only administrators use them. */
export const SNAPSHOT_CONCURRENCY = 64

/** The largest error that is sent in Heddle's own form. All trailers of a call must fit into 64 KiB. */
export const MAX_EXACT_ERROR_BYTES = 16 * 1024
/** The size that the messages in the details of one status share. Longer ones are cut, or the stream would be reset without a status. */
export const MAX_DETAILS_BYTES = 24 * 1024
