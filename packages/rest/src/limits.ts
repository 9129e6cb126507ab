// The limits and timeouts of the REST gateway.

/** The default limit of a request body. A transaction that is larger should use gRPC, or raise `maxBodyBytes`. */
export const MAX_BODY_BYTES = 1024 * 1024

/** The deepest JSON that is written as JSON. Deeper results are still available as text. */
export const MAX_JSON_DEPTH = 100
/** The most objects and arrays in a result that is written as JSON. Each takes two bytes of text, but a hundred times that to parse and write. */
export const MAX_JSON_CONTAINERS = 100_000

export const MAX_CONNECTIONS = 4096

/** The time allowed to receive a whole request. */
export const REQUEST_TIMEOUT_MS = 30_000

/** How long a connection stays open between requests. It exceeds the 60 s of common load balancers, so that they close first. */
export const IDLE_TIMEOUT_MS = 72_000

/** The memory that callers share for the bodies of requests in flight, and again for responses that they have not read. */
export const MAX_PENDING_BYTES = 128 * 1024 * 1024
/** The least that a request counts for, which covers a small response. */
export const MIN_REQUEST_BYTES = 64 * 1024

/** How many requests read the ledger at a time. Each may load blocks of any size. The others wait. */
export const MAX_CONCURRENT_READS = 4

/** Maximum number of arguments, of transient values and of endorsing organizations in a call. */
export const MAX_CALL_ITEMS = 10_000

/** Maximum number of blocks or transactions in a list. */
export const MAX_PAGE_BLOCKS = 100
export const MAX_PAGE_TRANSACTIONS = 100

/** Maximum number of event streams, in all and per identity. */
export const MAX_STREAMS = 1_000
export const MAX_STREAMS_PER_CALLER = 100

/** How often an idle event stream gets a comment, so that proxies keep it open. */
export const HEARTBEAT_INTERVAL_MS = 15_000

/** How long the consumer of an event stream may read nothing before it is disconnected. It can resume from its last event. */
export const STALL_TIMEOUT_MS = 60_000

/** The most bytes of events in the response to one poll of a relay. */
export const MAX_POLL_BYTES = 1024 * 1024

/** A shorter token could be guessed. */
export const MIN_TOKEN_LENGTH = 16

/** Maximum number of chaincodes whose functions appear in the OpenAPI document. Each costs a query. */
export const MAX_DOCUMENTED_CHAINCODES = 50
/** Maximum number of functions in the OpenAPI document, each of which takes about 4 KiB. */
export const MAX_DOCUMENTED_FUNCTIONS = 2_000
/** A chaincode with larger metadata is not documented. */
export const MAX_METADATA_BYTES = 256 * 1024
