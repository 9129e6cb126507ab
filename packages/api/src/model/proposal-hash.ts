import { ChaincodeProposalPayload } from './messages/proposal.ts'
import { sha256 } from './sha256.ts'

/**
 * Returns a chaincode proposal payload with only its input, as a transaction carries it. Transient data never reaches
 * the ledger.
 */
export function withoutTransient(chaincodeProposalPayload: Uint8Array): Uint8Array {
  return ChaincodeProposalPayload.encode({ input: ChaincodeProposalPayload.decode(chaincodeProposalPayload).input })
}

/**
 * Returns the hash by which endorsers identify a proposal: the SHA-256 of the two serialized headers and the payload
 * without transient data.
 *
 * @param publicPayload the result of {@link withoutTransient}, or `chaincode_proposal_payload` of a transaction
 */
export function proposalHash(channelHeader: Uint8Array, signatureHeader: Uint8Array, publicPayload: Uint8Array): Uint8Array {
  return sha256(channelHeader, signatureHeader, publicPayload)
}
