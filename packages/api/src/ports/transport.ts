import type { Lifecycle } from './lifecycle.ts'

/**
 * The remote end of a connection, as authenticated by the transport (between processes, by mutual TLS with MSP
 * certificates).
 */
export interface RemoteNode {
  /** The node's name in the network. */
  readonly name: string
  /** The SerializedIdentity with which the node authenticated. */
  readonly identity: Uint8Array
  /** The SHA-256, in hex, of a further public key (SubjectPublicKeyInfo) that the node has proved to hold. `Admission` supplies it. */
  readonly tlsKey?: string | undefined
}

/** The address of a service for one channel on another node. */
export interface Route {
  readonly to: string
  readonly service: string
  readonly channel: string
  /**
   * Marks a small one-way message, such as a heartbeat or a vote. It does not wait behind the others on the route, neither in a queue
   * nor in a socket's buffer.
   */
  readonly urgent?: boolean
  /**
   * The size in bytes of the largest response or stream item that the caller accepts. A larger one fails the call with
   * `TRANSPORT_TOO_LARGE`, if possible before it is buffered. Default: the transport's own limit.
   */
  readonly maxResponseBytes?: number
}

/**
 * A node's authenticated listener and its connections to other nodes, multiplexed by service and channel. Consensus
 * traffic, block delivery and catch-up share it. Within one process it is implemented by function calls.
 *
 * Message sizes (`maxMessageBytes`) and queues are bounded. When a receiver is slow, `send` drops the oldest messages
 * and counts them in a metric.
 */
export interface Transport extends Lifecycle {
  readonly self: string
  /** Sends a one-way message. It may be lost, and messages may be reordered across reconnects. */
  send(route: Route, message: Uint8Array): void
  /**
   * Returns the bytes of the one-way messages on a route, other than urgent ones, that are still on their way: those that are neither
   * known to have reached the receiver, nor lost. A sender that repeats a message while this is above 0 may only lengthen the queue.
   */
  backlog(route: Route): number
  onMessage(service: string, channel: string, handler: (from: RemoteNode, message: Uint8Array) => void): void
  /**
   * Sends a request and resolves with the response.
   *
   * @param onUnresponsive called, possibly more than once, if the remote node misses heartbeats while the request is in
   * flight. The request continues and may still succeed, but the caller can try another node in the meantime. A
   * transport that cannot detect this never calls it.
   * @throws TransportError, or the error of the remote handler with its code preserved
   */
  request(route: Route, message: Uint8Array, signal?: AbortSignal, onUnresponsive?: () => void): Promise<Uint8Array>
  /** Registers a request handler. If the handler declares `signal`, it aborts when the caller stops waiting for the response. */
  onRequest(
    service: string,
    channel: string,
    handler: (from: RemoteNode, message: Uint8Array, signal: AbortSignal) => Promise<Uint8Array>,
  ): void
  /**
   * Sends a request and yields its responses, with backpressure. `onUnresponsive` works as in `request`.
   *
   * @param onProgress called with the size of each part of a response as it arrives, so that the caller can tell a slow link from a
   * stall. A transport that receives responses whole need not call it.
   */
  stream(
    route: Route,
    message: Uint8Array,
    signal?: AbortSignal,
    onUnresponsive?: () => void,
    onProgress?: (bytes: number) => void,
  ): AsyncIterable<Uint8Array>
  onStream(
    service: string,
    channel: string,
    handler: (from: RemoteNode, message: Uint8Array, signal: AbortSignal) => AsyncIterable<Uint8Array>,
  ): void
  /** Removes all handlers for a service on a channel. */
  withdraw(service: string, channel: string): void
}
