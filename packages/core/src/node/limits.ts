// The limits and timeouts of a peer. None of them affects the validity of a transaction.

/** Under load, peers differ by a few blocks. A peer that lacks more than this has lost its ledger or was down. */
export const FAR_BEHIND_BLOCKS = 100

/** A peer that can catch up within this time is not far behind: under load, orderers lead all peers by the transactions in flight. */
export const CATCH_UP_TOLERANCE_MS = 5_000

/** How long a request for the orderers' height may take, and how soon a peer that is behind repeats it. */
export const HEIGHT_POLL_INTERVAL_MS = 2_000

/** The height reported by an orderer that is now down is discarded after this long without a commit. */
export const STALE_HEIGHT_TIMEOUT_MS = 30_000

/**
 * How long the nodes of a channel have to report their progress and to show their blocks, when its status is assessed. `heddle status` takes
 * about a second to start, and must answer within three although a node hangs.
 */
export const OBSERVATION_TIMEOUT_MS = 1_200

/** For how long a node tells others which nodes did not respond to it. The health monitor asks again every five seconds. */
export const OBSERVATION_LIFETIME_MS = 10_000

/** The most names in one list, and the longest reason, that a node reports about itself. */
export const MAX_REPORTED_NAMES = 64
export const MAX_REASON_CHARS = 500

/** A node that lacks blocks and commits none for this long is stalled. A failover or a large block takes less. */
export const STALLED_AFTER_MS = 30_000

/** How long a request waits for a received block to commit. After that the disk is presumed to hang; reading state does not need it. */
export const SETTLE_TIMEOUT_MS = 1_000

/** Verified blocks to remember. It exceeds what any dissemination plugin queues, or a peer would verify blocks twice during catch-up. */
export const MAX_VERIFIED_BLOCKS = 1024

/** The total size of the blocks of a channel that wait for their commit. Each is in memory several times. A single block may be larger. */
export const MAX_PENDING_BLOCK_BYTES = 32 * 1024 * 1024

/** Transactions that clients wait for or are about to wait for. */
export const MAX_EXPECTED_TRANSACTIONS = 200_000

/** Commit results that no client has requested yet. Older ones are looked up in the ledger. */
export const MAX_UNCLAIMED_OUTCOMES = 10_000

/** The timeout for connecting to a chaincode server. The default is Fabric's (core/container/externalbuilder). */
export const DEFAULT_DIAL_TIMEOUT_MS = 3_000
export const MAX_DIAL_TIMEOUT_MS = 600_000

/**
 * How long an invocation waits for a chaincode server that is down. Fabric's sample packages allow ten seconds to connect, but most
 * clients allow a query five, in which the gateway may have to try two peers. Fabric's peers fail immediately.
 */
export const CHAINCODE_ABSENCE_TIMEOUT_MS = 2_000

/** The backoff after a service plugin fails to handle a block. It doubles with each consecutive failure. */
export const SERVICE_INITIAL_BACKOFF_MS = 100
export const SERVICE_MAX_BACKOFF_MS = 30_000

/** The shortest time between two writes of a service's checkpoint. After a crash, the blocks handled since are delivered again. */
export const SERVICE_CHECKPOINT_INTERVAL_MS = 1_000

/** How long a stopping peer waits for a service to finish with a block. */
export const SERVICE_STOP_TIMEOUT_MS = 5_000

/** The most snapshot requests that a channel holds for future blocks. */
export const MAX_SNAPSHOT_REQUESTS = 1_000

/** How often the progress of a snapshot is logged. */
export const SNAPSHOT_LOG_INTERVAL_MS = 10_000

/** How long `cscc` waits for a join by snapshot, so that it can report an early failure, before the join continues in the background. */
export const JOIN_BY_SNAPSHOT_WAIT_MS = 2_000

/** How many earlier addresses of a node are still tried. */
export const MAX_FORMER_ADDRESSES = 2

/** A peer halts a channel after this many deaths in a row at one block. The first is only presumed to be at that block. */
export const MAX_DEATHS_AT_BLOCK = 3

/** How often the attempt of a block checks whether it is waiting for a backend that is down. */
export const ATTEMPT_OUTAGE_CHECK_MS = 500

/** A node with less free space counts as having a full disk, and does not start or resume. It is room for a few ordinary blocks. */
export const MIN_FREE_BYTES = 1 << 20
/** How often a node that lacks disk space looks for it. */
export const DISK_CHECK_MS = 1_000
/** The longest pause between the restarts of a node whose disk fills again at once. */
export const DISK_RESTART_MAX_BACKOFF_MS = 15_000
/** The same after other failures of the system. One may concern a single file, and each restart interrupts the channels that work. */
export const REPEATED_HALT_MAX_BACKOFF_MS = 300_000
