import { coreToken } from '@heddle/api/internal/ports/tokens'
import { Context } from '@heddle/core/internal/compose/context'
import type { Provider } from '@heddle/core/internal/compose/provider'
import { later, useStep } from '@heddle/core/internal/compose/provider'
import { Tokens } from '@heddle/core/internal/compose/tokens'
import { addressOf } from '../config/node-address.ts'
import type { DirectorySyncDeps } from '../rpc/directory-sync.ts'
import { ConfigChainToken, NodeDepsToken } from './node-deps.ts'

/** Called with each authenticated peer that the directory does not have. */
export const UnlistedPeerListenerToken = coreToken<NonNullable<DirectorySyncDeps['onUnlistedPeer']>>('UnlistedPeerListener')

/** Exchanges addresses and config blocks with the channel's nodes in other processes. */
export const SYNC_DIRECTORY: Provider = useStep(
  'DirectorySync',
  {
    network: NodeDepsToken,
    config: Context.Config,
    node: Tokens.NodeName,
    channel: Tokens.ChannelName,
    environment: Tokens.Environment,
    provider: Tokens.IdentityProvider,
    chain: ConfigChainToken,
    listener: later(UnlistedPeerListenerToken),
  },
  async ({ network, config, node, listener, ...deps }) => {
    const address = addressOf(config, node)
    // A follower may have the identity of a real peer, and must not take over its address.
    if (address === undefined || network.fabricOf(deps.channel)?.follow === true) return
    const { DirectorySync } = await import('../rpc/directory-sync.ts')
    const onUnlistedPeer = listener()
    const sync = new DirectorySync({ ...network, ...deps, address, ...(onUnlistedPeer && { onUnlistedPeer }) })
    sync.start()
    return () => sync.stop()
  },
)
