/**
 * The limits that a gRPC server applies to all clients. The defaults of `memory`, `unreadResponseBytes` and `connections` are
 * proportionally smaller in a process that may use less than 4 GiB.
 */
export interface ServerLimits {
  /** Maximum message size in bytes. Default: 100 MiB, as in Fabric. */
  readonly messageBytes: number
  /**
   * Maximum total size in bytes of unanswered requests, half for members and half for unauthenticated connections. Beyond
   * it, the server drops the largest request of the caller that uses the most memory. Default: 1 GiB.
   */
  readonly memory: number
  /**
   * Maximum total size in bytes of the unary responses that clients have not read yet. A call fails if its caller has used
   * its share. An organization's first response is accepted whatever its size. Default: 128 MiB.
   */
  readonly unreadResponseBytes: number
  /** Maximum number of connections of members, and again of unauthenticated ones. See `ConnectionLimit`. */
  readonly connections: number
  /** Maximum number of concurrent calls on one connection, and in one session. */
  readonly streamsPerConnection: number
  /** The TLS handshake timeout, in milliseconds. */
  readonly handshake: number
  /** The time after which an idle connection is closed, in milliseconds. */
  readonly idle: number
  /** The time in which a client must send a complete unary request, or read a batch of its session, in milliseconds. */
  readonly request: number
  /** How long a stopping server waits for in-flight calls, in milliseconds. */
  readonly grace: number
  /** How long it waits in all while unary calls are running, which unlike streams end by themselves. */
  readonly drain: number
}

export const DEFAULT_LIMITS: ServerLimits = Object.freeze({
  messageBytes: 100 * 1024 * 1024,
  memory: 1024 * 1024 * 1024,
  unreadResponseBytes: 128 * 1024 * 1024,
  connections: 4096,
  streamsPerConnection: 2500,
  handshake: 10_000,
  idle: 2 * 3600 * 1000,
  request: 20_000,
  grace: 2000,
  drain: 0,
})

/** A smaller response is not counted against the memory limits. The limits on the number of calls bound their total. */
export const MIN_COUNTED_BYTES = 16 * 1024

/** The memory for calls that have failed or ended, but that stay open because their client does not read. It holds about 30,000. */
export const MAX_UNREAD_STATUS_BYTES = 256 * 1024 * 1024

/** The size of a follow-up together with both paths, which wait outside the memory limits. A status request needs about a tenth of it. */
export const MAX_FOLLOW_UP_BYTES = 1024

/** The scheduler charges the opening of a call like this many bytes, a quarter of a request. */
export const BYTES_PER_OPENING = 8 * 1024

/** The HTTP/2 connection window, large enough not to throttle big blocks. */
export const CONNECTION_WINDOW_BYTES = 8 * 1024 * 1024
export const MAX_HEADER_BYTES = 16 * 1024

/** The memory that node:http2 may use for one connection. */
export const SESSION_MEMORY_MB = 64

/** The burst and per-second rate of stream resets allowed to a client. Beyond them, the connection is closed ("rapid reset"). */
export const RESET_BURST = 1000
export const RESETS_PER_SECOND = 200

/** How long a client has to close its connection after a stopping server has ended it. */
export const SHUTDOWN_LINGER_MS = 100

/** How long a client has to half-close after it has received the status. */
export const HALF_CLOSE_LINGER_MS = 500
