// The timeouts of a peer's service plugins.

/** The backoff after a service plugin fails to handle a block. It doubles with each consecutive failure. */
export const SERVICE_INITIAL_BACKOFF_MS = 100
export const SERVICE_MAX_BACKOFF_MS = 30_000

/** The shortest time between two writes of a service's checkpoint. After a crash, the blocks handled since are delivered again. */
export const SERVICE_CHECKPOINT_INTERVAL_MS = 1_000

/** How long a stopping peer waits for a service to finish with a block. */
export const SERVICE_STOP_TIMEOUT_MS = 5_000
