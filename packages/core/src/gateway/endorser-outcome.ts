// The outcome of a call to one endorser, and what it means for the choice of the next.

import { HeddleError } from '@heddle/api'
import type { ChaincodeResponse } from '@heddle/api/chaincode-runtime'
import { isTransient } from '@heddle/api/internal/model/errors'
import type { ProposalResponse } from '@heddle/api/model'
import { messageOf } from '@heddle/api/utilities'
import { CANNOT_READ_PAST } from '@heddle/client/internal/gateway/advice'
import type { ErrorDetail, StepErrorData } from '@heddle/client/internal/gateway/errors'
import { isUnavailable, NOT_AVAILABLE } from '../private-data/complete-reads.ts'
import type { Candidate } from './endorsement-plan.ts'

export interface Endorsed {
  readonly candidate: Candidate
  readonly response: ProposalResponse
}

export interface Failed {
  readonly candidate: Candidate
  readonly error: unknown
}

/** A chaincode's error response. */
export class ChaincodeResponseError extends Error {
  readonly status: number
  /** Whether a typed contract has found that the peer lacks a part of a key's history. */
  readonly isIncompleteHistory: boolean
  /** What the client's error says of the response. */
  readonly data: Pick<StepErrorData, 'status' | 'trace'>

  constructor(response: ChaincodeResponse | undefined) {
    const options = response?.thrown === undefined ? undefined : { cause: response.thrown }
    super(`chaincode response ${response?.status ?? 500}, ${response?.message ?? 'no response'}`, options)
    this.status = response?.status ?? 500
    this.isIncompleteHistory = response?.status === 500 && response.message.startsWith('[IncompleteHistory] ')
    this.data = { status: this.status, ...(response?.trace && { trace: response.trace }) }
  }
}

/** A peer signs any status below 400, but Fabric's gateway (responseStatus) also treats those below 200 as errors. */
export function isSuccess(response: ChaincodeResponse | undefined): boolean {
  return response !== undefined && response.status >= 200 && response.status < 400
}

/** Returns whether another peer may succeed where this one failed. Not every organization runs every chaincode of a channel. */
export function canFailOver(error: unknown): boolean {
  return isRetryable(error) || lacksData(error) || (error instanceof HeddleError && CANNOT_RUN.has(error.code))
}

/** Returns whether the peer lacks private values that a call reads. Peers of Fabric and of Heddle 0.5 leave it to the chaincode to say so. */
export function lacksPrivateData(error: unknown): boolean {
  if (!(error instanceof ChaincodeResponseError)) return isUnavailable(error)
  return error.message.includes(NOT_AVAILABLE) || error.message.includes(NOT_AT_A_PARTY)
}

/** Returns whether a peer may have the private values that others have lacked, because it belongs to a member of their collections. */
export function mayHavePrivateData({ endpoint }: Candidate, failures: readonly Failed[]): boolean {
  return failures.every(({ error }) => {
    const members = isUnavailable(error) ? error.data.members : undefined
    return !Array.isArray(members) || members.includes(endpoint.mspId)
  })
}

/**
 * Returns the message for a call that `decisive` has ended. If the call has reached another organization for lack of private values, the
 * message says that too, because many chaincodes refuse a client on any other organization's peer.
 */
export function withMissingData(message: string, failures: readonly Failed[], decisive: Failed): string {
  const lacking = failures.find(({ error }) => lacksPrivateData(error))
  if (lacking === undefined || lacksPrivateData(decisive.error)) return message
  const { node, mspId } = lacking.candidate.endpoint
  return mspId === decisive.candidate.endpoint.mspId
    ? message
    : `${message} (${node} could not answer: ${messageOf(lacking.error)})`
}

const lacksData = (error: unknown): boolean => lacksPast(error) || lacksPrivateData(error)

/** Returns whether the peer lacks the blocks that a call needs, or is of a release that cannot read the past. */
export function lacksPast(error: unknown): boolean {
  if (error instanceof ChaincodeResponseError) return error.isIncompleteHistory
  if (!(error instanceof HeddleError)) return false
  return error.code === 'LEDGER_BLOCK_PRUNED' || error.code === 'ENDORSER_FUTURE_BLOCK' || CANNOT_READ_PAST.test(error.message)
}

/**
 * Returns the details of the error for a call that `decisive` has ended. A client takes its reason from the first response of a chaincode
 * among them, so those that another peer has improved on are left out.
 */
export function detailsOf(failures: readonly Failed[], decisive: Failed): ErrorDetail[] {
  const isOutdone = ({ error }: Failed): boolean => lacksData(error) && !lacksData(decisive.error)
  return failures.filter((each) => !isOutdone(each)).map(({ candidate, error }) => detailOf(candidate, error))
}

/** Returns whether the same peer may succeed on a later attempt. A simulation has no effect, so an unknown outcome does not matter. */
export function isRetryable(error: unknown): boolean {
  return isTransient(error) || (error instanceof HeddleError && error.duty === 'tell-operator')
}

/**
 * Returns whether the peer lacks the chaincode. A lagging peer does until it commits the blocks that define and approve
 * the current version.
 */
export function lacksChaincode(error: unknown): boolean {
  return error instanceof HeddleError && LACKS_CHAINCODE.has(error.code)
}

export function isUndistributed(error: unknown): boolean {
  return error instanceof HeddleError && /^PRIVATE_DATA_(NOT_DISTRIBUTED|PEER_BEHIND|PEER_BUSY)$/.test(error.code)
}

/** How a typed contract says that the peer has no copy of a record, because its organization is no party. */
const NOT_AT_A_PARTY = '[InvalidParties] {"problem":"a peer of '

const CANNOT_RUN: ReadonlySet<string> = new Set(['CHAINCODE_NOT_INSTALLED', 'CHAINCODE_NOT_APPROVED'])

const LACKS_CHAINCODE: ReadonlySet<string> = new Set([...CANNOT_RUN, 'CHAINCODE_NOT_DEFINED', 'NODE_CATCHING_UP'])

export function detailOf({ endpoint }: Candidate, error: unknown): ErrorDetail {
  const code = error instanceof HeddleError ? { code: error.code } : {}
  return { node: endpoint.node, mspId: endpoint.mspId, message: messageOf(error), ...code }
}
