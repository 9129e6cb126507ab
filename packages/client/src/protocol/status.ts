/** The gRPC status codes (grpc/status.proto). */
export const Status = Object.freeze({
  OK: 0,
  CANCELLED: 1,
  UNKNOWN: 2,
  INVALID_ARGUMENT: 3,
  DEADLINE_EXCEEDED: 4,
  NOT_FOUND: 5,
  ALREADY_EXISTS: 6,
  PERMISSION_DENIED: 7,
  RESOURCE_EXHAUSTED: 8,
  FAILED_PRECONDITION: 9,
  ABORTED: 10,
  OUT_OF_RANGE: 11,
  UNIMPLEMENTED: 12,
  INTERNAL: 13,
  UNAVAILABLE: 14,
  DATA_LOSS: 15,
  UNAUTHENTICATED: 16,
})

/**
 * The trailer with Heddle's own form of an error. It is sent only if the request has a header of this name, because some of Fabric's clients
 * accept no more than 8 KiB of trailers.
 */
export const EXACT_ERROR = 'heddle-error-bin'

/** How the status of an evicted unary call begins. Such a call has had no effect, so the client can safely retry. */
export const SHED = 'SERVICE_OVERLOADED: the server has dropped the request, so retry later'

/** The type URL of the detail message in a google.protobuf.Any. */
export const DETAIL_TYPE = 'type.googleapis.com/gateway.ErrorDetail'
