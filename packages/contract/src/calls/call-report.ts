// The encoding of a typed call. The caller invokes `heddle:call:NAME` with the JSON of the argument, and the callee puts a line with a
// report before its result, or before the message of its refusal.

import type { Secret } from '../invocation/secrets.ts'
import type { Transaction } from '../invocation/transaction.ts'
import { parseJson } from '../values/json.ts'

export const CALL_PREFIX = 'heddle:call:'
/** Follows the argument of a call if that may derive from private data. Then come the JSON of the whole secrets in it, and the digest for salts. */
export const SECRET = 'secret'

const REPORT_PREFIX = 'heddle:report '

/** What a callee has done besides responding. Its caller needs that to refuse what a peer cannot make right. */
export interface Report {
  /** The chaincodes that it has called, at any depth. */
  readonly entered: readonly string[]
  /** Those of them that may have written. */
  readonly written: readonly string[]
  readonly hasWritten: boolean
  readonly hasSecrets: boolean
  /** The digest of the private values that it has read, on which the caller's salts depend. */
  readonly digest?: string
  /** The name of a read that no peer checks again, if it has made one. */
  readonly uncheckedRead?: string | undefined
  /** Whether the schema of the result does not accept its own output, so that the caller's copy cannot check the result either. */
  readonly isTransformed?: boolean
  /** Whether the result comes from private data. */
  readonly isEvaluateOnly?: boolean
  /** The whole private records and transient objects in the result. */
  readonly secrets?: readonly Secret[]
}

export function withReport(transaction: Transaction, text: string, ofResult: Partial<Report> = {}): string {
  const { callees: { entered = [], written = [] } = {}, hasWritten, hasSecrets, uncheckedRead } = transaction
  const { digest } = transaction.salts
  const report: Report = {
    entered: [...entered],
    written: [...written],
    hasWritten,
    hasSecrets,
    digest,
    uncheckedRead,
    ...ofResult,
  }
  return `${REPORT_PREFIX}${JSON.stringify(report)}\n${text}`
}

/** The inverse of `withReport`. The report is undefined if the callee does not know typed calls. */
export function splitReport(response: string): { report: Report | undefined; text: string } {
  const end = response.startsWith(REPORT_PREFIX) ? response.indexOf('\n') : -1
  const report = end < 0 ? undefined : (parseJson(response.slice(REPORT_PREFIX.length, end)) as Report | undefined)
  return { report, text: report === undefined ? response : response.slice(end + 1) }
}
