import type { Consenter, SignaturePolicyEnvelope } from '@heddle/api/model'
import type { ListedNode } from '../config/channel-config.ts'

/** A channel policy: text such as `OR('Org1MSP.admin')` or `MAJORITY Admins`, or a signature policy built in code. */
export type PolicyDefinition = string | SignaturePolicyEnvelope

export type PolicyDefinitions = Readonly<Record<string, PolicyDefinition>>

export interface GenesisOrganization {
  /** Name of the organization in the configuration: letters, digits, dots, dashes. */
  readonly name: string
  /** A serialized msp.MSPConfig without a signing identity. */
  readonly mspConfig: Uint8Array
  /** Default: the id in an X.509 `mspConfig`, or else `name`. */
  readonly mspId?: string
  /** Policies that replace or add to the organization's defaults. */
  readonly policies?: PolicyDefinitions
}

/** The definition of a peer organization in a channel. */
export interface ApplicationOrganizationDefinition extends GenesisOrganization {
  /** Its peers, which the nodes of other organizations connect to. */
  readonly nodes?: readonly ListedNode[]
  /** Default: the first of `nodes`. */
  readonly anchorPeers?: readonly { readonly host: string; readonly port: number }[]
}

/** The definition of an orderer organization in a channel. */
export interface OrdererOrganizationDefinition extends GenesisOrganization {
  /** Its orderers, which the nodes of other organizations connect to. */
  readonly nodes?: readonly ListedNode[]
  /** `host:port` of its ordering nodes. Default: those of `nodes`. */
  readonly endpoints?: readonly string[]
}

export interface GenesisOrdering {
  /** The consensus type that the ordering plugin writes to the ledger, such as `solo`, `kafka` or `etcdraft`. */
  readonly type: string
  /** Consensus metadata in the plugin's own format; see `etcdraftMetadata`. Default: empty. */
  readonly metadata?: Uint8Array
  readonly batchSize?: Partial<BatchLimits>
  /** Milliseconds. Default 2,000, as in Fabric. */
  readonly batchTimeout?: number
  /** Maximum number of channels of the ordering service. Default 0, which means no limit. */
  readonly maxChannels?: number
  /** Stored on the ledger, as in Fabric 1.4. */
  readonly kafkaBrokers?: readonly string[]
  /** The consenters of a BFT ordering service. They also determine the BlockValidation policy; see `setConsenterMapping`. */
  readonly consenters?: readonly Consenter[]
  /** The SerializedIdentity of each orderer, which determine who may sign blocks without BFT. Default: the organizations' orderers. */
  readonly orderers?: readonly Uint8Array[]
  readonly organizations: readonly OrdererOrganizationDefinition[]
  readonly policies?: PolicyDefinitions
}

/** The size limits of a block. */
export interface BatchLimits {
  /** Default 500. */
  readonly maxMessageCount: number
  /** Default 10 MiB. */
  readonly absoluteMaxBytes: number
  /** Default 2 MiB. */
  readonly preferredMaxBytes: number
}

export interface ApplicationDefinition {
  readonly organizations: readonly ApplicationOrganizationDefinition[]
  readonly policies?: PolicyDefinitions
  /** Policy by resource: `{ 'peer/Propose': '/Channel/Application/Writers' }`. */
  readonly acls?: Readonly<Record<string, string>>
}

/** A channel to be created. */
export interface GenesisDefinition {
  /** Lowercase letters, digits, dots and dashes, starting with a letter. */
  readonly channel: string
  /** The name of the consortium, which is stored on the ledger. */
  readonly consortium?: string
  /** Defaults: channel V2_0, orderer V2_0, application V2_5. */
  readonly capabilities?: {
    readonly channel?: readonly string[]
    readonly orderer?: readonly string[]
    readonly application?: readonly string[]
  }
  readonly ordering: GenesisOrdering
  readonly application: ApplicationDefinition
  /** Global addresses of ordering nodes; capability V3_0 forbids them in favor of `endpoints`. */
  readonly ordererAddresses?: readonly string[]
  readonly policies?: PolicyDefinitions
}

/** Fabric's defaults (sampleconfig/configtx.yaml). */
export const DEFAULT_BATCH_SIZE: BatchLimits = Object.freeze({
  maxMessageCount: 500,
  absoluteMaxBytes: 10 * 1024 * 1024,
  preferredMaxBytes: 2 * 1024 * 1024,
})
export const DEFAULT_BATCH_TIMEOUT_MS = 2_000
export const DEFAULT_CAPABILITIES = Object.freeze({
  channel: Object.freeze(['V2_0']),
  orderer: Object.freeze(['V2_0']),
  application: Object.freeze(['V2_5']),
})

/** The part of a channel's definition that a migration replaces. */
export type ConsensusDefinition = Pick<
  GenesisDefinition['ordering'],
  'type' | 'metadata' | 'consenters' | 'orderers' | 'organizations'
>
