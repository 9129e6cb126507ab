import type { Reservation, Tenant } from '@heddle/api/utilities'
import type { ProblemList } from '@heddle/client/protocol'
import type { Cancellation } from '@heddle/sdk/host'

/** What the calls of one session share. */
export interface SessionState {
  /** Random bytes that the client has received, and that no other session has. */
  readonly nonce: Uint8Array
  /** By channel, the serialized identity whose key the client has proved to hold. That identity may have expired or been revoked since. */
  readonly identities: Map<string, Uint8Array>
}

/** A call, as seen by its handler. */
export interface Call {
  /** Undefined for an ordinary call. */
  readonly session?: SessionState
  /** Aborted when the client cancels, its deadline passes, its connection breaks, or the server stops. */
  readonly signal: AbortSignal
  /** The same without the cost of a signal. */
  readonly cancellation: Cancellation
  /** Whether the request has the header {@link ALLOW_CONFLICTS}. */
  readonly allowsConflicts: boolean
  /** The W3C trace context in the request's headers. */
  readonly traceparent?: string | undefined
  /** Tells the client what a slow call is waiting for, if the client can receive that. */
  readonly problems?: ProblemList | undefined
  /** Whether the client is Heddle's own, which asks for the exact form of errors. */
  readonly wantsExactError: boolean
  /** The milliseconds until the client's deadline, or Infinity. */
  readonly timeLeft: number
  /** The certificate whose key the client has proved to hold, in DER. Its issuer is verified only under mutual TLS. */
  readonly clientCertificate: Uint8Array | undefined
  /** The client's address, used for logs and limits. */
  readonly remoteAddress: string
  /**
   * Marks the call as waiting on behalf of an authenticated client, so that it no longer counts as active. If too many
   * calls wait, one call of the client that has the most fails like a call over the limit.
   */
  markWaiting(client: Tenant): void
  /** Whether no request on the call's connection has been authenticated yet. */
  readonly isAnonymous: boolean
  /**
   * Charges this call, and later calls on its connection, to a client whose signature has been verified.
   *
   * @throws GrpcStatus if that client has used its share of the method's active calls or of the memory, or if a unary call has ended
   */
  identify(client: Tenant): void
  /**
   * Checks that a unary response of about this size would be sent. Encoding a large one takes long, and is wasted otherwise.
   *
   * @throws GrpcStatus if the call has ended, or if its caller has used its share of the unread responses
   */
  checkResponse(bytes: number): void
  /**
   * Counts a refusal in the node's metrics.
   *
   * @param limit the name of the limit
   */
  countRefusal(limit: string): void
}

/** A method with one request and one response. The handler throws GrpcStatus to end the call with that status. */
export interface UnaryMethod {
  readonly kind: 'unary'
  /**
   * Maximum number of active calls across all connections, and separately of waiting calls. Further calls end with
   * Fabric's "too many requests". Default: only the server's limits apply.
   */
  readonly concurrency?: number
  /** The setting that determines `concurrency`, for the metric of refusals. Default: `grpc.concurrency`. */
  readonly setting?: string
  handle(request: Uint8Array, call: Call): Promise<Uint8Array>
}

/** The server's end of a stream, as seen by its handler. */
export interface StreamCall extends Call {
  /** Sends a message. Returns false under back-pressure; the handler should then wait for `drained`. */
  send(message: Uint8Array): boolean
  /** Resolves when the send buffer has drained and it is the caller's turn, or when the call has ended. */
  drained(): Promise<void>
  /** Calls `start` in the caller's turn, unless the call has ended by then. See {@link Reservation.inTurn}. */
  inTurn: Reservation['inTurn']
  /** Counts a message against the caller's memory, which may end the call, until the returned function is called. */
  retain(bytes: number): () => void
  /** Stops reading until `resume`, which closes the client's flow-control window. */
  pause(): void
  resume(): void
  /** Ends the call with status OK, or with the status of an error. */
  end(error?: unknown): void
}

/** Receives the messages of a stream. */
export interface StreamReceiver {
  /** Handles a client message. An exception ends the call. */
  message(message: Uint8Array): void
  /** Called when the client has finished sending. It may still be reading. */
  halfClosed(): void
  /** Called when the server begins to stop. It ends the stream after a grace period. */
  serverStopping?(): void
}

/** A bidirectional streaming method. */
export interface StreamMethod {
  readonly kind: 'stream'
  /** Maximum number of concurrent streams across all connections. Streams count as waiting calls. */
  readonly concurrency?: number
  /** As for a unary method. */
  readonly setting?: string
  open(call: StreamCall): StreamReceiver
}

/** A stream that carries calls of unary methods, as the client's protocol/session.ts describes. */
export interface SessionMethod extends Pick<StreamMethod, 'concurrency' | 'setting'> {
  readonly kind: 'session'
  /** By path. A method that the server also serves directly has one concurrency limit for both ways. */
  readonly methods: Readonly<Record<string, UnaryMethod>>
}

/** A method of a gRPC service. */
export type Method = UnaryMethod | StreamMethod | SessionMethod

/** Methods by path, `/package.Service/Method`. */
export type Methods = Readonly<Record<string, Method>>
