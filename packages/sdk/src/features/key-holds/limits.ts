// The limits of holding proposals. A proposal that exceeds one proceeds as if nothing were held.

/** The keys and ranges of one transaction, and the length of each. Longer strings would collide in V8's hash tables. */
export const MAX_FOOTPRINT_KEYS = 2_000
export const MAX_KEY_CHARS = 4_096

/** A transaction that reads a range, or more keys than this, can delay many unrelated writers. */
export const MAX_NARROW_READS = 16

/** The memory of one channel's claims, and the estimates for a claim and for each of its keys apart from their characters. */
export const MAX_CLAIM_BYTES = 64 * 1024 * 1024
export const CLAIM_BYTES = 4_096
export const KEY_BYTES = 256

/** The comparisons that one proposal may cause in all of its waits, which take a few milliseconds. */
export const MAX_CLAIM_STEPS = 200_000
/** Comparing a key with a range counts once more for each this many characters that it may have to examine. */
export const CHARS_PER_STEP = 32

/** How often a proposal is simulated. It takes more than two if its keys change, or if other gateways write them. */
export const MAX_SIMULATIONS = 8

/** How many holds may be abandoned in front of a waiter before it disregards such holds. Many identities together can delay it no longer. */
export const MAX_ABANDONED_HOLDS = 2

/** If its own client has abandoned them, a waiter gets a short lease instead. It gives up after this many in a row. */
export const SHORT_LEASES = 0.1
export const MAX_OWN_ABANDONED_HOLDS = 12

/** The leases for endorsing and for committing, as multiples of the lease for submitting. They outlast a slow endorser and an election. */
export const ENDORSE_LEASES = 3
export const COMMIT_LEASES = 10

/** The part of a client's timeout that waiting may use. The rest is for the last endorsement. */
export const WAIT_SHARE = 0.75
/** The longest timeout that is honored (Fabric: peer.gateway.endorsementTimeout). */
export const MAX_TIMEOUT_MS = 30_000

/** The share of time for which a client may delay others without cause, and the most that it can owe, in leases. */
export const DELAY_SHARE = 0.05
export const MAX_DEBT_LEASES = 3
/** The share of time for which a client accepts such delays from all others together, and its burst in leases. */
export const ACCEPTED_DELAY_SHARE = 0.15
export const ACCEPTED_DELAY_LEASES = 1.5

/** The least delay that is excused, in leases. Waiting for a write helps the waiter, whereas waiting for a read helps only the reader. */
export const MIN_EXCUSED_LEASES = { write: 0.1, read: 0.02 }
export const MAX_QUOTAS = 10_000

/** The number of recently contended keys that are counted. */
export const MAX_HOT_KEYS = 500
