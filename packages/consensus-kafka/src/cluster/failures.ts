import { LogError } from '@heddle/consensus-kit'
import { protocolErrors, protocolErrorsCodesById } from '@platformatic/kafka'
import { KafkaError } from '../errors.ts'
import type { Settings } from './settings.ts'

/** The Kafka error codes that this package handles. */
export const ErrorCode = {
  OFFSET_OUT_OF_RANGE: 1,
  UNKNOWN_TOPIC_OR_PARTITION: 3,
  MESSAGE_TOO_LARGE: 10,
  INVALID_TOPIC_EXCEPTION: 17,
  RECORD_LIST_TOO_LARGE: 18,
  NOT_ENOUGH_REPLICAS: 19,
  TOPIC_AUTHORIZATION_FAILED: 29,
  CLUSTER_AUTHORIZATION_FAILED: 31,
  ILLEGAL_SASL_STATE: 34,
  TOPIC_ALREADY_EXISTS: 36,
  INVALID_REPLICATION_FACTOR: 38,
  INVALID_CONFIG: 40,
  POLICY_VIOLATION: 44,
  UNKNOWN_TOPIC_ID: 100,
} as const

/**
 * The codes that a leader returns before appending anything. Any other code may follow an append, as when the leader is
 * replaced.
 */
const NOTHING_APPENDED = new Set<number>([
  2, // CORRUPT_MESSAGE
  32, // INVALID_TIMESTAMP
  76, // UNSUPPORTED_COMPRESSION_TYPE
  87, // INVALID_RECORD: depends on the topic's settings, which can change at any time
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
])

/** Returns the name and description of a Kafka error code. */
function describeCode(code: number): string {
  const known = protocolErrors[protocolErrorsCodesById[code] ?? '']
  return known === undefined ? `error ${code}` : `${known.id}: ${known.message}`
}

interface ClientError extends Error {
  readonly code?: unknown
  readonly apiCode?: unknown
  readonly serverErrorMessage?: string | null
  readonly errors?: readonly unknown[]
}

/** A broker response with an error code. */
export class ResponseError extends Error {
  readonly apiCode: number

  constructor(code: number, details: string | undefined) {
    super(details === undefined ? describeCode(code) : `${describeCode(code)} ${details}`)
    this.apiCode = code
  }
}

/** Returns the Kafka error code in a client error or in any of its nested errors. */
export function codeOf(error: unknown): number | undefined {
  const { apiCode, errors, cause } = (error ?? {}) as ClientError
  if (typeof apiCode === 'number') return apiCode
  for (const inner of [...(errors ?? []), cause]) {
    const code = inner === undefined ? undefined : codeOf(inner)
    if (code !== undefined) return code
  }
  return undefined
}

/** Joins the messages of a client error and its nested errors. */
export function messageOf(error: unknown): string {
  const { message, serverErrorMessage, errors, cause } = (error ?? {}) as ClientError
  if (typeof serverErrorMessage === 'string') return serverErrorMessage
  const inner = [...(errors ?? []), cause].filter((each) => each !== undefined)
  return [message ?? String(error), ...inner.map(messageOf)]
    .filter((each, i, all) => each !== '' && all.indexOf(each) === i)
    .join(': ')
}

/** Returns whether SASL or TLS failed, in which case neither a retry nor another broker will help. */
export function isAuthFailure(error: unknown): boolean {
  const { code, errors, cause, message } = (error ?? {}) as ClientError
  if (code === 'PLT_KFK_AUTHENTICATION' || message === 'Broker requires TLS.') return true
  if (typeof code === 'string' && /^(CERT_|DEPTH_|SELF_SIGNED|UNABLE_TO_|ERR_TLS_|ERR_SSL_|ERR_OSSL)/.test(code)) return true
  return [...(errors ?? []), cause].some((inner) => inner !== undefined && isAuthFailure(inner))
}

/** Converts a failed append into a LogError whose code shows whether the leader may have appended the records. */
export function appendError(cause: unknown, sent: boolean): LogError {
  if (cause instanceof LogError) return cause as LogError
  const code = codeOf(cause)
  const reason = messageOf(cause)
  if (code === ErrorCode.MESSAGE_TOO_LARGE || code === ErrorCode.RECORD_LIST_TOO_LARGE) {
    return new LogError('LOG_RECORD_TOO_LARGE', `the record is too large for the topic: ${reason}`, {}, { cause })
  }
  if (!sent || (code !== undefined && NOTHING_APPENDED.has(code))) {
    return new LogError('LOG_UNAVAILABLE', `the append failed and nothing was written: ${reason}`, {}, { cause })
  }
  return new LogError('LOG_OUTCOME_UNKNOWN', `the brokers did not confirm the append: ${reason}`, {}, { cause })
}

export const REQUIRED_PERMISSIONS =
  'the principal needs Read, Write, Describe and DescribeConfigs on the topic, and Create if the topic does not exist yet'

/** The client library's message when a broker closes the connection instead of responding. */
const CONNECTION_CLOSED = 'Connection closed'

/** Returns the error for a startup that timed out or failed permanently. */
export function startError(cause: unknown, { brokers, sasl }: Pick<Settings, 'brokers' | 'sasl'>): Error {
  if (cause instanceof KafkaError) return cause
  const code = codeOf(cause)
  const data = { brokers }
  const lacksPermission = code === ErrorCode.TOPIC_AUTHORIZATION_FAILED || code === ErrorCode.CLUSTER_AUTHORIZATION_FAILED
  const denied = isAuthFailure(cause) || lacksPermission
  const reason = messageOf(cause)
  const mayRequireSasl = sasl === undefined && reason === CONNECTION_CLOSED
  const hint = lacksPermission
    ? `; ${REQUIRED_PERMISSIONS}`
    : mayRequireSasl
      ? '; the brokers may require SASL, but the sasl option is missing'
      : ''
  const message = `${brokers.join(', ')}: ${reason}${hint}`
  return new KafkaError(denied ? 'KAFKA_ACCESS_DENIED' : 'KAFKA_UNREACHABLE', message, data, { cause })
}
