import { scaledToMemory } from '@heddle/api/utilities'

/** The limits of a TCP transport. Times are in milliseconds and sizes in bytes. */
export interface TcpLimits {
  /** Maximum size of a message, request, response or stream item between nodes. */
  readonly maxMessageBytes: number
  /** Maximum message size for a client, which sends envelopes rather than blocks. */
  readonly maxClientMessageBytes: number
  /** Maximum total size of incomplete messages from clients, across all connections. */
  readonly maxClientPartialBytes: number
  /** The same limit for the messages and responses of nodes. */
  readonly maxNodePartialBytes: number
  /** Maximum total size of the requests and streams whose handlers have not ended, across all connections. */
  readonly maxOpenRequestBytes: number
  /** Maximum total size of the large responses that callers have not taken yet, across all connections. */
  readonly maxUnreadResponseBytes: number
  /** The time in which a client must finish a message or send `MIN_CLIENT_PROGRESS_BYTES`, because clients share the buffers' budget. */
  readonly clientTransferTimeout: number
  /** Maximum number of one-way messages queued for one receiver. Beyond it, the oldest is dropped. */
  readonly maxQueue: number
  /** Maximum total size of those messages. If queued responses exceed it, the connection stops reading requests. */
  readonly maxQueueBytes: number
  /** Maximum number of in-flight requests and streams on one connection, in each direction. */
  readonly maxRequests: number
  /** The same limit for a client. Each request may use the memory of its response. */
  readonly maxClientRequests: number
  /** Maximum number of stream bytes that are sent but not yet consumed by the reader. */
  readonly streamWindow: number
  /** The time allowed from the first byte of a connection to the end of the handshake. */
  readonly handshakeTimeout: number
  /** How long a request waits for a connection to a recently unresponsive node. The connection attempt itself continues. */
  readonly unresponsiveConnectTimeout: number
  /** The idle time after which the remote side is pinged, and the time that it has to respond. */
  readonly pingInterval: number
  readonly pingTimeout: number
  /**
   * The interval between heartbeat checks while a response is pending. After three silent intervals, the callers are
   * notified.
   */
  readonly heartbeatInterval: number
  /** The idle time after which a transport that does not listen closes a connection. The next request opens a new one. */
  readonly callerIdleTimeout: number
  /** The delay after a failed connection attempt. It doubles up to `maxBackoff`. */
  readonly initialBackoff: number
  readonly maxBackoff: number
  /** Maximum number of admitted client connections. */
  readonly maxConnections: number
  /** Maximum number of connections per client identity. */
  readonly maxConnectionsPerClient: number
  /** Maximum number of unauthenticated connections. Beyond it, the address that has the most loses its oldest. */
  readonly maxPending: number
}

/** Returns the default limits. The comments describe a process that may use 4 GiB or more. */
export const defaultLimits = (): TcpLimits => ({
  // Many times Fabric's absolute block size limit, and the same as the in-process transport.
  maxMessageBytes: 128 << 20,
  // Three times the largest envelope under Fabric's defaults.
  maxClientMessageBytes: 32 << 20,
  maxClientPartialBytes: scaledToMemory(256 << 20),
  // Four of the largest messages, and always one, because a node that cannot receive a block would stop for good.
  maxNodePartialBytes: Math.max(128 << 20, scaledToMemory(512 << 20)),
  // As much as a gRPC server holds for its members.
  maxOpenRequestBytes: scaledToMemory(512 << 20),
  // One largest message. An organization's first response is accepted whatever its size.
  maxUnreadResponseBytes: scaledToMemory(128 << 20),
  // A client must therefore send about 9 kB/s.
  clientTransferTimeout: 30_000,
  maxQueue: 4096,
  // Half a second at 1 Gbit/s. Older consensus messages are useless.
  maxQueueBytes: 64 << 20,
  maxRequests: 4096,
  maxClientRequests: 1024,
  // 30 ms at 1 Gbit/s, so that short pauses on a busy machine do not stall a stream.
  streamWindow: 4 << 20,
  // A handshake takes milliseconds, or a hundred times longer on a loaded machine.
  handshakeTimeout: 5000,
  // Two round trips around the world.
  unresponsiveConnectTimeout: 500,
  pingInterval: 3000,
  pingTimeout: 5000,
  // Callers are notified within two seconds, one of which is allowed for the pong. That exceeds the pauses of a busy
  // machine, and is tolerable for a user.
  heartbeatInterval: 500,
  // A process may have thousands of client identities with one connection each, and a node accepts 2,048.
  callerIdleTimeout: 30_000,
  // A restarting process is back within a second or two, so a longer backoff would cost availability.
  initialBackoff: 50,
  maxBackoff: 2000,
  maxConnections: 2048,
  maxConnectionsPerClient: 64,
  maxPending: 1024,
})

/** How long a closing connection stays open so that its last frames can arrive. */
export const LINGER_MS = 1000

/**
 * The number of silent heartbeat intervals after which the remote side is pinged, and after which it is reported as
 * unresponsive.
 */
export const PING_AFTER_INTERVALS = 1
export const UNRESPONSIVE_AFTER_INTERVALS = 3

/**
 * Maximum number of inbound connections per node and lane. A restarted node reconnects before its old connections are
 * known to be dead.
 */
export const MAX_CONNECTIONS_PER_NODE_LANE = 3

/** Maximum number of queued pongs. A well-behaved remote side has far fewer unanswered pings. */
export const MAX_QUEUED_PONGS = 1000

/**
 * A sender asks the receiver to confirm its messages after this many bytes, or this long after a smaller amount. Asking after every
 * message would double the writes on a fast link.
 */
export const CONFIRM_AFTER_BYTES = 64 * 1024
export const CONFIRM_AFTER_MS = 10

/** Maximum number of unanswered pings that ask for a confirmation. They cover 16 MiB, which is more than sockets buffer by default. */
export const MAX_PENDING_CONFIRMATIONS = 256

/** The bytes of large messages that restart a client's `clientTransferTimeout`. */
export const MIN_CLIENT_PROGRESS_BYTES = 256 * 1024

/** Maximum number of cached channel admission decisions, which is more than any network has channels. */
export const MAX_CACHED_ADMISSIONS = 4096

/** The minimum interval between log lines about the same rejected connection. */
export const REJECTION_LOG_INTERVAL_MS = 60_000

/** Maximum number of distinct rejections tracked, because unauthenticated clients can use any number of addresses. */
export const MAX_TRACKED_REJECTIONS = 1000

/** The frames that a connection may send before it waits for its turn, and the size of a request that costs as much as one frame. */
export const FRAMES_PER_TURN = 256
export const FRAME_COST_BYTES = 2 * 1024

/** A smaller response counts only against the limits of its connection. */
export const MIN_COUNTED_RESPONSE_BYTES = 16 * 1024

/** How much of a stream is produced ahead of the connection. */
export const STREAM_READ_AHEAD_BYTES = 64 * 1024
