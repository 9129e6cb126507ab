// The limits and timeouts of an orderer's recovery.

/** How often a recovering orderer asks the nodes that have not responded, and how often it logs their names. */
export const RECOVERY_RETRY_INTERVAL_MS = 250
export const RECOVERY_FIRST_WARNING_MS = 3_000
export const RECOVERY_WARNING_INTERVAL_MS = 30_000

/**
 * How long after its founding a channel begins without a statement from the operator, if all its nodes are empty. A container's new volume
 * has no other way to learn that the channel is new. Later, it is likelier that these nodes have lost their data together.
 */
export const NEW_CHANNEL_MAX_AGE_MS = 24 * 3_600_000

/** How often a node may prove a block and then have none to deliver before the others are asked for that block. */
export const RECOVERY_MAX_EMPTY_PULLS = 3

/** When a plugin compares chains: how long a node may be silent, and the time for all its answers, which may include a whole block. */
export const COMPARE_CHAINS_SILENCE_MS = 2_000
export const COMPARE_CHAINS_TIMEOUT_MS = 12_000
