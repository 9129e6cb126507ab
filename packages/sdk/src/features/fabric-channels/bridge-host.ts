import { HeddleError } from '@heddle/api'
import { mayHaveRole } from '@heddle/api/internal/channel/roles'
import { withLabels } from '@heddle/api/transport'
import { notRunning } from '@heddle/core/internal/node/errors'
import { channelMember } from '@heddle/core/internal/node/peer/channel-member'
import { PeerChannel } from '@heddle/core/internal/node/peer/peer-channel'
import { Status } from '@heddle/core/internal/private-data/distribution/protocol'
import { sharesPort } from '../../config/listeners.ts'
import { withDistinctNames } from '../../directory/channel-nodes.ts'
import type { NetworkComponents } from '../../network/components.ts'
import type { BridgeHost } from './bridge.ts'

/** Returns what a node of this process offers to a bridge; undefined if the nodes have no addresses. */
export function bridgeHost(
  { config, wire, nodes, channels, directory, environment, organizations }: NetworkComponents,
  node: string,
): BridgeHost | undefined {
  const peer = nodes.peers.get(node)
  const supervisor = peer ?? nodes.orderers.get(node)
  if (wire === undefined || supervisor === undefined) return undefined
  const role = peer === undefined ? 'orderer' : 'peer'
  const running = <T>(component: T | undefined): T => {
    if (component === undefined) throw notRunning(role, node)
    return component
  }
  const channel = (name: string): PeerChannel => running(peer?.channel(name))
  const isShared = (name: string): boolean =>
    channels.fabricOf(name) !== undefined && directory.isOnChannel(node, name) && directory.config(name) !== undefined
  const { clock, logger, metrics } = environment
  return {
    node,
    role,
    environment: { clock, logger: logger.child({ node, subsystem: 'fabric' }), metrics: withLabels(metrics, { node }) },
    get signer() {
      return running(supervisor.signer)
    },
    get sharesPort() {
      return wire.transports.get(node)?.adopt !== undefined && (sharesPort(config, node) || directory.channels.some(isShared))
    },
    adopt: (socket) => wire.transports.get(node)!.adopt!(socket),
    channels: () =>
      new Map(
        directory.channels
          .filter(isShared)
          .map((name) => [name, { config: directory.config(name)!, settings: channels.fabricOf(name)! }]),
      ),
    onChange: (listener) => directory.onChange(listener),
    async attach(bridge) {
      const { BridgeRoutes } = await import('./bridge-routes.ts')
      wire.bridges.set(node, new BridgeRoutes({ bridge, directory, isShared, channel }))
      return () => wire.bridges.delete(node)
    },
    async verify({ identity, data, signature }) {
      const { provider } = organizations
      const key = provider.keyOf(identity)
      return key !== undefined && (await provider.verifyAll([{ key, data, signature }]))[0] === true
    },
    isPeer(identity, name) {
      try {
        const current = directory.config(name)!
        channelMember(identity, current, clock.now())
        return mayHaveRole(current.membership, current.membership.identity(identity), 'peer')
      } catch (error) {
        if (error instanceof HeddleError) return false
        throw error
      }
    },
    setFound: (name, found) => directory.setFound(name, node, withDistinctNames(found)),
    state: async (name) => (peer?.channel(name)?.running === true ? peer.node?.state(name) : undefined),
    supply: async (name, to, digests) => (await channel(name).privateData.server.pullFor(to, digests)).map(({ rwset }) => rwset),
    async store(name, from, sets) {
      const answers = await channel(name).privateData.server.pushFrom(from, sets, Math.max(...sets.map(({ height }) => height)))
      return answers.map(({ status }) => status === Status.OK)
    },
  }
}
