import type { ConfigChain } from '@heddle/core/internal/channel/config/config-history'
import { ConfigHistory } from '@heddle/core/internal/channel/config/config-history'
import { waitForHeight } from '../channels/channel-peers.ts'
import type { ConnectionDeps, NetworkConnection } from './network-connection.ts'
import { baseConnection, noneRunning } from './network-connection.ts'

/** Connects to a channel through the nodes of this process, which reach those of other processes. It waits for heights, not for time. */
export function localConnection(deps: ConnectionDeps, channel: string, hasAllNodes: boolean): NetworkConnection {
  const { scope, nodes, gateways } = deps
  const chains = (): ConfigChain[] => [
    ...nodes.channelPeers(channel).map((peer) => ({
      config: () => peer.config,
      height: () => peer.committed,
      block: (number: number) => peer.ledger.block(number),
    })),
    ...[...nodes.orderers.values()]
      .flatMap((orderer) => orderer.host(channel) ?? [])
      .map((host) => ({ config: () => host.config, height: () => host.height, block: (number: number) => host.block(number) })),
  ]
  return {
    ...baseConnection(deps, channel, hasAllNodes),
    async config() {
      // After an update with an unknown outcome, the orderers may have a config that no peer has committed yet.
      const config = nodes.latestConfig(channel)
      if (config === undefined) throw noneRunning(scope, 'peer', channel)
      return deps.directory.withLists(config)
    },
    async *configBlocksAfter({ sequence }) {
      let reached = sequence
      // The node that is furthest ahead may have pruned its old blocks.
      for (const chain of chains().sort((a, b) => b.height() - a.height()))
        for await (const block of new ConfigHistory(chain).after(reached)) {
          reached++
          yield block
        }
    },
    async orderers() {
      const orderers = gateways.orderers(channel)
      if (orderers.length === 0) throw noneRunning(scope, 'orderer', channel)
      return orderers
    },
    waitForPeers: (blockNumber) => waitForHeight(nodes.channelPeers(channel), blockNumber + 1),
  }
}
