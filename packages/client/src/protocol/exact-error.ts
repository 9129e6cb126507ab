// Fabric's statuses cannot express every error, so Heddle's gateway also sends its own form to Heddle's client.

import { checkShape } from '@heddle/api/internal/config/check-shape'
import { decodeTrace } from '@heddle/api/internal/model/trace'
import { utf8Bytes } from '@heddle/api/internal/model/utf8'
import type { StepErrorData } from '../gateway/errors.ts'

interface ExactError {
  readonly code: string
  readonly message?: string
  readonly data?: StepErrorData
}

const TEXT = { type: 'string' } as const
const TEXTS = { type: 'array', items: TEXT } as const
const DETAIL = { node: TEXT, mspId: TEXT, code: TEXT, message: TEXT }
/** The fields of `data` that are sent. Others, such as the peer's channels, are not for a caller that may be unauthenticated. */
export const EXACT_ERROR_DATA = {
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
  properties: { code: TEXT, message: TEXT, data: { type: 'object', properties: EXACT_ERROR_DATA } },
  required: ['code'],
} as const

/** Returns the error in a trailer, or undefined if it is missing or malformed. */
export function readExactError(trailer: Buffer | string | undefined): ExactError | undefined {
  try {
    const error = JSON.parse(String(trailer))
    // A relay sends the error as a problem.
    error.message ??= error.detail
    if (checkShape(SCHEMA, error).length > 0) return undefined
    if (error.data?.trace !== undefined) error.data.trace = decodeTrace(utf8Bytes(JSON.stringify(error.data.trace)))
    return error
  } catch {
    return undefined
  }
}
