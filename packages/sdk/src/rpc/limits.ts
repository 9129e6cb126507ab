// The limits and timeouts of calls between nodes.

/** Maximum number of envelopes in one broadcast request. */
export const MAX_BATCH_ENVELOPES = 1024

/** Maximum size of a batch of envelopes. */
export const MAX_BATCH_BYTES = 1 << 20

/** An envelope of this size is sent alone. Batching would save little, and a config update would delay the rest of its batch. */
export const UNBATCHED_ENVELOPE_BYTES = 32 * 1024

/** How long an unreachable or unresponsive node is avoided. It matches the transport's reconnect backoff. */
export const AVOID_NODE_MS = 1000

/** How long discovery waits for the state of another peer. Fabric's `discover` tool gives up after 5 s. */
export const PEER_STATE_TIMEOUT_MS = 3000

/** Maximum size of that state, which discovery passes on to its clients. It is enough for about a thousand chaincodes. */
export const MAX_PEER_STATE_BYTES = 64 * 1024

/** Maximum size of a node's answer about itself, such as its progress. An honest one needs little more than half of it at worst. */
export const MAX_REPORT_BYTES = 256 * 1024

/** Maximum size of a name in such an answer. Other organizations choose some of these names. */
export const MAX_REPORTED_NAME_BYTES = 512

/** How often a node compares its config sequence with each other node of a channel. With many nodes, it asks one in this time for each. */
export const DIRECTORY_REFRESH_MS = 15_000
export const DIRECTORY_REFRESH_PER_NODE_MS = 1_000

/** The delay after a node has not responded to such a request. It doubles up to the refresh interval. */
export const DIRECTORY_INITIAL_BACKOFF_MS = 250

/** The timeout of one such request, and how many are in flight to the nodes of one organization. */
export const DIRECTORY_REQUEST_TIMEOUT_MS = 15_000
export const MAX_DIRECTORY_REQUESTS_PER_ORGANIZATION = 4
