// The limits and timeouts of the connections to Fabric's nodes.

/** The time for a TLS handshake, for a node's first answer, and for the handshake of gossip. */
export const CONNECT_TIMEOUT_MS = 5_000
/** How long calls to an address fail at once after a failed attempt. A port that serves only Heddle's transport is left alone for longer. */
export const REDIAL_MS = 1_000
export const TRANSPORT_REDIAL_MS = 30_000
/** A connection is closed after three such intervals without data. */
export const HEARTBEAT_MS = 3_000
/** A connection is closed after one to two such intervals without a call. */
export const IDLE_MS = 60_000
/** The longest wait for any single answer (Fabric: peer.gateway.endorsementTimeout). */
export const REQUEST_TIMEOUT_MS = 30_000
/** The memory for responses that are incomplete or not yet handled, which the organizations share. */
export const MAX_RESPONSE_MEMORY_BYTES = 512 * 1024 * 1024
/** The size of an answer that has no payload. */
export const MAX_STATUS_BYTES = 64 * 1024

/** How often a peer sends its state, and asks for that of the others. Fabric expires a peer after 25 seconds. */
export const GOSSIP_INTERVAL_MS = 2_000
/** How long a silent peer stays known, and its link stays open. */
export const FORGET_PEER_MS = 10 * 60_000
export const LINK_TIMEOUT_MS = 60_000
/** The most peers, and the most anchor peers, that one organization can make this node keep track of. */
export const MAX_PEERS_PER_ORGANIZATION = 64
/** The open gossip streams that other peers have started. */
export const MAX_INBOUND_LINKS = 2_500
/** The size of a signed statement that is kept and passed on. */
export const MAX_STATEMENT_BYTES = 64 * 1024
/** The elements of all lists in one gossip message. */
export const MAX_GOSSIP_ELEMENTS = 10_000
/** The write sets that one pull asks for. Fabric's response has no limit of its own. */
export const MAX_PULLED_SETS = 50
/** The write sets that are stored together or supplied for one pull. A link is not read while this many, or this much, wait. */
export const MAX_QUEUED_SETS = 1_000
export const MAX_QUEUED_BYTES = 4 * 1024 * 1024
/** How often a follower looks for the channel's peers. */
export const DISCOVERY_INTERVAL_MS = 10_000
