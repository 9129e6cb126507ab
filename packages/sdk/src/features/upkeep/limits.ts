// The limits and timeouts of keeping a node running.

/** A peer halts a channel after this many deaths in a row at one block. The first is only presumed to be at that block. */
export const MAX_DEATHS_AT_BLOCK = 3

/** How often the attempt of a block checks whether it is waiting for a backend that is down. */
export const ATTEMPT_OUTAGE_CHECK_MS = 500

/** A node with less free space counts as having a full disk, and does not start or resume. It is room for a few ordinary blocks. */
export const MIN_FREE_BYTES = 1 << 20

/** How often a node that lacks disk space looks for it. */
export const DISK_CHECK_MS = 1_000

/** The longest pause between the restarts of a node whose disk fills again at once. */
export const DISK_RESTART_MAX_BACKOFF_MS = 15_000

/** The same after other failures of the system. One may concern a single file, and each restart interrupts the channels that work. */
export const REPEATED_HALT_MAX_BACKOFF_MS = 300_000
