// The limits and timeouts of private data distribution. None of them affects the validity of a transaction.

/** How many blocks the write set of a transaction that is never ordered stays in the transient store. From Fabric's core.yaml. */
export const TRANSIENT_RETENTION_BLOCKS = 20_000

/** How long a transaction counts as in flight after its endorsement. Expiry and purge spare its write sets for this long. */
export const IN_FLIGHT_MS = 60_000

/** How often the files of the transient store are rewritten without the write sets that were dropped. */
export const SWEEP_INTERVAL_MS = 5_000

/** The memory that a write set takes in the transient store, apart from its bytes. It also bounds the number of tiny sets. */
export const ENTRY_OVERHEAD_BYTES = 600

/** The most write sets that one offer or pull names. */
export const MAX_BATCH_SETS = 1_000

/** A response to a pull ends after this many bytes, and the caller requests the rest. */
export const MAX_RESPONSE_BYTES = 4 * 1024 * 1024

/** The most offers that wait for one peer. Further ones go to another member. */
export const MAX_QUEUED_OFFERS = 10_000

/** The most concurrent requests from one peer. A correct peer sends at most three: an offer, and a pull each for commit and reconciliation. */
export const MAX_REQUESTS_PER_PEER = 8

/** How long a peer is tried last after a failed request. If the request timed out, commits do not wait for that peer at all. */
export const AVOID_PEER_MS = 30_000

/** The backoff between rounds of reconciliation that leave gaps. */
export const RECONCILE_INITIAL_BACKOFF_MS = 500
export const RECONCILE_MAX_BACKOFF_MS = 15_000

/** The timeout of a request in reconciliation, and the length of one peer's turn. No block waits for it, so it suits slow links. */
export const RECONCILE_TIMEOUT_MS = 60_000

/** Rounds of reconciliation that restore nothing take at most this share of the time, however many gaps there are. */
export const RECONCILE_MAX_DUTY_CYCLE = 0.1

/** The most block numbers that a report of missing data lists for each collection. */
export const MAX_REPORTED_BLOCKS = 20

/** The capacity of the cache of collection definitions. Remote peers choose the names that are looked up. */
export const MAX_CACHED_COLLECTIONS = 1_000

/** The shortest time between two log lines about refusals for the same reason. */
export const REFUSAL_LOG_INTERVAL_MS = 60_000

/** The longest chaincode name, collection name, transaction ID or MSP ID in a request. */
export const MAX_NAME_LENGTH = 1_024

/** A response also ends when this much has been read and hashed for it, since a request can name large sets that it does not get. */
export const MAX_EXAMINED_BYTES = 4 * MAX_RESPONSE_BYTES
