/** How long some brokers of a starting cluster may still be missing. */
export const BROKER_STARTUP_GRACE_MS = 5_000
/** How often the topic's settings are rechecked. Kafka applies retention every five minutes by default. */
export const SETTINGS_CHECK_INTERVAL_MS = 120_000
/** How long a response may be overdue before another broker is asked whether the leader has changed. */
export const LEADER_CHECK_DELAY_MS = 3_000
/**
 * How long a starting orderer waits for other nodes to report their positions when the topic may have lost its tail. It
 * allows for a peer to restart after an outage of all nodes.
 */
export const POSITION_QUERY_WINDOW_MS = 30_000
/** How long an append waits for the topic to be verified. That is almost immediate when all nodes are running. */
export const VERIFICATION_WAIT_MS = 1_000
/** How long another orderer may take to report its topic. */
export const QUERY_TIMEOUT_MS = 2_000
/** The delay before orderers that did not respond are queried again. */
export const QUERY_RETRY_DELAY_MS = 250
/** After this many consecutive corrupt batches, the corruption is assumed to be in the topic and not in transit. */
export const MAX_CORRUPT_FETCHES = 3
/** The slowest uplink, 0.8 Mbit/s, for which the timeout of a request is extended by the time that its bytes need. */
export const MIN_UPLINK_BYTES_PER_MS = 100
/**
 * How often a connection is checked for traffic. One that had none sends a request, so it is never silent for more than twice as long.
 * Load balancers and firewalls forget silent connections, often without telling either end.
 */
export const IDLE_CHECK_INTERVAL_MS = 5_000
/** How long a quota may hold up reads or appends before the orderer is not ready. It is well below a client's submit timeout. */
export const MAX_THROTTLE_MS = 5_000
