// The limits and timeouts of the CLI.

/** The timeout for each orderer. */
export const BROADCAST_TIMEOUT_MS = 15_000
/** The timeout of a request to one node, such as joining it to a channel. */
export const NODE_REQUEST_TIMEOUT_MS = 15_000
/** A peer answers for the status of a channel once the other nodes have had 1.2 s. */
export const STATUS_TIMEOUT_MS = 8_000
/** `heddle status` gives up on a peer that has answered nothing in this time, so that it ends within three seconds. */
export const STATUS_FIRST_ANSWER_TIMEOUT_MS = 1_200
/** How many peers `heddle status` asks at once, in case the first does not answer. */
export const MAX_STATUS_PEERS = 3
/** The timeout of a query to the peer that `--peer` names. The peer applies its own invocation timeout first. */
export const EVALUATE_TIMEOUT_MS = 3_600_000
/** How long a node may take to deliver one block that it has. */
export const BLOCK_TIMEOUT_MS = 120_000
/** The largest block that a command reads from a node. */
export const MAX_BLOCK_BYTES = 1024 * 1024 * 1024
/** The peer builds a package before it responds, and applies its own timeouts to that. */
export const INSTALL_TIMEOUT_MS = 3_600_000
export const CA_TIMEOUT_MS = 30_000
export const CA_MAX_RESPONSE_BYTES = 64 * 1024 * 1024
/** The largest configurable invocation timeout, so that a debugger can pause the chaincode. */
export const DEBUG_TIMEOUT_MS = 3_600_000
/** A run stops after this many consecutive failures, because the next transactions would most likely fail too. */
export const BENCH_MAX_CONSECUTIVE_FAILURES = 100
/** The maximum total size of a package's files that a peer accepts. */
export const MAX_PACKAGE_BYTES = 100 * 1024 * 1024
/** Changes are debounced, because editors write a file in several steps. */
export const WATCH_DEBOUNCE_MS = 75

/** How long further changes may postpone a deployment. */
export const MAX_WATCH_DELAY_MS = 1_000

/** How often `heddle dev` looks at the files that a chaincode loads from outside its folder. */
export const WATCH_POLL_INTERVAL_MS = 500

/** Of a larger file, `heddle dev` compares the modification time instead of the content, which it would read after every change. */
export const MAX_HASHED_INPUT_BYTES = 1024 * 1024
/**
 * Signals within this window count as one. On Ctrl-C, the terminal signals every process of the command, and npx or a
 * parent Node forwards the signal again.
 */
export const SIGNAL_DEBOUNCE_MS = 500

/** The largest block file that is read, which is Fabric's largest message. */
export const MAX_BLOCK_FILE_BYTES = 100 * 1024 * 1024

/** How many of the transactions that a recovery sets aside are printed. A file has them all. */
export const MAX_LISTED_TRANSACTIONS = 20

/** How long a stopping node waits for the calls of its clients. Supervisors usually kill after 30 s. */
export const DRAIN_TIMEOUT_MS = 15_000
