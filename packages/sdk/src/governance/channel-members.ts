// What a channel config says about its organizations.

import { FabricMSPConfig, MSPConfig } from '@heddle/api/model'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { type LedgerNode, nodesOf } from '../directory/channel-nodes.ts'

/** An organization in one section of a channel config. One that runs peers and orderers is in both. */
export type ChannelMember = Pick<ChannelConfig['organizations']['orderer'][number], 'name' | 'mspId' | 'nodes'> & {
  readonly section: 'application' | 'orderer'
}

export function channelMembers({ organizations }: ChannelConfig): readonly ChannelMember[] {
  return (['application', 'orderer'] as const).flatMap((section) => organizations[section].map((each) => ({ ...each, section })))
}

/** Returns the entries of the organization with this group name or MSP ID, or with this name in network.yaml. */
export function membersNamed(channel: ChannelConfig, name: string, network: NetworkConfig): readonly ChannelMember[] {
  const all = channelMembers(channel)
  const { mspId } = [...network.organizations, ...network.orderers, ...all].find((each) => each.name === name) ?? { mspId: name }
  return all.filter((each) => each.mspId === mspId)
}

/** Returns the consenters of a Raft or BFT channel, and none for a consensus that has no consenter set. */
export function consentersOf(channel: ChannelConfig): readonly LedgerNode[] {
  return nodesOf(channel).filter(({ isConsenter }) => isConsenter)
}

/** Returns the encoded MSPConfig of a member. */
export function mspBytesOf({ config }: ChannelConfig, { section, name }: Pick<ChannelMember, 'section' | 'name'>): Uint8Array {
  const { groups } = config.channelGroup!.groups.get(section === 'orderer' ? 'Orderer' : 'Application')!
  return groups.get(name)!.values.get('MSP')!.value
}

export function mspOf(channel: ChannelConfig, member: Pick<ChannelMember, 'section' | 'name'>): FabricMSPConfig {
  return FabricMSPConfig.decode(MSPConfig.decode(mspBytesOf(channel, member)).config)
}
