import type { Config } from '@heddle/api/model'
import { findConsenter } from '@heddle/consensus-kit'
import { type ChannelConfig, configEdits, type NetworkConfig } from '@heddle/sdk'
import { formatAddress, type LedgerNode } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'
import { channelMembers, consentersOf, membersNamed } from './channel-members.ts'

/**
 * Removes an organization together with its consenters, or one consenter. It needs nothing but the channel config, because the
 * organization may have stopped cooperating.
 *
 * @throws CommandError COMMAND_BAD_ARGUMENT
 */
export async function withRemoval(edited: Config, name: string, current: ChannelConfig, network: NetworkConfig): Promise<Config> {
  const bad = (why: string) => new CommandError('COMMAND_BAD_ARGUMENT', `--remove ${name}: ${why}`, { name })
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
  for (const consenter of leaving) config = await withoutConsenter(config, consenter, current)
  for (const { mspId, identity } of leaving) {
    const isLast = consenters.every((each) => each.mspId !== mspId || leaving.includes(each))
    config = configEdits.removeBlockSigner(config, isLast ? mspId : identity)
  }
  for (const { section, name: group } of members) config = configEdits.removeOrganization(config, section, group)
  return config
}

async function withoutConsenter(config: Config, { address, identity }: LedgerNode, { ordering }: ChannelConfig): Promise<Config> {
  if (ordering.quorum > 0) return configEdits.removeConsenter(config, findConsenter(ordering, identity)!.id)
  return (await import('@heddle/consensus-raft')).removeConsenter(config, formatAddress(address), identity)
}
