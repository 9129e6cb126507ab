// The limits of a rich query. They are fixed and count work instead of time, so that all endorsers reach the same result.

/** The size of a query's text in UTF-16 code units. It is parsed in one piece. */
export const MAX_QUERY_CHARS = 512 * 1024
/** The size of a bookmark, which holds the key and the sort values of a result. */
export const MAX_BOOKMARK_CHARS = 512 * 1024
/** A stored value that is nested deeper is not a document, because comparing it would overflow the stack. */
export const MAX_DOCUMENT_DEPTH = 500
/** The nesting of a selector's operators and fields. */
export const MAX_SELECTOR_DEPTH = 100

/**
 * The steps for compiling a query, or for testing, sorting or projecting one document. None of these can be interrupted. A step
 * takes up to about 15 ns.
 */
export const MAX_STEPS_AT_ONCE = 4_000_000
/** The steps of a whole query. A simple selector takes about 50 for each document. */
export const MAX_QUERY_STEPS = 1_000_000_000

/** The number and the size of the results that are sorted in memory. Further results take another pass over the candidates. */
export const MAX_PASS_RESULTS = 10_000
export const MAX_PASS_BYTES = 8 << 20

/**
 * The number of conditions with which a store may narrow its search, and the size of the field name and of each bound. A
 * server is not charged for its work and has limits of its own, so it gets no more than this.
 */
export const MAX_STORE_CONDITIONS = 16
export const MAX_STORE_CONDITION_CHARS = 1024
