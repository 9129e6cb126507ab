import { ChannelError } from '@heddle/api/internal/channel/errors'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Block } from '@heddle/api/ledger'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { ConsortiumError } from '@heddle/core/internal/node/consortium-errors'
import { openIdentity } from '../../compose/plugins/open-identity.ts'
import { fabricSettings } from '../../config/shared-channel.ts'
import { checkServable, claimConsenters } from '../../features/fabric-channels/check-fabric-channel.ts'
import { foundOn } from '../../features/recovery/found-on.ts'
import { findGenesis, readJoinBlock, storeJoined } from '../../pki/stored-genesis.ts'
import { nodesIn } from '../channels/channel-registry.ts'
import { checkNodeKeys } from '../identities/check-node-keys.ts'
import { checkMembership } from './check-membership.ts'
import { validateConfigBlock } from './config-block.ts'
import { exportBundle } from './export-bundle.ts'

/** The options of {@link joinChannel}. */
export interface JoinChannelOptions {
  /**
   * For an organization or orderer that was admitted after the channel was founded: a later config block that lists it. Its nodes find
   * the other members through this block until their ledgers reach it.
   */
  readonly configBlock?: Block | undefined
  /** The expected hash of the genesis block, in hex, as another member has confirmed it. */
  readonly hash?: string | undefined
  /** The expected hash of `configBlock`. Neither block authenticates the other, so give both hashes or neither. */
  readonly configHash?: string | undefined
  /**
   * Replaces a forged config block with `configBlock`, even if that is not newer. Requires both hashes. An orderer that
   * `configBlock` does not list stops serving the channel when it restarts.
   */
  readonly replace?: boolean | undefined
}

/** The result of {@link joinChannel}. */
export interface JoinedChannel {
  readonly channel: string
  /** The hash of the genesis block in hex. */
  readonly hash: string
  /** False if the organization had already joined with this genesis block. */
  readonly isNew: boolean
  /** The organization's nodes that serve the channel. */
  readonly peers: readonly string[]
  readonly orderers: readonly string[]
  /** Differences between the block and the organization that call for a config update, such as a node that it does not list. */
  readonly warnings: readonly string[]
}

/**
 * Checks that a genesis block lists the organization of a `consortium` configuration with its own CAs, policies and nodes, and stores it
 * in the data folder. The nodes serve the channel once they are started with a configuration that was loaded afterward. For running nodes,
 * see `Network.joinChannel`. Joining again with the same block changes nothing.
 *
 * @throws ConsortiumError or ChannelError, in which case nothing was stored; NetworkError NETWORK_NOT_PREPARED, NETWORK_BAD_ARGUMENT
 */
export async function joinChannel(
  config: NetworkConfig,
  genesis: Block,
  options: JoinChannelOptions = {},
): Promise<JoinedChannel> {
  const { folder } = config
  if (!config.consortium || folder === undefined) {
    const message =
      "only the configuration of a single organization can join a channel; it has 'consortium: true', as `heddle org init` writes it"
    throw new NetworkError('NETWORK_BAD_ARGUMENT', message)
  }
  const { configBlock, hash, configHash, replace = false } = options
  if ((configHash !== undefined) !== (hash !== undefined && configBlock !== undefined)) {
    const message =
      'give a hash for each block, because neither block authenticates the other: hash (--hash) for the genesis block, and configHash (--config-hash) for a later config block'
    throw new NetworkError('NETWORK_BAD_ARGUMENT', message)
  }
  if (replace && configHash === undefined)
    throw new NetworkError('NETWORK_BAD_ARGUMENT', 'replace (--replace) requires a config block and the hashes of both blocks')
  using identity = await openIdentity(config)
  const { channel } = validateConfigBlock(genesis, identity.provider)
  const foreign = (message: string) => new ConsortiumError('CONSORTIUM_FOREIGN_BLOCK', message, { channel })
  if (genesis.number !== 0)
    throw new ChannelError('CHANNEL_NOT_A_CONFIG_BLOCK', `block ${genesis.number} is not a genesis block; give that one first`, {
      channel,
    })
  const given = configBlock ?? genesis
  const givenConfig = validateConfigBlock(given, identity.provider)
  if (givenConfig.channel !== channel)
    throw foreign(`the blocks belong to different channels, ${channel} and ${givenConfig.channel}`)
  if (given.number === 0 && hashOf(given) !== hashOf(genesis))
    throw foreign(`these are two different genesis blocks of ${channel}`)
  const checkHash = (block: Block, expected: string | undefined): void => {
    if (expected !== undefined && expected.toLowerCase() !== hashOf(block))
      throw foreign(`block ${block.number} has the hash ${hashOf(block)}, not ${expected}`)
  }
  checkHash(genesis, hash)
  checkHash(given, configHash)
  const checkSame = (stored: Block | undefined): void => {
    if (stored === undefined || hashOf(stored) === hashOf(genesis)) return
    throw foreign(
      `the organization has joined channel ${channel} with the genesis block ${hashOf(stored)}, but this one is ${hashOf(genesis)}; a new channel needs another name`,
    )
  }
  const known = await findGenesis(folder, channel)
  checkSame(known)
  const stored = known && ((await readJoinBlock(folder, channel)) ?? known)
  const isConflict = stored !== undefined && given.number > 0 && stored.number >= given.number && hashOf(stored) !== hashOf(given)
  if (isConflict && !replace)
    throw foreign(
      `the organization has joined with block ${stored.number}, ${hashOf(stored)}, and this one is not newer; if the stored block is forged, give the latest config block, both hashes and replace (--replace)`,
    )
  // A block that was accepted once is not checked again, because nodes and certificates may have changed since.
  const isAccepted = stored !== undefined && stored.number >= given.number && !isConflict
  const isShared = fabricSettings(config, channel, genesis) !== undefined
  const own = isAccepted ? undefined : await exportBundle(config)
  const warnings = own === undefined ? [] : [...checkMembership(givenConfig, own, isShared)]
  const serving = Object.values(nodesIn(config, givenConfig)).flat()
  checkNodeKeys(channel, givenConfig.capabilities.channel, 'block', own?.nodes.filter(({ name }) => serving.includes(name)) ?? [])
  if (isConflict) warnings.push(`block ${given.number} replaces the stored block ${stored.number}; restart the nodes`)
  if (isShared && !isAccepted) {
    checkServable(givenConfig)
    await claimConsenters(config, givenConfig)
  }
  const nodes = nodesIn(config, isAccepted ? validateConfigBlock(stored, identity.provider) : givenConfig)
  // A repeated join says nothing about the chain, and a later config block shows that it has begun.
  if (known === undefined && given.number === 0) await foundOn(folder, nodes.orderers, channel)
  checkSame(await storeJoined(folder, channel, genesis, isAccepted || given.number === 0 ? undefined : given))
  return { channel, hash: hashOf(genesis), isNew: known === undefined, ...nodes, warnings }
}

function hashOf(block: Block): string {
  return Buffer.from(block.hash()).toString('hex')
}
