import { decoded, type Input, ProposalResponse, SignedProposal } from '@heddle/api/model'
import { messageOf } from '@heddle/api/utilities'
import { Status } from '@heddle/client/protocol'
import { EndorserError, HeddleError } from '@heddle/sdk'
import type { PeerApi } from '@heddle/sdk/host'
import type { Call, Methods } from '../grpc/method.ts'
import { GrpcStatus } from '../grpc/status.ts'
import { fabricMessage, INVALID_PROPOSAL, isSimulationFailure } from './endorser-phrases.ts'
import { withExactError } from './exact-error.ts'
import { identifySigner, ProposalFacts } from './proposal-facts.ts'

/**
 * Returns the protos.Endorser service of one peer.
 *
 * As in Fabric, a proposal that is rejected before the chaincode runs fails the call. A chaincode failure produces a
 * response with status 500 and no endorsement.
 */
export function endorserService(peer: PeerApi, concurrency: number): Methods {
  return {
    '/protos.Endorser/ProcessProposal': {
      kind: 'unary',
      concurrency,
      setting: 'limits.concurrentEndorsements',
      async handle(request, call) {
        const signed = call.isAnonymous ? decoded(() => SignedProposal.decode(request)) : undefined
        if (signed !== undefined) await identifySigner(call, peer, signed)
        const answer = await processProposal(peer, request, call)
        call.checkResponse((answer.payload?.length ?? 0) + (answer.response?.payload?.length ?? 0))
        return ProposalResponse.encode(answer)
      },
    },
  }
}

async function processProposal(peer: PeerApi, signedProposal: Uint8Array, call: Call): Promise<Input<ProposalResponse>> {
  try {
    return await peer.endorse(signedProposal, call)
  } catch (error) {
    if (!(error instanceof HeddleError)) throw error
    // Go servers report a plain handler error as UNKNOWN.
    if (error.code === 'ENDORSER_BAD_PROPOSAL' || error.code === 'ENDORSER_PROPOSAL_TOO_LARGE')
      throw new GrpcStatus(Status.UNKNOWN, `${INVALID_PROPOSAL}: ${messageOf(error)}`)
    if (error.code === 'ENDORSER_OVERLOADED') throw new GrpcStatus(Status.RESOURCE_EXHAUSTED, messageOf(error))
    if (error.duty === 'retry' && !isSimulationFailure(error)) throw new GrpcStatus(Status.UNAVAILABLE, messageOf(error))
    if (!(error instanceof EndorserError || isSimulationFailure(error))) throw error
    const message = fabricMessage(error, new ProposalFacts(SignedProposal.decode(signedProposal).proposalBytes))
    if (error instanceof EndorserError && error.code !== 'ENDORSER_UNKNOWN_CHANNEL')
      throw withExactError(new GrpcStatus(Status.UNKNOWN, message), error)
    return { response: { status: 500, message, payload: EMPTY } }
  }
}

const EMPTY = new Uint8Array(0)
