// The limits that bound the cost and the result of inspecting a ledger.

/** Values are cut to this size in lists, and to the larger size where one value or transaction is shown. */
export const LIST_VALUE_BYTES = 1024
export const DETAIL_VALUE_BYTES = 32 * 1024

/** Keys, names and IDs are cut to this many characters. */
export const MAX_TEXT_LENGTH = 2048

/** Maximum number of arguments, endorsers, reads, ranges or writes that are shown for a transaction. */
export const MAX_LIST_ITEMS = 100

/**
 * How far a search for an earlier write goes back. The winner of a conflict was committed after the loser was endorsed, so it is usually
 * in the same block or the one before.
 */
export const MAX_SEARCHED_BLOCKS = 2_000
export const MAX_SEARCHED_TRANSACTIONS = 50_000

/**
 * The work for one view or report, for each conflict in a report, and between two turns of the event loop. A step is a byte that is
 * decoded, hashed or compared, and takes up to about 20 ns.
 */
export const MAX_REQUEST_STEPS = 128_000_000
export const MAX_REPORT_CONFLICT_STEPS = MAX_REQUEST_STEPS / 8
export const STEPS_PER_SLICE = 500_000
/** The work of listing or visiting a change, apart from its key. */
export const CHANGE_STEPS = 64
/** The work for each byte of a lifecycle message. The text of a policy repeats a principal for each rule of a few bytes. */
export const LIFECYCLE_BYTE_STEPS = 256

/** The report of conflicting keys and a search cover the latest blocks, up to whichever of these limits is reached first. */
export const MAX_REPORT_BLOCKS = 500
export const MAX_REPORT_TRANSACTIONS = 20_000
export const MAX_REPORT_CONFLICTS = 200

/** The capacities of the caches of one channel, in blocks. */
export const MAX_CACHED_SUMMARIES = 1_000
export const MAX_CACHED_WRITE_LISTS = 16
/** The changes of a block are cached only if it took no more than this to list them, which bounds their memory too. */
export const MAX_CACHED_WRITE_LIST_STEPS = 8_000_000
