import type { BlockStore } from './block-store.ts'
import type { AuthorityService } from './certificate-authority.ts'
import type { ChaincodeRuntime } from './chaincode.ts'
import type { Consenter, OrderingCapabilities } from './consenter.ts'
import type { SignaturePool } from './crypto-provider.ts'
import type { Disk } from './disk.ts'
import type { Dissemination } from './dissemination.ts'
import type { Environment } from './environment.ts'
import type { IdentityProvider } from './identity.ts'
import type { Awaitable } from './lifecycle.ts'
import type { Service } from './service.ts'
import type { StateDBProvider, StateDBProviderWithoutSnapshots } from './state-db.ts'
import type { TransportProvider } from './transport-provider.ts'

/** The version of the plugin API. A plugin with a different version is rejected before it runs. */
export const PLUGIN_API = 1

/** Resources shared by the nodes of a network that run in one process. */
export interface LocalNodes {
  /** The names of these nodes, whether or not they are running. */
  readonly nodes: readonly string[]
  /** Returns a disk that belongs to the network and outlives each node. It is in memory if the network is. */
  disk(): Promise<Disk>
  /** Returns the shared object with this name. The first caller creates it, and it lives as long as the network. */
  shared<T>(name: string, create: () => T): T
}

/** Describes where a plugin runs. It is the first argument of `Plugin.create`. */
export interface PluginContext {
  /** The name of the node, or of the network for a network-wide plugin. */
  readonly node: string
  /** The role of the node. It is absent for a network-wide plugin. */
  readonly role?: 'peer' | 'orderer'
  readonly mspId: string
  /** The SerializedIdentity of the node. It is empty for a network-wide plugin. */
  readonly identity: Uint8Array
  readonly environment: Environment
  /** The names of all configured peers of the node's organization, including those in other processes. */
  readonly peers?: readonly string[]
  /** The signature pool, which all nodes in the process share. */
  readonly signatures: SignaturePool
  /**
   * The URL against which relative paths in options are resolved: the folder of the config file, or of the module that
   * created the network.
   */
  readonly base?: string
  /** Whether the network's keys come from a `seed`. Anyone can compute them, so a plugin must then listen on loopback only. */
  readonly seeded?: boolean
  /** Absent for a standalone node and for a network-wide plugin. */
  readonly local?: LocalNodes
}

/** Opens the block stores of a node, one per channel. */
export interface BlockStoreProvider {
  open(channel: string): Promise<BlockStore>
  /** Deletes the blocks of a channel whose store is closed. If this method is omitted, the blocks are kept. */
  remove?(channel: string): Promise<void>
  /**
   * Durably deletes the blocks from number `height` on, of a channel whose store is closed and has that block. A crash may leave some of
   * them, but no gap. If this method is omitted, `heddle channel recover --set-aside` refuses the node.
   */
  truncate?(channel: string, height: number): Promise<void>
  /** Discards the index of a channel whose store is closed, so that `open` rebuilds it. The node calls it if a lookup has contradicted a block. */
  reindex?(channel: string): Promise<void>
  /**
   * Opens a closed store although blocks are damaged, for reads and `replace` alone. Its `damage` names the first such block until none is
   * left, and its `lastHash` is undefined if the last one is damaged. The node calls it if damage keeps a channel from opening. If this method
   * is omitted, the node does not start then.
   *
   * @param onUnknownEnd awaited before any change, if the damage may hide blocks beyond the store's height
   */
  openDamaged?(channel: string, onUnknownEnd: () => Promise<unknown>): Promise<BlockStore>
  close(): Promise<void>
}

/** For each kind of plugin, what `create` returns and which capabilities the plugin declares. */
export interface PluginKinds {
  ordering: { product: Consenter; capabilities: OrderingCapabilities }
  stateDb: {
    product: StateDBProvider
    capabilities: {
      readonly durable: boolean
      readonly snapshot: boolean
      readonly richQuery: boolean
      /** Whether the state is in a server. The peer then caches point reads, watches the server, and waits for it at startup. */
      readonly remote?: boolean
      /** Whether it detects damage to a value in its files. The conformance suite then damages them. Default: false. */
      readonly checksums?: boolean
    }
  }
  identity: {
    product: IdentityProvider
    capabilities: {
      readonly verifies: boolean
      /** Whether the provider implements `ExternalKeys`. Default: false. */
      readonly externalKeys?: boolean
      /** The type of key that Heddle's CAs give to members, such as `ml-dsa-44`, unless their organization names one. Default: `p256`. */
      readonly keyType?: string
    }
  }
  chaincodeRuntime: {
    product: ChaincodeRuntime
    capabilities: {
      readonly isolated: boolean
      /** Whether chaincode runs in another process, without access to the node's files and environment. Default: false. */
      readonly confined?: boolean
      /** Whether chaincode has no access to files, the network or the environment. Default: false. */
      readonly sandboxed?: boolean
    }
  }
  dissemination: { product: Dissemination; capabilities: Record<never, never> }
  blockStore: {
    product: BlockStoreProvider
    capabilities: {
      readonly durable: boolean
      /** Whether it detects damage to a block in its files. The conformance suite then damages them. Default: false. */
      readonly checksums?: boolean
    }
  }
  transport: { product: TransportProvider; capabilities: Record<never, never> }
  certificateAuthority: { product: AuthorityService; capabilities: Record<never, never> }
  service: { product: Service; capabilities: Record<never, never> }
}

/** The name of a port that plugins can implement. */
export type PluginKind = keyof PluginKinds

/** The JSON Schema (draft 2020-12) of a plugin's options. */
export type OptionsSchema = Readonly<Record<string, unknown>>

/** A plugin: metadata that core checks first, and a factory that receives the plugin's options. */
export interface Plugin<K extends PluginKind = PluginKind, O = unknown> {
  /** By convention, the package name. It appears in logs and errors, and is the default consensus type of an ordering plugin. */
  readonly name: string
  readonly provides: K
  readonly api: number
  readonly capabilities: PluginKinds[K]['capabilities']
  readonly options?: OptionsSchema
  /**
   * Throws a HeddleError for options that the schema accepts but `create` cannot use, such as plain text beyond loopback. It runs before
   * `create`, and in `heddle config check` for each node that would have the plugin. It may read files and variables, but must not write or
   * connect. If the error has `data.missing`, which names a file or variable that this machine lacks, the command only warns.
   */
  check?(context: Pick<PluginContext, 'node' | 'peers' | 'base' | 'seeded'>, options: O): void
  /** @param wrapped the product of the plugin that `wraps` selects */
  create(context: PluginContext, options: O, wrapped?: PluginKinds[K]['product']): Awaitable<PluginKinds[K]['product']>
  /**
   * For identity plugins that add to any other one: returns the plugin that the options select. The host loads and checks both together,
   * and passes the other's product to `create`. The pair has the capabilities of the other plugin. It must be a pure function.
   */
  wraps?(options: O): PluginReference<K>
  /**
   * For ordering plugins, returns the consensus metadata for the genesis block of a new channel, in the plugin's own
   * format. Fabric's configtxlator can decode the channel's config only if that is protobuf. It must be a pure function. Default: empty metadata.
   */
  genesisMetadata?(nodes: readonly GenesisNode[], options: O): Uint8Array
  /**
   * Returns the names of the entries that the plugin creates in a node's folder, and that a restored node does without. A backup leaves
   * them out, and warns of any entry that no plugin declares. It must be a pure function. Default: none.
   */
  nodeFolders?(options: O): readonly string[]
}

/** A selected plugin that is not loaded yet. */
export interface PluginReference<K extends PluginKind = PluginKind> {
  readonly use: string | Plugin<K, never>
  readonly options: Readonly<Record<string, unknown>>
}

/** A plugin that can be called with its options to select it. The argument is optional unless an option is required. */
export interface PluginFactory<K extends PluginKind = PluginKind, O = unknown> extends Plugin<K, O> {
  (...options: Record<never, never> extends O ? [options?: O] : [options: O]): PluginReference<K>
}

/** An orderer of a new channel. */
export interface GenesisNode {
  readonly name: string
  readonly mspId: string
  /** The SerializedIdentity of the node. */
  readonly identity: Uint8Array
  /** The address at which other nodes reach it. It is absent if the network runs in one process. */
  readonly address?: { readonly host: string; readonly port: number }
}

const PLUGIN_BRAND: unique symbol = Symbol.for('@heddle/api/plugin') as never

/** Returns the plugin API version of the copy of this package that defined a plugin, or undefined for a plain object. */
export function pluginBrand(plugin: unknown): number | undefined {
  const brand = (plugin as { [PLUGIN_BRAND]?: unknown } | null | undefined)?.[PLUGIN_BRAND]
  return typeof brand === 'number' ? brand : undefined
}

/**
 * Defines a plugin. The result is also a factory that selects the plugin with typed options: `raft({ heartbeat: 50 })`.
 *
 * It performs no runtime checks: metadata is validated where the plugin is used, so a plain object of the same shape is
 * also a valid plugin.
 *
 * The result is branded with the plugin API version. A plugin defined with another copy of this package works if the
 * versions match, and is otherwise rejected with an error that names it.
 */
export function definePlugin<K extends PluginKind, O = Record<string, never>>(
  plugin: Omit<Plugin<K, O>, 'api' | 'create'> & {
    readonly api?: number
    /** As `Plugin.create`. A state database that declares `snapshot: false` may omit that method. */
    create(
      context: PluginContext,
      options: O,
      wrapped?: PluginKinds[K]['product'],
    ): Awaitable<PluginKinds[K]['product'] | (K extends 'stateDb' ? StateDBProviderWithoutSnapshots : never)>
  },
): PluginFactory<K, O> {
  const factory = (options = {}): unknown => ({ use: factory, options })
  const members = { api: PLUGIN_API, ...plugin, name: plugin.name, [PLUGIN_BRAND]: PLUGIN_API }
  // `Object.assign` would fail on the read-only `name` of a function.
  return Object.freeze(Object.defineProperties(factory, Object.getOwnPropertyDescriptors(members))) as never
}
