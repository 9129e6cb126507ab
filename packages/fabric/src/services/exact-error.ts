// Fabric's statuses cannot express every error, so Heddle's gateway also sends its own form to Heddle's client.

import { decodeTrace } from '@heddle/api/model'
import { HeddleError } from '@heddle/sdk'
import { checkShape } from '@heddle/sdk/host'
import type { StepErrorData } from '@heddle/sdk/types'
import { GrpcStatus } from '../grpc/status.ts'
import { MAX_EXACT_ERROR_BYTES } from './limits.ts'

interface ExactError {
  readonly code: string
  readonly message?: string
  readonly data?: StepErrorData
}

const TEXT = { type: 'string' } as const
const TEXTS = { type: 'array', items: TEXT } as const
const DETAIL = { node: TEXT, mspId: TEXT, code: TEXT, message: TEXT }
/** The fields of `data` that are sent. Others, such as the peer's channels, are not for a caller that may be unauthenticated. */
const DATA = {
  status: { type: 'integer' },
  details: { type: 'array', items: { type: 'object', properties: DETAIL, required: ['node', 'mspId', 'message'] } },
  stage: TEXT,
  difference: { type: 'object' },
  endorsers: TEXTS,
  collections: TEXTS,
  missing: TEXTS,
  mspId: TEXT,
} as const
const SCHEMA = {
  type: 'object',
  properties: { code: TEXT, message: TEXT, data: { type: 'object', properties: DATA } },
  required: ['code'],
} as const

/** Attaches an error to the status that stands for it. Of a large error only the code is sent, and the status has the rest. */
export function withExactError(status: unknown, error: unknown): unknown {
  if (!(status instanceof GrpcStatus && error instanceof HeddleError)) return status
  const { code, message } = error
  const data = Object.fromEntries(Object.keys(DATA).map((name) => [name, error.data[name]]))
  const encode = () => Buffer.from(JSON.stringify({ code, message, data: { ...data, trace } }))
  let { trace } = error.data as StepErrorData
  while (trace?.calls.length && message.length < MAX_EXACT_ERROR_BYTES && encode().length > MAX_EXACT_ERROR_BYTES)
    trace = { ...trace, calls: trace.calls.slice(1), omitted: trace.omitted + 1 }
  const whole = encode()
  status.exactError = whole.length <= MAX_EXACT_ERROR_BYTES ? whole : Buffer.from(JSON.stringify({ code }))
  return status
}

/** Returns the error in a trailer, or undefined if it is missing or malformed. */
export function readExactError(trailer: Buffer | undefined): ExactError | undefined {
  try {
    const error = JSON.parse(String(trailer))
    if (checkShape(SCHEMA, error).length > 0) return undefined
    if (error.data?.trace !== undefined) error.data.trace = decodeTrace(Buffer.from(JSON.stringify(error.data.trace)))
    return error
  } catch {
    return undefined
  }
}
