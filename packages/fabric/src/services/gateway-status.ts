// The gRPC statuses of Fabric's gateway service (internal/pkg/gateway). Each message starts with Fabric's phrase, because clients match on it.
// Heddle's own explanation follows the phrase, or is in the details. Any error that is not expected here is returned unchanged.

import { ErrorDetail as DetailMessage, Status as FabricStatus, RpcStatus } from '@heddle/api/model'
import { messageOf } from '@heddle/api/utilities'
import { DETAIL_TYPE, Status } from '@heddle/client/protocol'
import { CommitStatusError, EndorseError, EvaluateError, EventsError, GatewayError, HeddleError, SubmitError } from '@heddle/sdk'
import type { ErrorDetail } from '@heddle/sdk/types'
import { GrpcStatus, MAX_MESSAGE_LENGTH } from '../grpc/status.ts'
import { broadcastStatus } from './broadcast.ts'
import { fabricMessage, isOverload, isRejection, isSimulationFailure, lacksChaincode } from './endorser-phrases.ts'
import { MAX_DETAILS_BYTES } from './limits.ts'
import type { ProposalFacts } from './proposal-facts.ts'

/** Returns the `host:port` of a node. */
export type AddressOf = (node: string) => string

const SEE_DETAILS = 'see attached details for more info'
const NO_OWN_ENDORSERS = "no endorsers found in the gateway's organization; retry specifying"
const NO_PLAN = 'no combination of peers can be derived which satisfy the endorsement policy'

/** Fabric: evaluate.go. */
export function evaluateStatus(error: unknown, proposal: ProposalFacts, isTargeted: boolean, addressOf: AddressOf): unknown {
  const { channel, chaincode } = proposal
  if (isUnknownChannel(error)) return new GrpcStatus(Status.UNAVAILABLE, `${noConfig(channel)}: ${messageOf(error)}`)
  if (!(error instanceof EvaluateError)) return otherStatus(error)
  if (error.code === 'EVALUATE_TIMEOUT') return new GrpcStatus(Status.DEADLINE_EXCEEDED, 'evaluate timeout expired')
  const details = endorserFailures(error, proposal)
  const last = details.at(-1)
  if (last === undefined) {
    const noPeers = `no peers available to evaluate chaincode ${chaincode} in channel ${channel}: ${messageOf(error)}`
    const isLimitedToOwnOrg = proposal.hasTransient && !isTargeted
    const message = isLimitedToOwnOrg
      ? `${NO_OWN_ENDORSERS} target organization(s) to protect transient data: ${noPeers}`
      : noPeers
    return withDetails(Status.FAILED_PRECONDITION, message, error.data.details ?? [], addressOf)
  }
  if (error.data.status !== undefined || isRejection(last)) {
    const status = isRejection(last) ? Status.FAILED_PRECONDITION : Status.UNKNOWN
    return withDetails(status, `evaluate call to endorser returned error: ${last.message}`, details, addressOf)
  }
  const status = isSimulationFailure(last) && !details.some(isOverload) ? Status.ABORTED : Status.UNAVAILABLE
  return withDetails(status, `failed to evaluate transaction, ${SEE_DETAILS}`, details, addressOf)
}

/**
 * Fabric: endorse.go.
 *
 * @param named the endorsing organizations that the client named, if any
 */
export function endorseStatus(error: unknown, proposal: ProposalFacts, named: readonly string[], addressOf: AddressOf): unknown {
  if (!(error instanceof EndorseError || isUnknownChannel(error))) return otherStatus(error)
  const { stage, peers, missing, collections, details: all = [] } = error.data as EndorseError['data']
  const explained = (status: number, phrase: string) => withDetails(status, `${phrase}: ${messageOf(error)}`, all, addressOf)
  if (error.code === 'ENDORSE_TIMEOUT')
    return new GrpcStatus(Status.DEADLINE_EXCEEDED, 'endorsement timeout expired while collecting endorsements')
  if (error.code === 'ENDORSE_TRANSIENT_PROTECTED') {
    const phrase = `requires endorsement from organisation(s) that are not in the distribution policy of the private data collection(s): [${(collections as string[]).join(' ')}]; retry specifying trusted endorsing organizations to protect transient data`
    return new GrpcStatus(Status.FAILED_PRECONDITION, phrase)
  }
  // Fabric's gateway does not distinguish peers that are down from peers that do not exist.
  if (peers !== undefined)
    return explained(Status.FAILED_PRECONDITION, `${NO_PLAN}: no peer combination can satisfy the endorsement policy`)
  const details = endorserFailures(error, proposal)
  if (details.length > 0) {
    const message = stage === 'first' ? 'failed to endorse transaction' : 'failed to collect enough transaction endorsements'
    // Fabric answers ABORTED in every case, so its clients cannot tell a busy peer from a refusal. An error without a stage is
    // from the gateway's wait for a lagging peer.
    const isBusy = error.code === 'ENDORSE_UNAVAILABLE' && (stage === undefined || details.some(isOverload))
    return withDetails(isBusy ? Status.UNAVAILABLE : Status.ABORTED, `${message}, ${SEE_DETAILS}`, details, addressOf)
  }
  // What remains are the cases in which Fabric's gateway finds no peer to call.
  if (named.length > 0) {
    const without = (missing as string[] | undefined) ?? (all.length > 0 ? [...new Set(all.map(({ mspId }) => mspId))] : named)
    return explained(Status.UNAVAILABLE, `failed to find any endorsing peers for org(s): ${without.join(', ')}`)
  }
  const isUndefined = isUnknownChannel(error) || all.some(({ code }) => code === 'CHAINCODE_NOT_DEFINED')
  if (proposal.hasTransient && (stage === 'first' || isUndefined))
    return explained(Status.FAILED_PRECONDITION, `${NO_OWN_ENDORSERS} endorsing organization(s) to protect transient data`)
  if (!isUndefined && all.length === 0) return new GrpcStatus(Status.UNAVAILABLE, messageOf(error))
  const reason = isUndefined
    ? `No metadata was found for chaincode ${proposal.chaincode} in channel ${proposal.channel}`
    : 'required chaincodes are not installed on sufficient peers'
  return explained(Status.FAILED_PRECONDITION, `${NO_PLAN}: ${reason}`)
}

/** Fabric: submit.go. */
export function submitStatus(error: unknown, channel: string, addressOf: AddressOf): unknown {
  if (isUnknownChannel(error)) return new GrpcStatus(Status.FAILED_PRECONDITION, `${noConfig(channel)}: ${messageOf(error)}`)
  if (!(error instanceof SubmitError)) return otherStatus(error)
  if (error.code === 'SUBMIT_CHAIN_DIFFERS') return new GrpcStatus(Status.FAILED_PRECONDITION, messageOf(error))
  const { details = [] } = error.data
  // On a BFT channel, one detail without an MSP stands for all consenters. Clients retry this status, which is in vain after a deadline.
  if (details.some(({ mspId, code }) => mspId === '' && code !== 'ORDER_DEADLINE_PASSED')) {
    const phrase = 'insufficient number of orderers could successfully process transaction to satisfy quorum requirement'
    return withDetails(Status.UNAVAILABLE, `${phrase}: ${messageOf(error)}`, details, addressOf)
  }
  if (error.code !== 'SUBMIT_REFUSED')
    return withDetails(
      Status.UNAVAILABLE,
      `no orderers could successfully process transaction: ${messageOf(error)}`,
      details,
      addressOf,
    )
  const status = broadcastStatus(error.cause)
  const name = Object.entries(FabricStatus).find(([, value]) => value === status)![0]
  return withDetails(
    Status.ABORTED,
    `received unsuccessful response from orderer: status=${name}, info=${messageOf(error)}`,
    details,
    addressOf,
  )
}

/** Fabric: commitstatus.go and chaincodeevents.go. Both check the channel's ACL first, which also fails for an unknown channel. */
export function readStatus(error: unknown): unknown {
  if (!(error instanceof HeddleError) || (error instanceof GatewayError && !isUnknownChannel(error))) return otherStatus(error)
  if (error.code === 'LEDGER_BLOCK_PRUNED') return new GrpcStatus(Status.NOT_FOUND, messageOf(error))
  if (error.code === 'EVENTS_WRONG_LEDGER') return new GrpcStatus(Status.FAILED_PRECONDITION, messageOf(error))
  if (error.code === 'COMMIT_STATUS_TIMEOUT') return new GrpcStatus(Status.DEADLINE_EXCEEDED, messageOf(error))
  if (error.duty === 'fix-input')
    return new GrpcStatus(
      Status.PERMISSION_DENIED,
      `failed evaluating policy on signed data during check policy: ${messageOf(error)}`,
    )
  const isFromLedger = error instanceof CommitStatusError || error instanceof EventsError
  return isFromLedger ? new GrpcStatus(Status.ABORTED, messageOf(error)) : otherStatus(error)
}

/** The statuses of errors that have no counterpart in Fabric. */
function otherStatus(error: unknown): unknown {
  if (!(error instanceof HeddleError)) return error
  if (error.duty === 'fix-input') return new GrpcStatus(Status.INVALID_ARGUMENT, messageOf(error))
  return error.duty === 'retry' || error.code.startsWith('PEER_CHANNEL_')
    ? new GrpcStatus(Status.UNAVAILABLE, messageOf(error))
    : error
}

function isUnknownChannel(error: unknown): error is HeddleError & { readonly code: `${string}_UNKNOWN_CHANNEL` } {
  return error instanceof HeddleError && (error.code === 'GATEWAY_UNKNOWN_CHANNEL' || error.code === 'NODE_UNKNOWN_CHANNEL')
}

function noConfig(channel: string): string {
  const name = channel.slice(0, 250)
  return `failed to get config for channel [${name}]: could not get last config for channel ${name}`
}

/** Returns the failures of the peers that Fabric's gateway would have called, in Fabric's words. */
function endorserFailures({ data }: HeddleError, proposal: ProposalFacts): readonly ErrorDetail[] {
  return ((data.details ?? []) as readonly ErrorDetail[])
    .filter((detail) => !lacksChaincode(detail))
    .map((detail) => ({ ...detail, message: fabricMessage(detail, proposal) }))
}

/** Returns a status whose `grpc-status-details-bin` trailer has the error of each node. */
function withDetails(code: number, message: string, details: readonly ErrorDetail[], addressOf: AddressOf): GrpcStatus {
  const cut = (text: string) => Buffer.from(text).toString('utf8', 0, Math.floor(MAX_DETAILS_BYTES / details.length))
  const encoded = details.map(({ node, mspId, message }) => ({
    typeUrl: DETAIL_TYPE,
    value: DetailMessage.encode({ address: addressOf(node), mspId, message: cut(message) }),
  }))
  const status = { code, message: message.slice(0, MAX_MESSAGE_LENGTH), details: encoded }
  return new GrpcStatus(code, message, details.length === 0 ? undefined : RpcStatus.encode(status))
}
