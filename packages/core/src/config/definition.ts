import type { Plugin, PluginKind } from '@heddle/api'
import type { CertificateSubjects } from '@heddle/api/certificate-authority'
import type { Address } from '@heddle/api/internal/model/address'
import type { ChaincodeIndex } from '@heddle/api/internal/ports/state-db'
import type { PluginReference } from '@heddle/api/utilities'
import type { ChaincodeValue } from './chaincode-value.ts'
import type { CollectionDefinition } from './collection-definition.ts'
import type { FabricChannelConfig } from './fabric-channel.ts'

export type { Address, PluginReference }

/** A plugin with its options. `O` is the type of the options, which is inferred if `use` is the plugin itself. */
export interface PluginWithOptions<K extends PluginKind = PluginKind, O = never> {
  readonly use: string | Plugin<K, O>
  readonly options?: NoInfer<[O] extends [never] ? object : O>
}

/** Selects a plugin: by name or path, as the plugin itself, as the result of its factory, or as `{ use, options }`. */
export type PluginChoice<K extends PluginKind = PluginKind, O = never> =
  | string
  // Without `Omit`, the type of the schema would make the compiler accept any key under `options` in the next form.
  | Omit<Plugin<K, never>, 'options'>
  | PluginWithOptions<K, O>

/** An organization with its peers and clients. */
export interface OrganizationDefinition {
  readonly name: string
  readonly mspId?: string
  /** The name of its group in channel configurations, which config updates use. Default: its name. */
  readonly group?: string
  /** The number of peers, or their names. */
  readonly peers?: number | readonly string[]
  /** Names of client identities that exist from the start. An `admin` always exists. */
  readonly clients?: readonly string[]
  /**
   * The chaincodes that may read this organization's implicit collection for clients of other organizations. Such a chaincode alone decides
   * what those clients learn. Default: none.
   */
  readonly sharedImplicitCollections?: readonly string[]
  /** The distinguished names in its certificates. They are fixed when its CA is created. */
  readonly subjects?: CertificateSubjects
  /** The type of key that its new members get. `ed25519` needs channels with the capability `V3_0`. Default: `p256`. */
  readonly keyType?: 'p256' | 'ed25519'
  /** The address at which its certificate authority is served. Default: not served. */
  readonly ca?: NodeDefinition
}

/** The ordering nodes of one organization. */
export interface OrdererDefinition {
  /** If this is also a name under `organizations`, that organization runs both peers and orderers. */
  readonly organization?: string
  readonly mspId?: string
  /** See {@link OrganizationDefinition.group}. */
  readonly group?: string
  /** The number of ordering nodes, or their names. */
  readonly nodes?: number | readonly string[]
  /** The distinguished names in its certificates. They are fixed when its CA is created. */
  readonly subjects?: CertificateSubjects
  /** The type of key that its new members get. `ed25519` needs channels with the capability `V3_0`. Default: `p256`. */
  readonly keyType?: 'p256' | 'ed25519'
  /** The address at which its certificate authority is served. Default: not served. */
  readonly ca?: NodeDefinition
}

/** An ordering plugin and the orderers that run it, in the form of the network's own `ordering` and `orderers`. */
export interface OrderingDefinition<O = never> {
  readonly ordering: PluginChoice<'ordering', O>
  readonly orderers: number | OrdererDefinition | readonly OrdererDefinition[]
}

/** The limits at which a block is cut. See `DEFAULTS` for omitted values. */
export interface BatchDefinition {
  readonly maxMessageCount?: number
  readonly preferredMaxBytes?: number
  readonly absoluteMaxBytes?: number
  /** Milliseconds. */
  readonly timeout?: number
}

/** A channel: its members, batch limits, policies and ACLs. */
export interface ChannelDefinition {
  /** Names of member organizations. Default: all. */
  readonly organizations?: readonly string[]
  /** The peers that join it. The name of an organization stands for all of its peers. Default: all peers of the members. */
  readonly peers?: readonly string[]
  /** The orderers that serve it. The name of an organization stands for all of its orderers. Default: all. */
  readonly orderers?: readonly string[]
  readonly batch?: BatchDefinition
  /** The names that a new channel has in `/Channel/Capabilities` beside `V2_0`. `V3_0` allows Ed25519 keys; a BFT channel always has it. */
  readonly capabilities?: readonly string[]
  /** Policies of the Application group by name: `MAJORITY Endorsement`, or `AND('Org1MSP.peer', ...)`. */
  readonly policies?: Readonly<Record<string, string>>
  /** Policy path by resource, such as `peer/Propose`. */
  readonly acls?: Readonly<Record<string, string>>
  /** By peer name, the folder of a snapshot that the peer starts from if it has no ledger of the channel yet. */
  readonly snapshots?: Readonly<Record<string, string>>
  /** For development: the folder of a snapshot, from any network, whose public chaincode state the new channel starts with. */
  readonly fork?: string | undefined
  /** Whether Fabric's nodes are on the channel. Default: in a consortium, true if the genesis block comes from Fabric's tools. */
  readonly fabric?: boolean | Partial<FabricChannelConfig> | undefined
}

/** A chaincode: the location of its code and its definition on the channel. */
export interface ChaincodeDefinition {
  /** The chaincode itself: see {@link ChaincodeValue}. Not available in config files. */
  readonly chaincode?: ChaincodeValue | undefined
  /** The module that exports it: a path relative to the config file, or a package. */
  readonly module?: string
  readonly export?: string
  /**
   * The folder of a Go, Java or Node.js project that each peer builds and runs in a process, relative to the config file. If its
   * package.json declares several contracts, the name of the chaincode selects one.
   */
  readonly project?: string
  readonly version?: string
  /** The sequence of the definition. Default: 1, or the sequence on the ledger. */
  readonly sequence?: number
  /** Signature policy (`AND('Org1MSP.peer', ...)`) or the path of a channel policy. */
  readonly endorsement?: string
  readonly initRequired?: boolean
  /** Deploys a typed contract even if it no longer fits the data of the deployed version. Default: false. */
  readonly acceptDataLoss?: boolean
  /** Private data collections, or the path of Fabric's collections_config.json relative to the config file. */
  readonly collections?: string | readonly CollectionDefinition[]
  /** Default: all channels. */
  readonly channels?: readonly string[]
  /** The organizations whose peers run it. Default: all members of the channel. */
  readonly organizations?: readonly string[]
  /** An external chaincode server to use instead of code, as `host:port` or a full definition. */
  readonly server?: string | ChaincodeServerDefinition
  /** The timeout of one invocation, in milliseconds. */
  readonly timeout?: number
  /** Indexes for rich queries, in addition to those in the META-INF folder of its code. */
  readonly indexes?: readonly ChaincodeIndex[]
  /** The runtime for this chaincode. Default: the network's runtime. */
  readonly runtime?: PluginChoice<'chaincodeRuntime'>
}

/** Where a chaincode runs: in the peer's own process, in a child process, in a sandbox, or as an external server. */
export type ChaincodeMode = 'module' | 'process' | 'sandbox' | 'external'

/** An external chaincode process that uses Fabric's chaincode protocol. Files are PEM, relative to the config file. */
export interface ChaincodeServerDefinition {
  /** The `host:port` to which peers connect: one for all peers, or one per peer name. */
  readonly address?: string | Readonly<Record<string, string>>
  /** Instead of `address`: the `host:port`, per peer name, on which the peer waits for the chaincode to register (dev mode). */
  readonly listen?: Readonly<Record<string, string>>
  /** The id with which the chaincode registers. Default: its package id, its name, or NAME:VERSION. */
  readonly id?: string
  /** Milliseconds. */
  readonly dialTimeout?: number
  /** Without TLS, an `address` beyond loopback needs `false`. */
  readonly tls?:
    | false
    | {
        /** The CA certificate that the chaincode's TLS certificate must chain to. */
        readonly rootCertificate: string
        /** The peer's TLS key: a client key for mutual TLS with `address`, or a server key with `listen`. */
        readonly key?: string
        readonly certificate?: string
        /** With `address`: the expected name in the server's certificate. Default: the host. */
        readonly serverName?: string
      }
}

/**
 * The `host:port` of a listener. The object form separates the advertised `address`, which clients connect to and certificates
 * name, from the local address to `listen` on, such as `0.0.0.0:7050`.
 */
export type ListenerDefinition = string | { readonly address: string; readonly listen?: string }

/** The addresses of a node: see {@link ListenerDefinition}. */
export type NodeDefinition =
  | string
  | {
      readonly address: string
      readonly listen?: string
      /** The port or address of metrics and health checks when the node runs in its own process. */
      readonly operations?: number | ListenerDefinition
    }

/** The addresses at which a node serves Fabric clients, and whether they must present a TLS certificate. */
export type ServiceDefinition =
  | string
  | {
      readonly address: string
      readonly listen?: string
      /** Further host names in its TLS certificate, such as that of a load balancer for several peers. */
      readonly aliases?: readonly string[]
      /** Allows plain text beyond loopback, in a network that has no data folder and therefore no TLS certificates. */
      readonly tls?: false
      readonly mutualTls?: boolean
      readonly clientAuthorities?: readonly string[]
      /** For an orderer: the address of the channel participation API, which Fabric's osnadmin uses. */
      readonly admin?: ListenerDefinition
    }

/** Selects a service plugin. To restrict it to some peers, write `{ use, options, peers }`, or `{ ...factory(options), peers }`. */
export type PeerServiceDefinition =
  | string
  | Omit<Plugin<'service', never>, 'options'>
  | (PluginWithOptions<'service'> & {
      /** The names of the peers that run it. Default: all, including those that are added later. */
      readonly peers?: readonly string[]
    })

/** Where nodes store their data. */
export type StorageDefinition = 'memory' | { readonly folder: string }

/** A log level. `silent` logs nothing. */
export type LogLevelName = 'trace' | 'debug' | 'info' | 'warn' | 'error' | 'fatal' | 'silent'

/** A network as written in code or in network.yaml. See `DEFAULTS` for omitted values. */
export interface NetworkDefinition {
  readonly name?: string
  /**
   * Describes one organization of a consortium instead of a whole network. Its channels are those that it has joined with `joinChannel`, and
   * their configs name the other members. `organizations` may then be empty, and there are no default orderers.
   */
  readonly consortium?: boolean
  readonly organizations: readonly (string | OrganizationDefinition)[]
  readonly orderers?: number | OrdererDefinition | readonly OrdererDefinition[]
  readonly channels?: Readonly<Record<string, ChannelDefinition>>
  readonly chaincodes?: Readonly<Record<string, ChaincodeDefinition>>
  readonly ordering?: PluginChoice<'ordering'>
  /**
   * The `ordering` and `orderers` that channels still use, if the data folder does not record them. While it is set, the network also
   * starts if a channel has not been migrated yet.
   */
  readonly previousOrdering?: OrderingDefinition
  readonly stateDb?: PluginChoice<'stateDb'>
  /** The state databases of the peers that do not use `stateDb`, by peer name. */
  readonly stateDbByPeer?: Readonly<Record<string, PluginChoice<'stateDb'>>>
  readonly identity?: PluginChoice<'identity'>
  readonly chaincodeRuntime?: PluginChoice<'chaincodeRuntime'>
  /** The runtime for `ccaas` packages. Without it, a peer installs such a package but cannot run it. */
  readonly externalChaincode?: PluginChoice<'chaincodeRuntime'>
  /** The runtime that builds and starts projects and installed packages. `{ options }` configures the default one. */
  readonly processChaincode?: PluginChoice<'chaincodeRuntime'> | { readonly options: Readonly<Record<string, unknown>> }
  /** How the peers may run chaincode. They refuse to load or install any other kind. Default: all. */
  readonly allowedChaincode?: readonly ChaincodeMode[]
  /**
   * Whether a peer endorses a private value only once two member peers have stored it, if two are configured. With `false`, only the
   * collection's `requiredPeerCount` applies, and one lost disk can lose a committed value. Default: true.
   */
  readonly requireTwoPrivateCopies?: boolean
  /**
   * Aids for testing chaincode. `traces` tells the client of a failed call what the chaincode read and wrote. `determinism` runs each
   * endorsement of the inline runtime again, and refuses a result that changes. With either, the network warns about a private value in a
   * block. Default: both, only for a network in code and in memory.
   */
  readonly debug?: boolean | { readonly traces?: boolean; readonly determinism?: boolean }
  readonly dissemination?: PluginChoice<'dissemination'>
  readonly blockStore?: PluginChoice<'blockStore'>
  readonly storage?: StorageDefinition
  /** The addresses of all nodes, by name. If set, the network runs over TCP in any number of processes; otherwise in one. */
  readonly nodes?: Readonly<Record<string, NodeDefinition>>
  /** The addresses of Fabric's gRPC services, by node name. `heddle up` and `heddle node start` open them. */
  readonly services?: Readonly<Record<string, ServiceDefinition>>
  /** The service plugins that run on peers, such as indexers, by name. The name identifies a service's checkpoints. */
  readonly peerServices?: Readonly<Record<string, PeerServiceDefinition>>
  /** The plugin that connects nodes that have addresses under `nodes`. */
  readonly transport?: PluginChoice<'transport', never>
  /** The plugin that serves certificate authorities and that nodes use to renew their certificates. */
  readonly certificateAuthority?: PluginChoice<'certificateAuthority'>
  readonly certificates?: {
    /** A node renews its certificates when this fraction of their lifetime remains. */
    readonly renewBeforeFraction?: number
  }
  /** Derives identities, keys and all random choices from this string. For tests only, since anyone can reproduce them. */
  readonly seed?: string
  readonly log?: { readonly level?: LogLevelName; readonly subsystems?: Readonly<Record<string, LogLevelName>> }
  /** The HTTP server for /metrics, /healthz and /readyz: where it listens and, if different, its advertised `address`. Default: none. */
  readonly operations?: string | { readonly port: number; readonly host?: string; readonly address?: string }
  readonly limits?: {
    readonly concurrentEndorsements?: number
    /** How many proposals run their chaincode at a time. Raise it for chaincode that mostly waits. Default: 64. */
    readonly concurrentSimulations?: number
    /** How many proposals of a channel may wait at a gateway for conflicting transactions. 0 turns holding off. Default: 600. */
    readonly heldProposals?: number
    /** The milliseconds for which an endorsed transaction holds its keys before it is submitted. Default: 1,000. */
    readonly holdLease?: number
    readonly concurrentGatewayCalls?: number
    readonly concurrentDeliverStreams?: number
    readonly pendingBlocks?: number
    /** The timeout of a push or pull of private data, in milliseconds. */
    readonly privateDataTimeout?: number
    /** The most private data of uncommitted transactions that a peer holds for each channel, in bytes. */
    readonly transientStoreBytes?: number
    /** The size of one transaction's reads and writes. Default: the channel's `absoluteMaxBytes`, at least 10 MiB. */
    readonly readWriteSetBytes?: number
    /** The size of one value or event. Default: 2 MiB less than `readWriteSetBytes`, at least 8 MiB. */
    readonly valueBytes?: number
    /** The size of one chaincode response, and of what one call of the ledger returns. Default: 48 MiB. */
    readonly responseBytes?: number
    /** The size of the keys and values that one transaction reads. Default: 256 MiB. */
    readonly readBytes?: number
    readonly stateCacheBytes?: number
    /** The percentage of the time in which a node searches the files of each channel for damage. Default: 2. */
    readonly scrubPercent?: number
    /** The milliseconds between two such searches. Default: a day. */
    readonly scrubInterval?: number
    /** How far a proposal's timestamp may be from the endorser's clock, in milliseconds. Default: 15 minutes. */
    readonly proposalTimeWindow?: number
  }
}

/** A peer organization, with defaults filled in. */
export interface OrganizationConfig {
  readonly name: string
  readonly subjects?: CertificateSubjects
  readonly keyType?: 'p256' | 'ed25519'
  readonly mspId: string
  readonly group: string
  /** Names of its peers, unique in the network. */
  readonly peers: readonly string[]
  readonly clients: readonly string[]
  readonly sharedImplicitCollections?: readonly string[]
}

/** An orderer organization, with defaults filled in. */
export interface OrdererOrganizationConfig {
  readonly name: string
  readonly subjects?: CertificateSubjects
  readonly keyType?: 'p256' | 'ed25519'
  readonly mspId: string
  readonly group: string
  /** Names of its ordering nodes, unique in the network. */
  readonly nodes: readonly string[]
}

/** Batch limits, with defaults filled in. */
export type BatchConfig = Required<BatchDefinition>

/** A channel, with defaults filled in. */
export interface ChannelMembers {
  readonly name: string
  readonly organizations: readonly string[]
  /** Names of peers and organizations. Undefined for all peers of the members. */
  readonly peers?: readonly string[] | undefined
  /** Names of orderers and organizations. Undefined for all orderers. */
  readonly orderers?: readonly string[] | undefined
  readonly batch: BatchConfig
  /** The batch limits that were set explicitly. Only these are compared with the ledger. */
  readonly explicitBatch: BatchDefinition
  readonly capabilities?: readonly string[] | undefined
  readonly policies: Readonly<Record<string, string>>
  readonly acls: Readonly<Record<string, string>>
  /** Absolute paths by peer name. */
  readonly snapshots: Readonly<Record<string, string>>
  /** An absolute path. */
  readonly fork: string | undefined
}

/** A chaincode, with defaults filled in. */
export interface ChaincodeConfig {
  readonly name: string
  readonly chaincode: unknown
  readonly module: string | undefined
  readonly export: string | undefined
  /** An absolute path. */
  readonly project: string | undefined
  readonly version: string
  readonly sequence: number | undefined
  readonly endorsement: string
  readonly initRequired: boolean
  readonly acceptDataLoss?: boolean
  readonly collections: readonly CollectionDefinition[]
  readonly channels: readonly string[]
  /** In a consortium, where `channels` has only joined channels: those on which it runs once they are joined. */
  readonly intendedChannels?: readonly string[] | 'all'
  readonly organizations: readonly string[] | undefined
  readonly timeout: number
  readonly indexes: readonly ChaincodeIndex[]
  readonly server: ChaincodeServerConfig | undefined
  readonly runtime: PluginReference<'chaincodeRuntime'> | undefined
  /** The settings that have their defaults because the definition does not name them. An upgrade keeps their current values. */
  readonly unnamed?: readonly ('endorsement' | 'initRequired' | 'timeout' | 'indexes' | 'code')[]
}

/** An external chaincode process. Exactly one of `address` and `listen` is set. */
export interface ChaincodeServerConfig extends Omit<ChaincodeServerDefinition, 'dialTimeout'> {
  readonly dialTimeout: number
}

/** A resolved {@link ListenerDefinition}. */
export interface Listener {
  /** Where clients connect. Port 0 stands for the port that the listener gets. */
  readonly address: Address
  /** The local address to bind. */
  readonly listen: Address
}

/** The addresses of a node. */
export interface NodeAddressConfig extends Listener {
  readonly name: string
  /** The endpoint of /metrics, /healthz and /readyz in a process that runs this node. */
  readonly operations: Listener | undefined
}

/** The settings with which a node serves Fabric clients. */
export interface ServiceConfig extends Listener {
  readonly name: string
  readonly aliases?: readonly string[]
  readonly tls?: false
  /** Whether clients must present a TLS certificate. */
  readonly mutualTls: boolean
  /** Absolute paths of additional CA certificates for client TLS certificates. */
  readonly clientAuthorities: readonly string[]
  /** For an orderer: the address of the channel participation API. */
  readonly admin: Listener | undefined
}

/** A service plugin, and the peers that run it. */
export interface PeerServiceConfig extends PluginReference<'service'> {
  readonly name: string
  /** Undefined for all peers. */
  readonly peers: readonly string[] | undefined
}

/** A certificate authority that is served on an address. */
export interface AuthorityConfig extends NodeAddressConfig {
  /** Name of the organization. */
  readonly organization: string
  readonly mspId: string
  /** Whether it is a peer or an orderer organization, which determines its folder. */
  readonly kind: 'peer' | 'orderer'
}

/** A validated, frozen network configuration with all defaults filled in. */
export interface NetworkConfig {
  readonly name: string
  /** The URL against which relative paths and plugin names are resolved. */
  readonly base: string | undefined
  /** Whether it lists only one organization. `channels` then has those that were joined when it was resolved. */
  readonly consortium: boolean
  readonly organizations: readonly OrganizationConfig[]
  readonly orderers: readonly OrdererOrganizationConfig[]
  readonly channels: readonly ChannelMembers[]
  readonly chaincodes: readonly ChaincodeConfig[]
  readonly ordering: PluginReference<'ordering'>
  readonly previousOrdering: OrderingChoice | undefined
  readonly stateDb: PluginReference<'stateDb'>
  readonly stateDbByPeer: Readonly<Record<string, PluginReference<'stateDb'>>>
  readonly identity: PluginReference<'identity'>
  readonly chaincodeRuntime: PluginReference<'chaincodeRuntime'>
  readonly externalChaincode: PluginReference<'chaincodeRuntime'> | undefined
  readonly processChaincode: PluginReference<'chaincodeRuntime'>
  readonly allowedChaincode: readonly ChaincodeMode[]
  readonly requireTwoPrivateCopies: boolean
  readonly debug: { readonly traces: boolean; readonly determinism: boolean }
  readonly dissemination: PluginReference<'dissemination'>
  readonly blockStore: PluginReference<'blockStore'>
  /** The absolute path of the data folder, or undefined for in-memory storage. */
  readonly folder: string | undefined
  /** The addresses of all nodes. Empty if the network runs in one process. */
  readonly nodes: readonly NodeAddressConfig[]
  /** The nodes that serve Fabric clients. */
  readonly services: readonly ServiceConfig[]
  readonly peerServices: readonly PeerServiceConfig[]
  /** The certificate authorities that are served. */
  readonly authorities: readonly AuthorityConfig[]
  readonly transport: PluginReference<'transport'>
  /** The values of `channels.NAME.fabric` that are set, by channel. */
  readonly fabric: Readonly<Record<string, FabricChannelConfig | false>>
  readonly certificateAuthority: PluginReference<'certificateAuthority'>
  readonly certificates: { readonly renewBeforeFraction: number }
  readonly seed: string | undefined
  readonly log: { readonly level: LogLevelName; readonly subsystems: Readonly<Record<string, LogLevelName>> }
  readonly operations: Listener | undefined
  readonly limits: Required<Omit<NonNullable<NetworkDefinition['limits']>, 'readWriteSetBytes' | 'valueBytes'>> & {
    /** Undefined if the limit follows the channel. */
    readonly readWriteSetBytes: number | undefined
    /** Undefined if the limit follows the channel. */
    readonly valueBytes: number | undefined
  }
}

/** A resolved {@link OrderingDefinition}. */
export interface OrderingChoice {
  readonly ordering: PluginReference<'ordering'>
  readonly orderers: readonly OrdererOrganizationConfig[]
}
