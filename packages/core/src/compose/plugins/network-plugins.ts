import type { Plugin, PluginContext, PluginKind } from '@heddle/api'
import type { PluginKinds } from '@heddle/api/utilities'
import type { PeerServiceConfig } from '../../config/definition.ts'

/** A plugin whose metadata and options were checked. */
export interface LoadedPlugin<K extends PluginKind = PluginKind> {
  readonly name: string
  readonly kind: K
  readonly capabilities: PluginKinds[K]['capabilities']
  readonly plugin: Plugin<K, never>
  /** The options that `create` passes to the plugin. */
  readonly options: unknown
  /** See `Plugin.nodeFolders`. */
  nodeFolders(): readonly string[]
  /** See `Plugin.check`. `create` includes it. */
  check(context: Parameters<NonNullable<Plugin['check']>>[0]): void
  create(context: PluginContext): Promise<PluginKinds[K]['product']>
}

/** The plugins of a network, checked but not yet created. */
export interface NetworkPlugins {
  readonly ordering: LoadedPlugin<'ordering'>
  readonly stateDb: LoadedPlugin<'stateDb'>
  /** Returns the state database of a peer, which is `stateDb` unless the peer has its own. */
  stateDbOf(peer: string): LoadedPlugin<'stateDb'>
  readonly identity: LoadedPlugin<'identity'>
  readonly chaincodeRuntime: LoadedPlugin<'chaincodeRuntime'>
  readonly dissemination: LoadedPlugin<'dissemination'>
  readonly blockStore: LoadedPlugin<'blockStore'>
  /** Undefined if the nodes have no addresses. */
  readonly transport: LoadedPlugin<'transport'> | undefined
  readonly services: readonly LoadedService[]
}

/** An entry of `peerServices` with its plugin. */
export interface LoadedService extends Pick<PeerServiceConfig, 'name' | 'peers'> {
  readonly plugin: LoadedPlugin<'service'>
}
