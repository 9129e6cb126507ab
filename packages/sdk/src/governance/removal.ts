import { formatAddress } from '@heddle/api/internal/model/address'
import { type Config, SerializedIdentity } from '@heddle/api/model'
import { findConsenter, removeRaftConsenter } from '@heddle/consensus-kit'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { keyFingerprint } from '@heddle/core/internal/channel/config/raft-consenters'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { removeBlockSigner, removeConsenter, removeOrganization } from '../channel-config/edit-config.ts'
import type { LedgerNode } from '../directory/channel-nodes.ts'
import { badEdit } from './bad-edit.ts'
import { channelMembers, consentersOf, membersNamed } from './channel-members.ts'

/**
 * Removes an organization together with its consenters, or one consenter. It needs nothing but the channel config, because the
 * organization may have stopped cooperating.
 *
 * @throws NetworkError NETWORK_BAD_ARGUMENT
 */
export function withRemoval(edited: Config, name: string, current: ChannelConfig, network: NetworkConfig): Config {
  const bad = (why: string) => badEdit('remove', name, why)
  const members = membersNamed(current, name, network)
  const consenters = consentersOf(current)
  const owner = network.orderers.find(({ nodes }) => nodes.includes(name))
  // A disputed consenter stays with the other organization, from which this one may have copied it.
  const leaving =
    members.length > 0
      ? consenters.filter(({ mspId, isDisputed }) => mspId === members[0]!.mspId && !isDisputed)
      : consenters.filter(
          ({ name: node, mspId }) => [node, `${node}@${mspId}`].includes(name) && mspId === (owner?.mspId ?? mspId),
        )
  if (members.length === 0 && leaving.length === 0) {
    const names = new Set([...channelMembers(current).map((each) => each.name), ...consenters.map((each) => each.name)])
    throw bad(`it is not a consenter or a member of the channel; expected one of ${[...names].join(', ')}`)
  }
  if (members.length === 0 && leaving.length > 1)
    throw bad(`the name is ambiguous; expected one of ${leaving.map(({ name: node, mspId }) => `${node}@${mspId}`).join(', ')}`)
  if (leaving.length > 1 && current.ordering.quorum === 0)
    throw bad(`Raft removes one consenter at a time; first run \`--remove ${leaving[0]!.name}\` in an update of its own`)
  let config = edited
  for (const consenter of leaving) config = withoutConsenter(config, consenter, current)
  for (const { mspId, identity } of leaving) {
    const isLast = consenters.every((each) => each.mspId !== mspId || leaving.includes(each))
    config = removeBlockSigner(config, isLast ? mspId : identity)
  }
  for (const { section, name: group } of members) config = removeOrganization(config, section, group)
  return config
}

function withoutConsenter(config: Config, { address, identity }: LedgerNode, { ordering }: ChannelConfig): Config {
  if (ordering.quorum > 0) return removeConsenter(config, findConsenter(ordering, identity)!.id)
  const key = keyFingerprint(SerializedIdentity.decode(identity).idBytes)
  return removeRaftConsenter(
    config,
    formatAddress(address),
    (certificate) => key !== undefined && keyFingerprint(certificate) === key,
  )
}
