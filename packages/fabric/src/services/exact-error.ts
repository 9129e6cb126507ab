import { EXACT_ERROR_DATA } from '@heddle/client/protocol'
import { HeddleError } from '@heddle/sdk'
import type { StepErrorData } from '@heddle/sdk/types'
import { GrpcStatus } from '../grpc/status.ts'
import { MAX_EXACT_ERROR_BYTES } from './limits.ts'

/** Attaches an error to the status that stands for it. Of a large error only the code is sent, and the status has the rest. */
export function withExactError(status: unknown, error: unknown): unknown {
  if (!(status instanceof GrpcStatus && error instanceof HeddleError)) return status
  const { code, message } = error.toJSON()
  const data = Object.fromEntries(Object.keys(EXACT_ERROR_DATA).map((name) => [name, error.data[name]]))
  const encode = () => Buffer.from(JSON.stringify({ code, message, data: { ...data, trace } }))
  let { trace } = error.data as StepErrorData
  while (trace?.calls.length && message.length < MAX_EXACT_ERROR_BYTES && encode().length > MAX_EXACT_ERROR_BYTES)
    trace = { ...trace, calls: trace.calls.slice(1), omitted: trace.omitted + 1 }
  const whole = encode()
  status.exactError = whole.length <= MAX_EXACT_ERROR_BYTES ? whole : Buffer.from(JSON.stringify({ code }))
  return status
}
