import type { ChaincodeResponse } from '@heddle/api/chaincode-runtime'
import { type CostContext, costExcess, payloadCost } from '@heddle/api/internal/model/transaction-cost'
import type { ProposalResponse } from '@heddle/api/model'
import { ChaincodeEvent, encodeProposalResponsePayload, encodeTransactionPayload } from '@heddle/api/model'
import { EndorserError } from './errors.ts'
import type { ParsedProposal } from './proposal.ts'
import type { SimulationResults } from './simulator.ts'
import type { Outcome } from './transaction-context.ts'

const NONE = new Uint8Array(0)

/**
 * Returns the response to a simulated proposal, without an endorsement.
 *
 * @param unsigned whether it will not get one
 */
export function respond(
  proposal: ParsedProposal,
  outcome: Outcome,
  results: SimulationResults | undefined,
  unsigned: boolean,
): ProposalResponse {
  const { response } = outcome
  // Fabric includes the unsigned payload for a status of 500 or more, and no payload for 400 to 499.
  const hasPayload = !unsigned && (response.status < 400 || response.status >= 500)
  const payload = hasPayload ? responsePayload(proposal, outcome, results) : NONE
  return { version: 0, timestamp: undefined, response, payload, endorsement: undefined, interest: undefined }
}

/**
 * Refuses a result that orderers would refuse even with a single endorsement, so that the client learns of it before it collects more.
 *
 * @throws EndorserError ENDORSER_RESULT_TOO_COSTLY
 */
export function checkCost(proposal: ParsedProposal, payload: Uint8Array, endorser: Uint8Array, config: CostContext): void {
  const excess = costExcess(
    payloadCost(encodeTransactionPayload(proposal, payload, [{ endorser, signature: NONE }]), config.maxSignatureBytes),
    config,
  )
  if (excess !== undefined) throw new EndorserError('ENDORSER_RESULT_TOO_COSTLY', excess.message, excess.data)
}

/** Encodes the protos.ProposalResponsePayload, which must be identical on every endorser of the transaction. */
function responsePayload(proposal: ParsedProposal, outcome: Outcome, results: SimulationResults | undefined): Uint8Array {
  const { event, response, version } = outcome
  const events =
    event &&
    ChaincodeEvent.encode({
      chaincodeId: proposal.chaincode,
      txId: proposal.txId,
      eventName: event.name,
      payload: event.payload,
    })
  return encodeProposalResponsePayload(proposal.hash, {
    results: results?.bytes ?? NONE,
    events: response.status < 400 ? (events ?? NONE) : NONE,
    response: response as ChaincodeResponse,
    chaincodeId: { name: proposal.chaincode, version },
  })
}
