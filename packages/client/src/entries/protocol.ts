// `@heddle/client/protocol` is internal: what the servers of `@heddle/fabric` and `@heddle/rest` share with the client. It does not load gRPC.

export { withKey } from '../connect/signer-key.ts'
export type { ProblemList } from '../gateway/connection.ts'
export { DEFAULT_TIMEOUTS } from '../gateway/options.ts'
export { formatPosition } from '../gateway/position.ts'
export { checkSubmittable } from '../gateway/prepared-transaction.ts'
export { recordedIn, SERVER, type SubmitServer } from '../gateway/recorded-transaction.ts'
export { withRemoteParent } from '../gateway/spans.ts'
export { EXACT_ERROR_DATA } from '../protocol/exact-error.ts'
export {
  HEARTBEAT_INTERVAL_MS,
  MAX_BATCH_BYTES,
  MAX_BATCH_RECORDS,
  MAX_RECORD_BYTES,
  STREAM_WINDOW_BYTES,
} from '../protocol/limits.ts'
export { PollRequest, PollResponse } from '../protocol/poll.ts'
export { seenIn } from '../protocol/seen.ts'
export {
  ALLOW_CONFLICTS,
  EventsProgress,
  IDENTIFY,
  IdentityProof,
  PROVE_IDENTITY,
  proofMessage,
  RequestBatch,
  RequestRecord,
  ResponseBatch,
  ResponseRecord,
  SESSION,
  SessionCall,
} from '../protocol/session.ts'
export { DETAIL_TYPE, EXACT_ERROR, SHED, Status } from '../protocol/status.ts'
export { traceparentIn } from '../protocol/traceparent.ts'
