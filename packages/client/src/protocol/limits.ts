/**
 * The most of one call that a session sends at a time, so that a large call delays the others only briefly. A client makes an ordinary call
 * for a larger request, and a server splits a larger response.
 */
export const MAX_RECORD_BYTES = 64 * 1024

/** The size and the number of records of a batch that a session accepts. After this many records, it waits for the caller's turn. */
export const MAX_BATCH_BYTES = 4 * MAX_RECORD_BYTES
export const MAX_BATCH_RECORDS = 256

/** The HTTP/2 stream window: how much the remote side may send before it is read. */
export const STREAM_WINDOW_BYTES = 1024 * 1024

/** How often something is sent on a quiet connection or stream. Load balancers commonly end those after 60 s, and some after 30 s. */
export const HEARTBEAT_INTERVAL_MS = 20_000
