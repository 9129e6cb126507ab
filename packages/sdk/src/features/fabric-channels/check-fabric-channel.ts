// A config from Fabric may be valid and still leave Heddle's nodes idle. That is found out when they join.

import { consenterKey } from '@heddle/api/internal/channel/consenters'
import { formatAddress } from '@heddle/api/internal/model/address'
import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import { SerializedIdentity } from '@heddle/api/model'
import { isCurrent, pluginCapabilities } from '@heddle/core/internal/channel/config/capabilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { keyFingerprint, raftConsenters } from '@heddle/core/internal/channel/config/raft-consenters'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { loadPlugin } from '../../compose/plugins/builtin-plugins.ts'
import { nodesOf } from '../../directory/channel-nodes.ts'
import { nodesIn } from '../../network/channels/channel-registry.ts'
import { nodeCertificates } from '../../network/consortium/export-bundle.ts'
import { findClusterKey, isNodeKey, writeClusterKey } from '../../pki/cluster-key.ts'

const unsuited = ({ channel }: ChannelConfig, reason: string) =>
  new NetworkError('NETWORK_CHANNEL_NOT_SUITED', `Heddle cannot serve channel ${channel}: ${reason}`, { channel })

/**
 * Checks that Heddle's nodes can work on a channel from Fabric.
 *
 * @throws NetworkError NETWORK_CHANNEL_NOT_SUITED
 */
export function checkServable(config: ChannelConfig): void {
  const { ordering, capabilities } = config
  const orderers = nodesOf(config).filter(({ role }) => role === 'orderer')
  if (!isCurrent('application', capabilities.application))
    throw unsuited(config, 'its chaincodes use the lifecycle of Fabric 1.4; raise its application capability to V2_0')
  const [capability] = pluginCapabilities(capabilities.channel)
  if (capability !== undefined)
    throw unsuited(
      config,
      `Fabric's nodes do not know its capability ${capability}; set \`fabric: false\` in the channel's settings`,
    )
  const stray = raftConsenters(ordering).find(
    ({ key }) => !orderers.some(({ identity }) => keyFingerprint(SerializedIdentity.decode(identity).idBytes) === key),
  )
  if (stray !== undefined)
    throw unsuited(config, `no orderer organization has issued the certificate of the consenter ${formatAddress(stray.address)}`)
  if (orderers.length === 0)
    throw unsuited(config, `its consensus, ${ordering.consensusType}, names no consenters; migrate it to Raft`)
}

/**
 * Checks that an organization's orderers run the channel's consensus and include one of its consenters, and stores their cluster keys.
 *
 * @throws NetworkError NETWORK_CHANNEL_NOT_SUITED
 */
export async function claimConsenters(network: NetworkConfig, config: ChannelConfig): Promise<void> {
  const { orderers } = nodesIn(network, config)
  if (orderers.length === 0) return
  const { consensusType } = config.ordering
  const { mspId } = network.orderers[0]!
  const { name, capabilities } = await loadPlugin('ordering', network.ordering, network.base)
  if ((capabilities.consensusType ?? name) !== consensusType)
    throw unsuited(config, `its consensus is ${consensusType}, but the orderers run ${name}; change 'ordering'`)
  const consenters = nodesOf(config).filter((node) => node.isConsenter && node.mspId === mspId)
  const certificateOf = await nodeCertificates(network.folder!, mspId)
  let isFound = consenters.length === 0
  for (const node of orderers) {
    const key = await findClusterKey(network, node, config.ordering)
    if (key !== undefined && !isNodeKey(key))
      throw unsuited(config, `the TLS key by which it knows ${node} is not a P-256 or Ed25519 key`)
    if (key !== undefined) await writeClusterKey(network.folder!, node, key)
    const own = consenterKey(serializeIdentity(mspId, certificateOf(node)))
    isFound ||= key !== undefined || consenters.some(({ identity }) => consenterKey(identity) === own)
  }
  if (isFound) return
  const addresses = consenters.map(({ address }) => formatAddress(address)).join(', ')
  throw unsuited(
    config,
    `none of ${orderers.join(', ')} has the enrollment key or TLS key of a consenter (${addresses}); put it in the node's tls folder`,
  )
}
