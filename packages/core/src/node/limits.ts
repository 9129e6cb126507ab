// The limits and timeouts of a peer. None of them affects the validity of a transaction.

/** Under load, peers differ by a few blocks. A peer that lacks more than this has lost its ledger or was down. */
export const FAR_BEHIND_BLOCKS = 100

/** A peer that can catch up within this time is not far behind: under load, orderers lead all peers by the transactions in flight. */
export const CATCH_UP_TOLERANCE_MS = 5_000

/** How long a request for the orderers' height may take, and how soon a peer that is behind repeats it. */
export const HEIGHT_POLL_INTERVAL_MS = 2_000

/** The height reported by an orderer that is now down is discarded after this long without a commit. */
export const STALE_HEIGHT_TIMEOUT_MS = 30_000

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
