import type { Logger } from '@heddle/api/utilities'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { nodesOnChannel } from '../../config/channel-nodes.ts'
import { addressOf } from '../../config/node-address.ts'
import type { ChannelRecord } from '../../directory/channel-record.ts'
import { type ConfiguredNode, type DirectoryNode, NetworkDirectory } from '../../directory/network-directory.ts'
import type { OrganizationIdentities } from '../../pki/identities.ts'
import type { Topology } from './topology.ts'

/** Returns the directory of a process, which starts with the nodes in its configuration and its data folder. */
export function openDirectory(
  config: NetworkConfig,
  { isDistributed }: Topology,
  organizations: ReadonlyMap<string, OrganizationIdentities>,
  records: ReadonlyMap<string, ChannelRecord>,
  logger: Logger,
): NetworkDirectory {
  const nodesIn = ({ orderers, organizations: members }: NetworkConfig): DirectoryNode[] => [
    ...orderers.flatMap(({ mspId, nodes }) => nodes.map((name) => ({ name, mspId, role: 'orderer' as const }))),
    ...members.flatMap(({ mspId, peers }) => peers.map((name) => ({ name, mspId, role: 'peer' as const }))),
  ]
  const configured = (channel?: string) => nodesIn(channel === undefined ? config : nodesOnChannel(config, channel))
  const describe = (name: string): ConfiguredNode | undefined => {
    const address = addressOf(config, name)
    // The data folder keeps the certificate of a node that was removed from the configuration.
    if (isDistributed && address === undefined) return undefined
    const service = config.services.find((each) => each.name === name)?.address
    for (const identities of organizations.values()) {
      const { role, mspId, certificate } = identities.find(name) ?? {}
      if (role === 'peer' || role === 'orderer') return { name, mspId: mspId!, role, certificate, address, service }
    }
    const node = nodesIn(config).find((each) => each.name === name)
    return node && { ...node, certificate: undefined, address }
  }
  return new NetworkDirectory({ isDistributed, configured, describe, records, logger })
}
