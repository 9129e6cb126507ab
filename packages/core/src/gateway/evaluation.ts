import type { ChaincodeResponse } from '@heddle/api/chaincode-runtime'
import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import { firstResponse } from '@heddle/api/internal/concurrency/first-response'
import { messageOf } from '@heddle/api/utilities'
import type { ProposalCall } from '@heddle/client/internal/gateway/connection'
import { EvaluateError } from '@heddle/client/internal/gateway/errors'
import type { ParsedProposal } from '../endorse/proposal.ts'
import { during, type Step } from '../extension-points/step-recorder.ts'
import type { PeerChannel } from '../node/peer/peer-channel.ts'
import { transientWithheldMessage } from './endorsement-failures.ts'
import type { Candidate } from './endorsement-plan.ts'
import {
  ChaincodeResponseError,
  canFailOver,
  detailOf,
  detailsOf,
  type Failed,
  isRetryable,
  isSuccess,
  lacksPast,
  lacksPrivateData,
  mayHavePrivateData,
  withMissingData,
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
  readonly step: Step
}

/** Stands for the failure of a peer that was not asked. */
const SKIPPED = new Error('the peer is outside the collection')

/**
 * Evaluates a query at the first peer that can. A response of the chaincode is final, and so is the rejection of the proposal. If the peer
 * is down, or its chaincode is missing, crashes or times out, the next peer is tried (Fabric: internal/pkg/gateway/evaluate.go). So it is if
 * the peer lacks blocks that the query needs. If it lacks private values, the other peers of the collection's members are tried.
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
  const refusal = (decisive: Failed): EvaluateError => {
    const { candidate, error } = decisive
    const data = { transactionId, details: detailsOf(failures, decisive) }
    if (!(error instanceof ChaincodeResponseError))
      return new EvaluateError('EVALUATE_REFUSED', `${candidate.endpoint.node}: ${messageOf(error)}`, data, { cause: error })
    const { cause } = error
    const message = withMissingData(error.message, failures, decisive)
    return new EvaluateError('EVALUATE_REFUSED', message, { ...data, ...error.data }, cause === undefined ? undefined : { cause })
  }
  const answered = await firstResponse<Candidate, ChaincodeResponse>({
    nodes: candidates,
    async request(candidate, onUnresponsive) {
      if (!mayHavePrivateData(candidate, failures)) throw SKIPPED
      const { endpoint } = candidate
      const step = evaluation.step.child('call endorser', endpoint.node)
      const { response } = await during(step, endpoint.endorse(proposal, true, peer.committed, onUnresponsive, step.traceparent))
      if (isSuccess(response)) return response!
      throw new ChaincodeResponseError(response)
    },
    failed: (error, candidate) => {
      if (error === SKIPPED) return
      failures.push({ candidate, error })
      if (proposal.call?.signal.aborted || !(canFailOver(error) || error instanceof ChaincodeError))
        throw refusal({ candidate, error })
    },
  })
  if (answered !== undefined) return answered
  // This cause says more than that some other peer is down, which may have no more blocks either.
  const lacking = failures.find(({ error }) => lacksPast(error))
  if (lacking !== undefined) throw refusal(lacking)
  const all = failures.map(({ candidate, error }) => detailOf(candidate, error))
  const gap = failures.find(({ error }) => lacksPrivateData(error))
  if (gap !== undefined) {
    const advice = isLimitedToOwnOrg
      ? '; to ask the peers of other members, name the organizations that may see the transient data'
      : ''
    const message = `${gap.candidate.endpoint.node}: ${messageOf(gap.error)}${advice}`
    throw new EvaluateError('EVALUATE_UNAVAILABLE', message, { transactionId, details: all }, { cause: gap.error })
  }
  // Retrying is pointless only if no peer was merely unavailable.
  if (failures.length > 0 && !failures.some(({ error }) => isRetryable(error))) throw refusal(failures[0]!)
  // A client that names its own organization, as when it queries approvals, has no alternative to a peer that is
  // still catching up.
  const notYetMember = candidates.length === 0 ? peer.notYetMember : undefined
  if (notYetMember !== undefined)
    all.push({ node: peer.node, mspId: peer.mspId, code: notYetMember.code, message: notYetMember.message })
  const message =
    all.find(({ code }) => code === 'NODE_CATCHING_UP')?.message ??
    (isLimitedToOwnOrg && candidates.length === 0
      ? transientWithheldMessage(call, mspId)
      : `no peer is available to evaluate ${call.chaincode}`)
  throw new EvaluateError('EVALUATE_UNAVAILABLE', message, { transactionId, details: all }, { cause: notYetMember })
}
