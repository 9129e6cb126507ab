import { ChannelHeader, Header, SignatureHeader } from '@heddle/api/internal/model/messages/common'
import { SerializedIdentity } from '@heddle/api/internal/model/messages/identities'
import { ChaincodeProposalPayload, Proposal, SignedProposal } from '@heddle/api/internal/model/messages/proposal'

/**
 * The signed proposal in the form that fabric-shim returns. The messages in it have plain fields, and also the getters
 * that they have in fabric-shim 2.5, such as `getInput_asU8()`.
 */
export interface SignedProposalView {
  readonly signature: Uint8Array
  readonly proposal: {
    readonly header: {
      readonly channelHeader: ChannelHeader
      readonly signatureHeader: {
        readonly nonce: Uint8Array
        readonly creator: SerializedIdentity
        readonly creator_u8: Uint8Array
      }
    }
    readonly payload: ChaincodeProposalPayload
  }
}

export function signedProposalView(bytes: Uint8Array): SignedProposalView {
  const { proposalBytes, signature } = SignedProposal.decode(Uint8Array.from(bytes))
  const proposal = Proposal.decode(proposalBytes)
  const header = Header.decode(proposal.header)
  const { nonce, creator } = SignatureHeader.decode(header.signatureHeader)
  const channelHeader = ChannelHeader.decode(header.channelHeader)
  const { timestamp } = channelHeader
  return {
    signature,
    proposal: {
      header: {
        channelHeader: withGetters({ ...channelHeader, timestamp: timestamp && withGetters(timestamp) }),
        signatureHeader: { nonce, creator: withGetters(SerializedIdentity.decode(creator)), creator_u8: creator },
      },
      payload: withGetters(ChaincodeProposalPayload.decode(proposal.payload)),
    },
  }
}

/** Copies a message, and adds the getters that google-protobuf generates for its fields. */
export function withGetters<T extends object>(message: T): T {
  const copy = { ...message }
  const define = (name: string, get: () => unknown) => Object.defineProperty(copy, name, { value: get })
  for (const [field, value] of Object.entries(message)) {
    // The field is named TransientMap in the schema, without an underscore, and maps get a suffix.
    const getter = field === 'transientMap' ? 'getTransientmapMap' : `get${field[0]!.toUpperCase()}${field.slice(1)}`
    define(getter, () => (typeof value === 'bigint' ? Number(value) : value))
    if (!(value instanceof Uint8Array)) continue
    define(`${getter}_asU8`, () => value)
    define(`${getter}_asB64`, () => Buffer.from(value).toString('base64'))
  }
  return copy
}
