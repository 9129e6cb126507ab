import type { PeerServiceConfig } from '../../config/definition.ts'
import type { LoadedPlugin } from './load-plugin.ts'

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
