// The fixed limits and timeouts of chaincode processes.

/** How long an invocation waits for a process that is being restarted. A JVM needs several seconds. */
export const RESTART_WAIT_MS = 15_000
/** The delay before a restart. It doubles with each process that ends before `STABLE_AFTER_MS`. */
export const INITIAL_RESTART_BACKOFF_MS = 50
export const MAX_RESTART_BACKOFF_MS = 10_000
export const STABLE_AFTER_MS = 10_000
/** How long a process on a pipe may ignore a heartbeat after an invocation has timed out, before it is killed. */
export const HEARTBEAT_GRACE_MS = 2000
/** How much of a build tool's standard output is returned to the builder. */
export const MAX_TOOL_OUTPUT_CHARS = 1024 * 1024
