/** The limits that a peer applies to the messages of one chaincode. */
export interface ProtocolLimits {
  /** Maximum number of concurrent transactions. */
  readonly concurrent: number
  /** Maximum number of unanswered requests per transaction. A shim sends one at a time. */
  readonly pendingRequests: number
  /** Maximum number of timed-out transactions that the chaincode has not completed. Beyond it, the stream is closed. */
  readonly abandoned: number
}

/** Maximum number of records in a write batch or multi-key read, as announced to newer shims. Matches Fabric's defaults. */
export const MAX_BATCH_RECORDS = 1000
