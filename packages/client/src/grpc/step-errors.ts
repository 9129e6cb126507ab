// Turns a failed call into the error that a network in the process throws. The phrases are those of Fabric's internal/pkg/gateway.
import type { ServiceError } from '@grpc/grpc-js'
import { errorCatalog, type HeddleError, messageOf } from '@heddle/api/internal/model/errors'
import { Status as FabricStatus } from '@heddle/api/internal/model/messages/common'
import { ErrorDetail as DetailMessage } from '@heddle/api/internal/model/messages/gateway'
import { RpcStatus } from '@heddle/api/internal/model/messages/well-known'
import { decoded } from '@heddle/api/internal/model/protobuf/errors'
import { CANNOT_READ_PAST } from '../gateway/advice.ts'
import type { ErrorDetail, StepErrorData } from '../gateway/errors.ts'
import {
  CommitStatusError,
  EndorseError,
  EvaluateError,
  EventsError,
  GatewayError,
  NOT_REACHED,
  SubmitError,
} from '../gateway/errors.ts'
import { readExactError } from '../protocol/exact-error.ts'
import { DETAIL_TYPE, EXACT_ERROR, SHED, Status } from '../protocol/status.ts'

interface Failure {
  /** The gRPC status. */
  readonly status: number
  readonly message: string
  readonly details: readonly ErrorDetail[]
}

// The patterns are anchored, because a chaincode's own message may contain any phrase.
const CHAINCODE_RESPONSE = /^chaincode response (-?\d+), /
const UNKNOWN_CHANNEL = /^failed to get config for channel/
/** The details with which an endorser refuses a proposal for good. */
const REFUSED_PROPOSAL =
  /^(rpc error: code = Unknown desc = )?(chaincode response |error validating proposal|duplicate transaction|request unauthorized|failed evaluating policy|make sure the chaincode|error in simulation: (?!failed to execute transaction \w+: could not launch|failed to distribute))/
const NOT_FORWARDED = /^(no orderer nodes available|too many requests for)/
/** grpc-js's phrases for a call that it has not sent. It also uses the first for a failed handshake. */
export const NOT_CONNECTED = /^(No connection established|Name resolution failed)/
const OVERLOADED = /^(too many requests for|SERVICE_OVERLOADED)/
/** The phrases of Heddle and of Fabric for a request above their size limit. Whoever endorsed a transaction chose its size. */
const TOO_LARGE = /^(a message of \d+ bytes is over the limit|grpc: received message larger than max)/
/** Fabric's phrases for an orderer that has not answered a peer. */
const NOT_REACHED_BY_FABRIC = /rpc error: code = (Unavailable|DeadlineExceeded)/
const REFUSALS: readonly number[] = [
  Status.INVALID_ARGUMENT,
  Status.NOT_FOUND,
  Status.PERMISSION_DENIED,
  Status.FAILED_PRECONDITION,
  Status.ABORTED,
  Status.UNIMPLEMENTED,
  Status.UNAUTHENTICATED,
]

/** Returns whether a gRPC status says that a request was refused. After any other, an orderer may have accepted a transaction. */
export function isRefusal(status: number): boolean {
  return REFUSALS.includes(status)
}

function refusesProposal({ status, details }: Failure): boolean {
  return details.length === 0 ? isRefusal(status) : details.some(({ message }) => REFUSED_PROPOSAL.test(message))
}

/** For a read, ABORTED reports a failure of the ledger. */
const refusesRead = ({ status }: Failure): boolean => isRefusal(status) && status !== Status.ABORTED

function evaluateCode(failure: Failure): EvaluateError['code'] {
  if (failure.status === Status.DEADLINE_EXCEEDED) return 'EVALUATE_TIMEOUT'
  return refusesProposal(failure) ? 'EVALUATE_REFUSED' : 'EVALUATE_UNAVAILABLE'
}

function endorseCode(failure: Failure): EndorseError['code'] {
  const { status, message, details } = failure
  if (status === Status.DEADLINE_EXCEEDED) return 'ENDORSE_TIMEOUT'
  if (details.some((each) => each.message.startsWith('ProposalResponsePayloads do not match'))) return 'ENDORSERS_DISAGREE'
  if (message.startsWith('requires endorsement from')) return 'ENDORSE_TRANSIENT_PROTECTED'
  if (message.startsWith('failed to select a set of endorsers')) return 'ENDORSE_UNAVAILABLE'
  if (message.startsWith('no combination of peers'))
    return message.includes('No metadata was found') ? 'ENDORSE_REFUSED' : 'ENDORSE_POLICY_UNSATISFIABLE'
  return refusesProposal(failure) ? 'ENDORSE_REFUSED' : 'ENDORSE_UNAVAILABLE'
}

function submitCode({ status, message }: Failure): SubmitError['code'] {
  if (isRefusal(status) || TOO_LARGE.test(message)) return 'SUBMIT_REFUSED'
  const isUnsent = NOT_FORWARDED.test(message) || NOT_CONNECTED.test(message) || message.startsWith(SHED)
  return isUnsent ? 'SUBMIT_UNAVAILABLE' : 'OUTCOME_UNKNOWN'
}

function statusCode(failure: Failure): CommitStatusError['code'] {
  if (failure.status === Status.DEADLINE_EXCEEDED) return 'COMMIT_STATUS_TIMEOUT'
  return refusesRead(failure) ? 'COMMIT_STATUS_REFUSED' : 'COMMIT_STATUS_UNAVAILABLE'
}

const STEPS = {
  evaluate: [EvaluateError, evaluateCode],
  endorse: [EndorseError, endorseCode],
  submit: [SubmitError, submitCode],
  commitStatus: [CommitStatusError, statusCode],
  events: [EventsError, (failure: Failure) => (refusesRead(failure) ? 'EVENTS_REFUSED' : 'EVENTS_UNAVAILABLE')],
} as const

export type Step = keyof typeof STEPS

/**
 * Returns the error of a step. A peer can choose only among the codes of that step, and a malformed response counts as none.
 *
 * @param cause gRPC's error, or whatever signing the request or decoding the response threw
 */
export function stepError(step: Step, cause: unknown, peer: string, transactionId?: string): HeddleError {
  const [Family, codeOf] = STEPS[step]
  // A signer's failure has the duty `retry`, which is wrong once the transaction has been submitted.
  const isOwn = cause instanceof Family || (cause instanceof GatewayError && !(step === 'commitStatus' && cause.duty === 'retry'))
  if (isOwn) return cause
  const { code: status, details: message = messageOf(cause), metadata } = cause as Partial<ServiceError>
  const details = detailsOf(cause as Partial<ServiceError>)
  const exact = readExactError(metadata?.get(EXACT_ERROR)[0] as Buffer | undefined)
  if (exact?.code === 'GATEWAY_UNKNOWN_CHANNEL' || UNKNOWN_CHANNEL.test(message))
    return new GatewayError('GATEWAY_UNKNOWN_CHANNEL', `${peer}: ${exact?.message ?? message}`, { channels: [] }, { cause })
  const isExact = exact !== undefined && errorCatalog.get(exact.code)?.family === Family.family.at(-1)
  const code = isExact ? exact.code : codeOf({ status: Number(status), message, details })
  const response = details.find((each) => CHAINCODE_RESPONSE.test(each.message))
  const refusal = response ?? details.find((each) => REFUSED_PROPOSAL.test(each.message))
  const reason = refusal ??
    details.at(-1) ?? {
      node: peer,
      message: NOT_CONNECTED.test(message) ? `${message} (check the address and \`tls\`)` : message,
    }
  const data = {
    details,
    ...(response && { status: Number(CHAINCODE_RESPONSE.exec(response.message)![1]) }),
    ...exact?.data,
    ...(transactionId && { transactionId }),
  }
  return new Family(code as never, exact?.message ?? `${reason.node}: ${reason.message}`, data, { cause })
}

/** Returns whether a call failed before it was sent. */
export function isNotConnected(cause: unknown): boolean {
  return NOT_CONNECTED.test((cause as Partial<ServiceError>).details ?? '')
}

/** Returns whether a step failed because the peer is down or reaches no orderer. An orderer that turns a transaction down was reached. */
export function isOutage(error: HeddleError): boolean {
  const { code, cause, data } = error
  if (isNotConnected(cause ?? {})) return true
  if (isOverload(error) || (cause as Partial<ServiceError> | undefined)?.details?.startsWith(SHED)) return false
  const { details = [] } = data as StepErrorData
  if (code !== 'SUBMIT_UNAVAILABLE' && (code !== 'OUTCOME_UNKNOWN' || details.length === 0)) return false
  // A detail without an MSP stands for all consenters of a BFT channel, and its message has their words, which may be lies.
  return details.every(({ code, mspId, message }) =>
    code ? NOT_REACHED.test(code) : mspId !== '' && NOT_REACHED_BY_FABRIC.test(message),
  )
}

/** Returns whether the stream or connection of a call broke. A status that a server has sent comes with headers. */
export function isLost(cause: unknown): boolean {
  const { metadata, code } = cause as Partial<ServiceError>
  const isUnanswered = metadata !== undefined && Object.keys(metadata.getMap()).length === 0
  return isUnanswered && code !== Status.DEADLINE_EXCEEDED && !isNotConnected(cause)
}

/** Returns whether a step failed because the peer's server, or each node behind it, is at a limit. */
export function isOverload({ cause, data }: HeddleError): boolean {
  const { details = [] } = data as StepErrorData
  if (details.length > 0 && details.every(({ code }) => code?.endsWith('_OVERLOADED'))) return true
  return OVERLOADED.test((cause as Partial<ServiceError> | undefined)?.details ?? '')
}

/** Returns whether a peer has refused to deliver blocks because it lacks them, or the whole channel. */
export function isNotFound(error: unknown): boolean {
  return error instanceof EventsError && error.data.status === FabricStatus.NOT_FOUND
}

/** Returns whether a query has failed because the peer is Fabric's, or of a release that cannot read the past. */
export function cannotReadPast(error: HeddleError): boolean {
  return error instanceof EvaluateError && error.data.status === undefined && CANNOT_READ_PAST.test(error.message)
}

/** The error of a step at one of a gateway's peers. */
export interface PeerFailure {
  readonly peer: { readonly name: string; readonly mspId: string }
  readonly error: HeddleError
}

/** Returns a line that names the peer and says what it did. */
export function describe({ peer: { name }, error: { message } }: PeerFailure): string {
  return message.startsWith(`${name}: `) ? message : `${name}: ${message}`
}

/** Returns the error of a step that no peer has completed. It lists what each one did. */
export function noPeerError(step: Step, failures: readonly PeerFailure[]): HeddleError {
  const last = [...new Map(failures.map((each) => [each.peer, each])).values()]
  // An unknown outcome stays unknown, and a position stays lost if no peer has served it. Another refusal counts only if all peers agree.
  const { error } =
    failures.find((each) => each.error.code === 'OUTCOME_UNKNOWN' || each.error.code === 'EVENTS_WRONG_LEDGER') ??
    last.find((each) => each.error.duty !== 'fix-input') ??
    last[0]!
  if (error.duty === 'fix-input' || (last.length === 1 && error === last[0]!.error)) return error
  const details = last.flatMap(({ peer, error: { data, message } }) => {
    const { details = [] } = data as StepErrorData
    return details.length > 0 ? details : [{ node: peer.name, mspId: peer.mspId, message }]
  })
  const summary = error.code === 'OUTCOME_UNKNOWN' ? 'the transaction may have been ordered' : 'no peer could serve the call'
  const message = [`${summary}:`, ...last.map(describe)].join('\n  ')
  return new STEPS[step][0](error.code as never, message, { ...error.data, details }, { cause: error.cause })
}

/** Returns the error code that a Heddle peer sent with a failed call. Undefined for Fabric's peers, and for a code that is not in the catalog. */
export function exactCodeOf({ metadata }: Partial<ServiceError>): string | undefined {
  const exact = readExactError(metadata?.get(EXACT_ERROR)[0] as Buffer | undefined)
  return exact !== undefined && errorCatalog.has(exact.code) ? exact.code : undefined
}

/** Returns the errors of the nodes behind a gateway, in Fabric's form. */
export function detailsOf({ metadata }: Partial<ServiceError>): ErrorDetail[] {
  return decoded(() => detailsIn(metadata?.get('grpc-status-details-bin')[0] as Buffer | undefined)) ?? []
}

function detailsIn(trailer: Uint8Array = new Uint8Array(0)): ErrorDetail[] {
  return RpcStatus.decode(trailer)
    .details.filter(({ typeUrl }) => typeUrl === DETAIL_TYPE)
    .map(({ value }) => DetailMessage.decode(value))
    .map(({ address, mspId, message }) => ({ node: address, mspId, message }))
}
