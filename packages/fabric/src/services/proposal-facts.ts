import {
  ChaincodeHeaderExtension,
  ChaincodeProposalPayload,
  ChannelHeader,
  DecodeError,
  Header,
  Proposal,
  SerializedIdentity,
  SignatureHeader,
} from '@heddle/core/model'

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
    this.hasTransient = ChaincodeProposalPayload.decode(proposal.payload).transientMap.size > 0
    this.signatureHeader = signatureHeader
  }

  /** The client's serialized identity and its MSP ID, or undefined if they are malformed. Only errors need them. */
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
