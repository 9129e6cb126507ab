// The limits that bound the cost and the result of inspecting a ledger.

/** Values are cut to this size in lists, and to the larger size where one value or transaction is shown. */
export const LIST_VALUE_BYTES = 1024
export const DETAIL_VALUE_BYTES = 32 * 1024

/** Keys, names and IDs are cut to this many characters. */
export const MAX_TEXT_LENGTH = 2048

/** Maximum number of arguments, endorsers, reads, ranges or writes that are shown for a transaction. */
export const MAX_LIST_ITEMS = 100

/** Maximum number of nodes that are shown for a policy. */
export const MAX_RULE_NODES = 500

/**
 * How far a search for an earlier write goes back. The winner of a conflict was committed after the loser was endorsed, so it is usually
 * in the same block or the one before.
 */
export const MAX_SEARCHED_BLOCKS = 2_000
export const MAX_SEARCHED_TRANSACTIONS = 50_000

/** The report of conflicting keys covers the latest blocks, up to whichever of these limits is reached first. */
export const MAX_REPORT_BLOCKS = 500
export const MAX_REPORT_TRANSACTIONS = 20_000
export const MAX_REPORT_CONFLICTS = 200

/** The capacities of the caches of one channel, in blocks. */
export const MAX_CACHED_SUMMARIES = 1_000
export const MAX_CACHED_WRITE_LISTS = 16
