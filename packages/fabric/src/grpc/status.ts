import { Status } from '@heddle/client/protocol'

/** An error that ends a call with a status other than OK. Any other error ends it with INTERNAL, and its message is not sent. */
export class GrpcStatus extends Error {
  readonly status: number
  /** A serialized google.rpc.Status for the `grpc-status-details-bin` trailer. */
  readonly details: Uint8Array | undefined
  /** Heddle's own form of the error, for the EXACT_ERROR trailer. */
  exactError?: Uint8Array

  constructor(status: number, message: string, details?: Uint8Array) {
    // A stack trace would keep every object on the stack alive, such as the large request that has evicted this call.
    const { stackTraceLimit } = Error
    Error.stackTraceLimit = 0
    super(message)
    Error.stackTraceLimit = stackTraceLimit
    this.name = 'GrpcStatus'
    this.status = status
    this.details = details
  }
}

export function unknownMethod(path: string): GrpcStatus {
  return new GrpcStatus(Status.UNIMPLEMENTED, `unknown method ${path.slice(0, 200)}`)
}

/** Percent-encodes `%` and everything outside printable ASCII as UTF-8 (gRPC over HTTP/2, "Status-Message"). */
export function encodeMessage(message: string): string {
  let encoded = ''
  // Truncate, because an error that quotes a whole transaction would exceed the header size limit.
  for (const byte of Buffer.from(message.slice(0, MAX_MESSAGE_LENGTH), 'utf8')) {
    encoded +=
      byte >= 0x20 && byte <= 0x7e && byte !== 0x25
        ? String.fromCharCode(byte)
        : `%${byte.toString(16).toUpperCase().padStart(2, '0')}`
  }
  return encoded
}

/** Maximum number of characters of a status message that are sent to the client. */
export const MAX_MESSAGE_LENGTH = 2000
