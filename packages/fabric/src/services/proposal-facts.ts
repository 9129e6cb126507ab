import {
  ChaincodeHeaderExtension,
  ChaincodeProposalPayload,
  ChannelHeader,
  DecodeError,
  decoded,
  Header,
  Proposal,
  requestDecodeLimits,
  SerializedIdentity,
  SignatureHeader,
  type SignedProposal,
} from '@heddle/api/model'
import type { PeerApi } from '@heddle/sdk/host'
import type { Call } from '../grpc/method.ts'

/** The fields of a proposal that the gateway needs for routing, and that Fabric's error messages quote. */
export class ProposalFacts {
  readonly channel: string
  readonly chaincode: string
  readonly transactionId: string
  readonly hasTransient: boolean
  private readonly signatureHeader: Uint8Array

  /** @throws DecodeError */
  constructor(proposalBytes: Uint8Array) {
    const proposal = Proposal.decode(proposalBytes)
    const { channelHeader, signatureHeader } = Header.decode(proposal.header)
    const { channelId, txId, extension } = ChannelHeader.decode(channelHeader)
    this.channel = channelId
    this.transactionId = txId
    this.chaincode = ChaincodeHeaderExtension.decode(extension).chaincodeId?.name ?? ''
    this.hasTransient = ChaincodeProposalPayload.decode(proposal.payload, requestDecodeLimits).transientMap.size > 0
    this.signatureHeader = signatureHeader
  }

  /** The client's serialized identity and its MSP ID, or undefined if they are malformed. Few calls need them. */
  get creator(): { readonly bytes: Uint8Array; readonly mspId: string } | undefined {
    try {
      const bytes = SignatureHeader.decode(this.signatureHeader).creator
      return { bytes, mspId: SerializedIdentity.decode(bytes).mspid }
    } catch (error) {
      if (error instanceof DecodeError) return undefined
      throw error
    }
  }
}

/**
 * Charges an anonymous connection to the signer of a proposal, before the proposal runs. A bad proposal changes nothing here,
 * and the endorser reports it.
 *
 * @throws GrpcStatus if the signer has used its share of the calls
 */
export async function identifySigner(call: Call, peer: PeerApi, { proposalBytes, signature }: SignedProposal): Promise<void> {
  const facts = decoded(() => new ProposalFacts(proposalBytes))
  const identity = facts?.creator?.bytes
  const signer = identity && (await peer.signer(facts!.channel, { identity, data: proposalBytes, signature }))
  if (signer !== undefined) call.identify(signer)
}
