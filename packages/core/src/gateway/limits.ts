// The limits and timeouts of the gateway service.
import { DEFAULT_TIMEOUTS } from '@heddle/client/internal/gateway/options'

/**
 * Maximum number of endorsement rounds when endorsers are at different heights. With a contended key, every second
 * round may find them so. This many in a row means that their states have diverged.
 */
export const MAX_ENDORSE_ROUNDS = 20

/** Maximum number of cached endorsement plans per policy. */
export const MAX_CACHED_PLANS = 1000

/** How many sets of peers the planner tries before it falls back to removing peers one by one. */
export const MAX_PLAN_ATTEMPTS = 5_000

/**
 * How many sets the planner tries if all peers together fail the policies. Success is then rare, and many calls may
 * repeat the search.
 */
export const MAX_UNLIKELY_PLAN_ATTEMPTS = 1_000

/** How many chaincodes of a channel, and how many collections in all, its status checks. Members can define any number of them. */
export const MAX_FORECAST_CHAINCODES = 100
export const MAX_FORECAST_COLLECTIONS = 400

/** How long the gateway waits for a lagging endorser. It matches the clients' default endorse timeout. */
export const CATCH_UP_TIMEOUT_MS = DEFAULT_TIMEOUTS.endorse

/**
 * The shorter wait after endorsers have disagreed. The client must get that error before its own timeout, even if a
 * peer does not respond.
 */
export const SETTLE_TIMEOUT_MS = CATCH_UP_TIMEOUT_MS / 5

/**
 * How long another organization may delay an endorsement before the gateway tries to do without it. It equals the time after which the
 * transport reports a node that misses heartbeats.
 */
export const SLOW_ENDORSER_MS = 2_000

/** How long the peers of an organization that had to be replaced come last. It can thus delay calls only once in this time. */
export const AVOID_ORGANIZATION_MS = 60_000

/** How often a commit status wait checks whether its peer has been overtaken by another peer of the organization. */
export const OVERTAKE_CHECK_INTERVAL_MS = 1_000

/** The initial and maximum delay before a transaction is resubmitted. The delay doubles with each retry. */
export const INITIAL_SUBMIT_BACKOFF_MS = 50
export const MAX_SUBMIT_BACKOFF_MS = 400

/**
 * How long after the first attempt a submission may be retried. A restarting process is back by then. It also exceeds
 * the transport's reconnect backoff, so orderers are dialed at least once before the client is told that none is
 * available.
 */
export const SUBMIT_RETRY_TIMEOUT_MS = 3000

/** How long a transaction that Fabric's orderers have queued may take to commit, beyond the batch timeout. */
export const QUEUED_TIMEOUT_MS = 15_000
