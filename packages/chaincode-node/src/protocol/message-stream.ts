/** One end of a bidirectional message stream to a chaincode. It may be a gRPC call, a pipe, or in memory. */
export interface MessageStream {
  /** Sends a message. Returns false under back-pressure; the caller should then wait for `drained`. */
  send(message: Uint8Array): boolean
  /** Resolves when the send buffer has drained or the stream has ended. */
  drained(): Promise<void>
  /** Stops reading until `resume`, which closes the remote side's flow-control window. */
  pause(): void
  resume(): void
  /** Sets whether the stream keeps the peer's process alive. */
  hold?(alive: boolean): void
  /** Ends the stream. With an error, it is aborted immediately. */
  end(error?: unknown): void
}
