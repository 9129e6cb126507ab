/** A private data collection, in the form of an entry of Fabric's collections_config.json. */
export interface CollectionDefinition {
  readonly name: string
  /** The members, as an OR of principals: `OR('Org1MSP.member', 'Org2MSP.member')`. Their peers store the values. */
  readonly policy: string
  /** The number of other member peers that must have stored a write before a peer endorses it. Default: 0. */
  readonly requiredPeerCount?: number
  /** The number of other member peers to which an endorser sends a write. Default: 1. */
  readonly maxPeerCount?: number
  /** The number of blocks for which a value lives after the block that wrote it. An upgrade cannot change it. Default: 0, forever. */
  readonly blockToLive?: number
  /** Whether only clients that are members may read values. Default: true. */
  readonly memberOnlyRead?: boolean
  /** Whether only clients that are members may write, delete and purge. Default: true. */
  readonly memberOnlyWrite?: boolean
  /** The endorsement policy of writes, with one of the two properties. Default: the chaincode's policy. */
  readonly endorsementPolicy?: { readonly signaturePolicy?: string; readonly channelConfigPolicy?: string }
}
