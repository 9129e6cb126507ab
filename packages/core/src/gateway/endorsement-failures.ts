// The errors that a client receives when endorsement fails.

import { HeddleError } from '@heddle/api'
import { describeLack, describeSubject, type PolicySubject, type RuleView } from '@heddle/api/internal/channel/policy-failure'
import type { ErrorData } from '@heddle/api/utilities'
import { messageOf } from '@heddle/api/utilities'
import type { ProposalCall } from '@heddle/client/internal/gateway/connection'
import { EndorseError, type EndorseStage, type ErrorDetail } from '@heddle/client/internal/gateway/errors'
import type { DirectoryPeer, EndorserEndpoint } from '../node/directory.ts'
import type { PeerChannel } from '../node/peer/peer-channel.ts'
import { type EndorsementDifference, endorsementDifference } from './endorsement-difference.ts'
import type { Candidate } from './endorsement-plan.ts'
import {
  ChaincodeResponseError,
  canFailOver,
  detailOf,
  detailsOf,
  type Endorsed,
  type Failed,
  isRetryable,
  lacksChaincode,
  lacksPrivateData,
  withMissingData,
} from './endorser-outcome.ts'

/**
 * Returns the error for a policy that the live peers cannot satisfy.
 *
 * @param unmet names the policy and the endorsements that it lacks
 * @param missed the unavailable peers that would satisfy it; if there are any, the error is retryable
 * @param collections the collections of which every endorser must be a member
 */
export function unsatisfiableError(
  call: ProposalCall,
  live: readonly Candidate[],
  unmet: { readonly subject: PolicySubject; readonly rule: RuleView | undefined },
  missed: readonly DirectoryPeer[],
  collections: readonly string[],
): EndorseError {
  const { transactionId, channel } = call
  const message = `the live peers of ${channel} cannot satisfy the endorsement policy of ${describeSubject(unmet.subject)}`
  const lack = unmet.rule === undefined ? '' : `: ${describeLack(unmet.rule)}`
  const restriction =
    collections.length === 0
      ? ''
      : `; only members of the private data collections that the transaction uses (${collections.join(', ')}) can endorse it`
  const peers = live.map(({ endpoint }) => endpoint.node)
  if (missed.length === 0)
    return new EndorseError('ENDORSE_POLICY_UNSATISFIABLE', message + lack + restriction, { transactionId, peers })
  const details = missed.map(({ node, mspId }) => ({ node, mspId, message: 'is unavailable' }))
  const names = missed.map(({ node }) => node).join(', ')
  return new EndorseError(
    'ENDORSE_UNAVAILABLE',
    `${message} without ${names}${lack}${restriction}; try again when the missing peers are available`,
    {
      transactionId,
      peers,
      details,
    },
  )
}

/**
 * Returns the error for transient data without an endorser in the client's organization. As in Fabric, no other
 * organization is tried.
 */
export function transientWithheldError(call: ProposalCall, mspId: string): EndorseError {
  const data = { transactionId: call.transactionId, mspId, stage: 'first', details: [] } as const
  return new EndorseError('ENDORSE_UNAVAILABLE', transientWithheldMessage(call, mspId), data)
}

export function transientWithheldMessage({ channel }: ProposalCall, mspId: string): string {
  return `no peer of ${mspId} is available on ${channel}; retry, or name the endorsing organizations that may see the transient data`
}

/** Returns the error for a policy that only peers outside the written collections can satisfy, which must not see the transient data. */
export function transientProtectedError(
  { transactionId }: ProposalCall,
  collections: readonly string[],
  outsiders: readonly string[],
): EndorseError {
  const missing = [...new Set(outsiders)]
  const message = `the endorsement policy needs organizations that are not members of ${collections.join(', ')}, such as ${missing.join(' and ')}; name the endorsing organizations that may see the transient data`
  return new EndorseError('ENDORSE_TRANSIENT_PROTECTED', message, { transactionId, collections, missing })
}

/** Returns the error for a policy that the parties of a transaction's private records cannot satisfy among themselves. */
export function noPartyError({ transactionId, chaincode }: ProposalCall, outsiders: readonly string[]): EndorseError {
  const missing = [...new Set(outsiders)]
  const problem = `the transaction needs the endorsement of ${missing.join(' and ')}, which would have to see a private record of which it is not a party`
  const advice = `write the records of different parties in separate transactions. If the call writes public data or nothing, or reaches the table through another contract, give ${chaincode} and the contracts that it calls endorsement policies that the parties can satisfy`
  return new EndorseError('ENDORSE_POLICY_UNSATISFIABLE', `${problem}; ${advice}`, { transactionId, missing })
}

/**
 * Returns the lagging endpoints whose chaincode rejected the proposal, or that do not have the chaincode. A peer is left out if the
 * chaincode of an up-to-date peer of its organization rejected the proposal too.
 */
export function rejectedBy(lagging: readonly EndorserEndpoint[], error: unknown): readonly EndorserEndpoint[] {
  if (!(error instanceof EndorseError)) return []
  const { cause } = error
  // A lagging peer may not know an organization that a key-level policy names.
  const refusesPolicy = cause instanceof HeddleError && cause.code === 'ENDORSER_BAD_KEY_POLICY'
  if (!(cause instanceof ChaincodeResponseError || lacksChaincode(cause) || refusesPolicy)) return []
  const details = error.data.details as readonly ErrorDetail[]
  const confirmed = details.filter(({ node, code }) => code === undefined && !lagging.some((each) => each.node === node))
  return lagging.filter(
    ({ node, mspId }) => details.some((detail) => detail.node === node) && !confirmed.some((detail) => detail.mspId === mspId),
  )
}

/**
 * Returns the error for endorsers that disagree and do not reach the same height on another channel, so the cause
 * cannot be determined.
 */
export function heightMismatchError(
  { transactionId }: ProposalCall,
  channel: string,
  peers: readonly EndorserEndpoint[],
): EndorseError {
  const details = peers.map(({ node, mspId, height = 0 }) => ({
    node,
    mspId,
    message: `has committed ${height} blocks of channel ${channel}`,
  }))
  const message = `endorsers disagree and did not reach the same height on channel ${channel}, which the chaincode may have read`
  return new EndorseError('ENDORSE_UNAVAILABLE', message, { transactionId, details })
}

/** Returns the error for endorsers that read different versions, and then did not all report their height in time. */
export function unsettledError({ transactionId }: ProposalCall, peers: readonly EndorserEndpoint[]): EndorseError {
  const details = peers.map(({ node, mspId, height = 0 }) => ({ node, mspId, message: `last reported ${height} blocks` }))
  const message = 'endorsers read different versions of the state, and one of them is too slow to report its height'
  return new EndorseError('ENDORSE_UNAVAILABLE', message, { transactionId, details })
}

const DIFFERS: Readonly<Record<EndorsementDifference['kind'], string>> = {
  proposal: 'the proposal',
  response: 'the response',
  event: 'the event',
  version: 'the version',
  read: 'a read',
  range: 'a range',
  write: 'a write',
  chaincode: 'the chaincode',
  other: 'the results',
}

/** @param difference that between the first endorser and the first that differs from it */
export function disagreementError(
  { transactionId }: ProposalCall,
  endorsed: readonly Endorsed[],
  difference: EndorsementDifference,
): EndorseError {
  const first = endorsed[0]!.response.payload
  return new EndorseError('ENDORSERS_DISAGREE', describeDifference(transactionId, difference), {
    transactionId,
    difference,
    endorsers: endorsed.map(({ candidate }) => candidate.endpoint.node),
    details: endorsed
      .filter(({ response }) => Buffer.compare(response.payload, first) !== 0)
      .map(({ candidate: { endpoint }, response }) => ({
        node: endpoint.node,
        mspId: endpoint.mspId,
        code: 'ENDORSERS_DISAGREE',
        message: describeDifference(transactionId, endorsementDifference(first, response.payload)),
      })),
  })
}

function describeDifference(
  transactionId: string,
  { kind, namespace, collection, key, first, second }: EndorsementDifference,
): string {
  const location =
    collection === undefined
      ? key === undefined
        ? ''
        : ` key ${JSON.stringify(key)}`
      : `, private collection ${collection}, the key with hash ${key}`
  const where = namespace === undefined ? '' : ` of ${namespace}${location}`
  return `endorsers of ${transactionId} disagree in ${DIFFERS[kind]}${where}: ${first} against ${second}`
}

export function endorseFailedError(call: ProposalCall, stage: EndorseStage, failures: readonly Failed[]): EndorseError {
  const final =
    failures.find(({ error }) => !canFailOver(error)) ??
    failures.find(({ error }) => lacksPrivateData(error)) ??
    failures.find(({ error }) => !isRetryable(error)) ??
    failures[0]!
  const details = detailsOf(failures, final)
  const disagrees = detailOf(final.candidate, final.error).code === 'CHAINCODE_NOT_DETERMINISTIC'
  const code = isRetryable(final.error) ? 'ENDORSE_UNAVAILABLE' : disagrees ? 'ENDORSERS_DISAGREE' : 'ENDORSE_REFUSED'
  const status = final.error instanceof ChaincodeResponseError ? final.error.data : costOf(final.error)
  return new EndorseError(
    code,
    withMissingData(`${final.candidate.endpoint.node}: ${messageOf(final.error)}`, failures, final),
    { transactionId: call.transactionId, stage, details, ...status },
    { cause: final.error },
  )
}

function costOf(error: unknown): ErrorData {
  if (!(error instanceof HeddleError) || error.code !== 'ENDORSER_RESULT_TOO_COSTLY') return {}
  const { cost, maximum, largestPart } = error.data
  return { code: error.code, cost, maximum, largestPart }
}

/**
 * Returns the error for a channel without a usable peer. A peer that has not yet committed the block that adds its
 * organization is not usable.
 */
export function noMemberPeerError({ channel, transactionId }: ProposalCall, { committed }: PeerChannel): EndorseError {
  const message = `no live peer of ${channel} belongs to an organization that was a member at block ${committed - 1}`
  return new EndorseError('ENDORSE_UNAVAILABLE', message, { transactionId, details: [] })
}
