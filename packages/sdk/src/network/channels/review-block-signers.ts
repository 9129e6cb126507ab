// For tools that run no node: whether exactly the orderers of a channel can sign its blocks, and the edit that makes it so.

import { consenterKey } from '@heddle/api/internal/channel/consenters'
import { setBlockSigners } from '@heddle/api/internal/channel/edit-block-signers'
import { ChannelError } from '@heddle/api/internal/channel/errors'
import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import type { Config } from '@heddle/api/model'
import { SerializedIdentity } from '@heddle/api/model'
import {
  acceptsBlocksOf,
  acceptsBlocksOfNonOrderers,
  blockSigningIdentity,
  distinguishesOrderers,
} from '@heddle/core/internal/channel/block/block-signers'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { memberOf } from '@heddle/core/internal/channel/policy/signed-data'
import { type LedgerNode, nodesOf } from '../../directory/channel-nodes.ts'

/** Returns what is wrong with a channel's BlockValidation policy, as sentences. */
export function blockSignerProblems(channel: ChannelConfig): readonly string[] {
  if (channel.ordering.quorum > 0) return []
  const { nodes, mspIds } = orderersOf(channel)
  const isRefused = ({ identity }: LedgerNode): boolean =>
    memberOf(channel.membership, identity) !== undefined && !acceptsBlocksOf(channel, [blockSigningIdentity(channel, identity)])
  const problems = nodes.filter(isRefused).map(({ name }) => `peers refuse the blocks that ${name} signs`)
  if (!acceptsBlocksOfNonOrderers(channel, mspIds)) return problems
  return ['the BlockValidation policy accepts blocks that no orderer of the channel has signed', ...problems]
}

/**
 * Returns the configuration in which exactly the channel's orderers can sign blocks.
 *
 * @param known the identities of orderers that the channel may not list
 * @throws ChannelError CHANNEL_BAD_DEFINITION on a BFT channel, if an MSP has neither the orderer role nor a known orderer, or if
 * the organization of a consenter is in doubt
 */
export function withOrderersAsBlockSigners(channel: ChannelConfig, known: readonly Uint8Array[]): Config {
  if (channel.ordering.quorum > 0)
    throw new ChannelError('CHANNEL_BAD_DEFINITION', 'the blocks of a BFT channel already need a quorum of its consenters')
  const { nodes, mspIds } = orderersOf(channel, known)
  const disputed = nodes.filter(({ isDisputed }) => isDisputed)
  if (disputed.length > 0) {
    const owners = [...new Set(disputed.map(({ mspId }) => mspId))].join(' and ')
    const message = `${owners} accept and list the same consenter, ${disputed[0]!.commonName}; first remove the organization that has copied it`
    throw new ChannelError('CHANNEL_BAD_DEFINITION', message)
  }
  const identities = [...nodes.map(({ identity }) => identity), ...(nodes.some(({ isConsenter }) => isConsenter) ? [] : known)]
  const signersOf = (mspId: string): readonly (Uint8Array | string)[] => {
    if (distinguishesOrderers(channel, mspId)) return [mspId]
    const own = identities.filter((each) => SerializedIdentity.decode(each).mspid === mspId)
    if (own.length > 0) return own
    const message = `${mspId} has no orderer role and lists no orderers; it must first publish them with \`heddle channel update --addresses ORG\``
    throw new ChannelError('CHANNEL_BAD_DEFINITION', message, { mspId })
  }
  return setBlockSigners(channel.config, mspIds.flatMap(signersOf))
}

/**
 * Returns the consenters and their MSPs or, if the consensus has no consenter set, all listed orderers and orderer MSPs. Raft knows a
 * consenter by its key and keeps its first certificate, so a valid known or listed certificate of that key takes its place.
 */
function orderersOf(
  channel: ChannelConfig,
  known: readonly Uint8Array[] = [],
): { readonly nodes: readonly LedgerNode[]; readonly mspIds: readonly string[] } {
  const published = channel.organizations.orderer.flatMap(({ mspId, nodes }) =>
    nodes.map(({ certificate }) => serializeIdentity(mspId, certificate)),
  )
  // After a renewal, the policy may have the only valid certificate of a key.
  const renewed = ({ identity, mspId }: LedgerNode): Uint8Array =>
    [...known, ...published, blockSigningIdentity(channel, identity)].find(
      (each) => consenterKey(each) === consenterKey(identity) && memberOf(channel.membership, each)?.mspId === mspId,
    ) ?? identity
  const listed = nodesOf(channel).flatMap((node) => (node.role === 'orderer' ? { ...node, identity: renewed(node) } : []))
  const consenters = listed.filter(({ isConsenter }) => isConsenter)
  const all = channel.organizations.orderer.map(({ mspId }) => mspId)
  if (consenters.length === 0) return { nodes: listed, mspIds: all }
  return { nodes: consenters, mspIds: all.filter((mspId) => consenters.some((each) => each.mspId === mspId)) }
}
