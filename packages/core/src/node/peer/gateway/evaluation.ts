import type { ChaincodeResponse } from '@heddle/api/chaincode-runtime'
import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import { firstResponse } from '@heddle/api/internal/concurrency/first-response'
import { messageOf } from '@heddle/api/utilities'
import type { ProposalCall } from '@heddle/client/internal/gateway/connection'
import { type ErrorDetail, EvaluateError } from '@heddle/client/internal/gateway/errors'
import type { ParsedProposal } from '../../../flow/endorse/proposal.ts'
import type { PeerChannel } from '../peer-channel.ts'
import { transientWithheldMessage } from './endorsement-failures.ts'
import type { Candidate } from './endorsement-plan.ts'
import {
  ChaincodeResponseError,
  canFailOver,
  detailOf,
  type Endorsed,
  type Failed,
  isRetryable,
  isSuccess,
} from './endorser-outcome.ts'

interface Evaluation {
  /** The gateway's peer. */
  readonly peer: PeerChannel
  readonly call: ProposalCall
  readonly proposal: ParsedProposal
  /** The live peers, in order of preference. */
  readonly candidates: readonly Candidate[]
  /** The client's organization. Transient data stays in it, unless the client names organizations. */
  readonly mspId: string
  /** Aborted when the client no longer waits. No further peer is called then. */
}

/**
 * Evaluates a query at the first peer that can. A response of the chaincode is final, and so is the rejection of the proposal. If the peer
 * is down, or its chaincode is missing, crashes or times out, the next peer is tried (Fabric: internal/pkg/gateway/evaluate.go).
 *
 * @throws EvaluateError
 */
export async function evaluateAtAny(evaluation: Evaluation): Promise<ChaincodeResponse> {
  const { peer, call, proposal, mspId } = evaluation
  const { transactionId } = call
  const isLimitedToOwnOrg = proposal.hasTransient && call.organizations === undefined
  const organizations = isLimitedToOwnOrg ? [mspId] : call.organizations
  // The config from before the organization joined does not say reliably whose peer a node is.
  const trusted = proposal.hasTransient && peer.notYetMember !== undefined ? [] : evaluation.candidates
  const candidates = trusted.filter(({ endpoint }) => organizations?.includes(endpoint.mspId) ?? true)
  const failures: Failed[] = []
  const details = (): ErrorDetail[] => failures.map(({ candidate, error }) => detailOf(candidate, error))
  const refusal = ({ candidate, error }: Failed): EvaluateError => {
    const message = `${candidate.endpoint.node}: ${messageOf(error)}`
    return new EvaluateError('EVALUATE_REFUSED', message, { transactionId, details: details() }, { cause: error })
  }
  const answered = await firstResponse<Candidate, Endorsed>({
    nodes: candidates,
    request: async (candidate, onUnresponsive) => ({
      candidate,
      response: await candidate.endpoint.endorse(proposal, true, peer.committed, onUnresponsive),
    }),
    failed: (error, candidate) => {
      failures.push({ candidate, error })
      if (proposal.call?.signal.aborted || !(canFailOver(error) || error instanceof ChaincodeError))
        throw refusal({ candidate, error })
    },
  })
  if (answered !== undefined) {
    const { candidate, response } = answered
    if (isSuccess(response.response)) return response.response!
    const error = new ChaincodeResponseError(response.response)
    const { message, cause } = error
    const data = { transactionId, ...error.data, details: [...details(), detailOf(candidate, error)] }
    throw new EvaluateError('EVALUATE_REFUSED', message, data, cause === undefined ? undefined : { cause })
  }
  // Retrying is pointless only if no peer was merely unavailable.
  if (failures.length > 0 && !failures.some(({ error }) => isRetryable(error))) throw refusal(failures[0]!)
  // A client that names its own organization, as when it queries approvals, has no alternative to a peer that is
  // still catching up.
  const notYetMember = candidates.length === 0 ? peer.notYetMember : undefined
  const all = details()
  if (notYetMember !== undefined)
    all.push({ node: peer.node, mspId: peer.mspId, code: notYetMember.code, message: notYetMember.message })
  const message =
    all.find(({ code }) => code === 'NODE_CATCHING_UP')?.message ??
    (isLimitedToOwnOrg && candidates.length === 0
      ? transientWithheldMessage(call, mspId)
      : `no peer is available to evaluate ${call.chaincode}`)
  throw new EvaluateError('EVALUATE_UNAVAILABLE', message, { transactionId, details: all }, { cause: notYetMember })
}
