import { STATUS_CODES } from 'node:http'
import type { Duplex } from 'node:stream'
import { type Duty } from '@heddle/api/utilities'
import { HeddleError } from '@heddle/sdk'
import type { ErrorDetail } from '@heddle/sdk/types'
import type { FastifyError, FastifyReply } from 'fastify'
import { RestError } from './errors.ts'
import { REQUEST_TIMEOUT_MS } from './limits.ts'

/** An error response in the format of RFC 9457, with Heddle's code and duty. */
export interface Problem {
  readonly title: string
  readonly status: number
  readonly detail: string
  readonly code: string
  readonly duty: Duty
  readonly transactionId?: unknown
  readonly blockNumber?: unknown
  /** The answers of the nodes that failed. */
  readonly details?: unknown
  /** For TRANSACTION_CONFLICT, the key and the transaction that changed it. */
  readonly conflict?: unknown
}

const BY_CODE: ReadonlyMap<string, number> = new Map([
  ['REST_UNAUTHENTICATED', 401],
  ['REST_FORBIDDEN', 403],
  ['REST_BAD_ORIGIN', 403],
  ['ENDORSER_ACCESS_DENIED', 403],
  ['ENDORSER_IDENTITY_EXPIRED', 403],
  ['ENDORSER_IDENTITY_REFUSED', 403],
  ['COMMIT_STATUS_REFUSED', 403],
  ['EVENTS_REFUSED', 403],
  ['REST_NOT_FOUND', 404],
  ['GATEWAY_UNKNOWN_CHANNEL', 404],
  ['CHAINCODE_NOT_DEFINED', 404],
  ['TRANSACTION_CONFLICT', 409],
  ['LEDGER_BLOCK_PRUNED', 410],
  ['TRANSACTION_INVALID', 422],
  ['ENDORSE_REFUSED', 422],
  ['EVALUATE_REFUSED', 422],
  ['REST_IDEMPOTENCY_KEY_REUSED', 422],
  ['REST_OVERLOADED', 429],
  ['GATEWAY_OVERLOADED', 429],
  ['PRIVATE_DATA_UNAVAILABLE', 503],
])

const BY_DUTY: Readonly<Record<Duty, number>> = {
  'fix-input': 400,
  'fix-config': 500,
  'tell-operator': 500,
  'fix-chaincode': 502,
  retry: 503,
  'ask-status': 504,
}

export function problemOf(error: HeddleError, status = statusOf(error)): Problem {
  const { code, duty, message } = error.toJSON()
  const { transactionId, blockNumber, details, conflict } = error.data
  return { title: STATUS_CODES[status]!, status, detail: message, code, duty, transactionId, blockNumber, details, conflict }
}

/** A peer's reason for a refusal, such as a denied ACL, says more than the gateway's code. */
function statusOf({ code, duty, data, cause }: HeddleError): number {
  const [first] = (data.details ?? []) as readonly ErrorDetail[]
  // A chaincode that crashed, timed out or is not installed gave no response, so it has not refused the request.
  const isUnanswered = (code === 'ENDORSE_REFUSED' || code === 'EVALUATE_REFUSED') && data.status === undefined
  const hasFailed = isUnanswered && cause instanceof HeddleError && cause.duty !== 'fix-input'
  return BY_CODE.get(first?.code ?? '') ?? (hasFailed ? BY_DUTY[cause.duty] : BY_CODE.get(code)) ?? BY_DUTY[duty]
}

/** The validator's own message for an unknown name says neither which one it is nor which are allowed. */
function messageOf({ message, validation = [], validationContext }: FastifyError): string {
  const name = validation.find(({ keyword }) => keyword === 'propertyNames')?.params.propertyName
  const allowed = validation[0]?.params.allowedValues ?? ['none']
  if (typeof name !== 'string' || !Array.isArray(allowed)) return message
  return `the ${validationContext} has the unknown name ${JSON.stringify(name.slice(0, 250))}; it may have ${allowed.join(', ')}`
}

/** The errors of Node's HTTP server that have a status of their own. */
const CLIENT_ERRORS: ReadonlyMap<string | undefined, readonly [status: number, detail: string]> = new Map([
  ['ERR_HTTP_REQUEST_TIMEOUT', [408, `the request did not arrive within ${REQUEST_TIMEOUT_MS / 1000} s`]],
  ['HPE_HEADER_OVERFLOW', [431, 'the headers are too large']],
])

/** Answers a request that Node could not read, and closes its connection. There is no reply object for such a request. */
export function refuseConnection(error: NodeJS.ErrnoException, socket: Duplex): void {
  const [status, detail] = CLIENT_ERRORS.get(error.code) ?? [400, 'the request is not valid HTTP']
  const body = JSON.stringify(problemOf(new RestError('REST_BAD_REQUEST', detail), status))
  const headers = `content-type: application/problem+json\r\ncontent-length: ${Buffer.byteLength(body)}\r\nconnection: close`
  if (socket.writable) socket.write(`HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${headers}\r\n\r\n${body}`)
  socket.destroy()
}

/**
 * Answers with a problem. The message of an unexpected error goes only to `report`.
 *
 * @param data a further member of the problem
 */
export function sendProblem(error: unknown, reply: FastifyReply, report: (error: unknown) => void, data?: object): FastifyReply {
  const { statusCode = 500 } = error as FastifyError
  let problem: Problem
  if (error instanceof HeddleError) problem = problemOf(error)
  else if (statusCode < 500) problem = problemOf(new RestError('REST_BAD_REQUEST', messageOf(error as FastifyError)), statusCode)
  else {
    report(error)
    problem = problemOf(new RestError('REST_INTERNAL', 'internal error'))
  }
  if (problem.status === 401) reply.header('www-authenticate', 'Bearer')
  if (problem.status === 429 || problem.status === 503) reply.header('retry-after', '1')
  return reply
    .code(problem.status)
    .type('application/problem+json')
    .send(JSON.stringify({ ...problem, data }))
}
