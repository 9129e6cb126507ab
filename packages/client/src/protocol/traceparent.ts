// A request's trace context travels in a field beside its signed parts. Fabric's peers, and nodes and relays of 0.5, ignore that field.

import { concatBytes } from '@heddle/api/internal/model/bytes'
import { decoded } from '@heddle/api/internal/model/protobuf/errors'
import { string } from '@heddle/api/internal/model/protobuf/field'
import { message } from '@heddle/api/internal/model/protobuf/message'

const TraceContext = message('heddle.TraceContext', { traceparent: string(1001) })

export function withTraceparent(request: Uint8Array, traceparent: string | undefined): Uint8Array {
  return traceparent === undefined ? request : concatBytes(request, TraceContext.encode({ traceparent }))
}

/** A malformed field does not fail its request. The result still has to be checked, as `withRemoteParent` does. */
export function traceparentIn(request: Uint8Array): string | undefined {
  return decoded(() => TraceContext.decode(request).traceparent) || undefined
}
