// Limits and timeouts of the Raft core that are not options. T is the election timeout.

/**
 * Fraction of T after which a failed pre-vote is retried. Pre-votes are not binding, so a retry disrupts nothing, and
 * the first one often fails only because a voter heard from the leader slightly later and its lease has not expired.
 */
export const PRE_VOTE_RETRY_FRACTION = 1 / 4
/** Fraction of T within which a rejected candidate campaigns again. The response shows that the voters are reachable. */
export const SPLIT_VOTE_RETRY_FRACTION = 1 / 4
/** Election timeouts after which the bootstrap probe is overdue if the other members have a leader. */
export const BOOTSTRAP_PROBE_TIMEOUTS = 10
/** Election timeouts after which the restart probe ends. */
export const RESTART_PROBE_TIMEOUTS = 10
