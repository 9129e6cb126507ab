import type { Membership, MembershipRules } from '@heddle/api/identity'
import type { Config, Consenter } from '@heddle/api/model'
import type { OrderingConfig } from '@heddle/api/ordering-service'
import type { PolicyManager } from '../policy/policy.ts'

/** The address of an anchor peer. */
export interface AnchorPeerAddress {
  readonly host: string
  readonly port: number
}

/** A peer or orderer as its organization lists it in a channel configuration. */
export interface ListedNode {
  /** Its name in logs, errors and status reports. */
  readonly name: string
  /** Where other nodes reach it. */
  readonly address: AnchorPeerAddress
  /** Its certificate in PEM. Any valid certificate of its MSP with the same common name and role identifies the node. */
  readonly certificate: string
  /** Where it serves Fabric's gRPC protocols, if it does. */
  readonly service?: AnchorPeerAddress | undefined
}

/** An organization in one section of a channel configuration, with the peers or the orderers that it lists there. */
export interface ListingOrganization {
  /** Name of its group in the config tree. */
  readonly name: string
  /** The last list that it has published, in this configuration or an earlier one. Empty if it has published none. */
  readonly nodes: readonly ListedNode[]
  /** Set if only earlier configurations can tell its list, and they were not at hand. `nodes` is then empty, or an older list. */
  readonly isListUnknown?: true
}

/** A peer organization in a channel configuration. */
export interface ApplicationOrganization extends ListingOrganization {
  readonly mspId: string
  readonly anchorPeers: readonly AnchorPeerAddress[]
}

/** An orderer organization in a channel configuration. */
export interface OrdererOrganization extends ListingOrganization {
  readonly mspId: string
  /** `host:port` of its ordering nodes. */
  readonly endpoints: readonly string[]
}

/** A validated, decoded and immutable channel configuration. Each config block produces a new one. */
export interface ChannelConfig {
  readonly channel: string
  /** The size that codecs allow for a signature. It comes from the identity plugin, not from the ledger. */
  readonly maxSignatureBytes: number
  readonly sequence: number
  readonly config: Config
  /** `config` in its deterministic encoding. */
  readonly configBytes: Uint8Array
  readonly membership: Membership
  /** What `membership` was built from: the serialized msp.MSPConfigs by MSP ID, and the rules that follow from the capabilities. */
  readonly mspDefinitions: ReadonlyMap<string, Uint8Array>
  readonly membershipRules: MembershipRules
  readonly policies: PolicyManager
  readonly ordering: OrderingConfig
  /** The global orderer addresses followed by the organizations' endpoints, without duplicates. */
  readonly ordererAddresses: readonly string[]
  readonly organizations: {
    readonly application: readonly ApplicationOrganization[]
    readonly orderer: readonly OrdererOrganization[]
  }
  readonly capabilities: {
    readonly channel: ReadonlySet<string>
    readonly orderer: ReadonlySet<string>
    readonly application: ReadonlySet<string>
  }
  /** Policy path by resource (`peer/Propose`), only where the channel overrides the default. See `policyForResource`. */
  readonly acls: ReadonlyMap<string, string>
  /** The consortium under which the channel was created, or an empty string. */
  readonly consortium: string
  /** The consenter mapping as it is stored. `ordering.consenters` is empty unless the channel also has the BFT form. */
  readonly consenters: readonly Consenter[]
  readonly kafkaBrokers: readonly string[]
  /** 0 means no limit. */
  readonly maxChannels: number
}
