import type { IdentityProvider } from '@heddle/api'
import type { Block } from '@heddle/api/ledger'
import { Config, ConfigEnvelope, HeaderType } from '@heddle/api/model'
import type { ChannelConfig, NetworkConfig } from '@heddle/sdk'
import { hasAllLists, lastConfigOf, listsIn, readChannelConfig, withEarlierLists, withListsFromChain } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'
import { BLOCK_TIMEOUT_MS } from '../limits.ts'
import type { NetworkClient } from './client.ts'

/** How far a node is on a channel. */
interface ChainInfo {
  readonly height: number
  /** The hash of the last block, in hex. */
  readonly hash: string
  /** The first block that the node has, which is not 0 after a snapshot. */
  readonly stored: number
}

/** The blocks of a channel at one running peer or orderer. */
export interface Chain extends Disposable {
  readonly network: NetworkConfig
  readonly provider: IdentityProvider
  readonly node: string
  readonly channel: string
  /** Undefined for an orderer, whose blocks have no validation codes. */
  readonly peer: NetworkClient | undefined
  /** Returns the names of the channels that the node serves. */
  channels(): Promise<readonly string[]>
  info(channel?: string): Promise<ChainInfo>
  /** Yields the blocks from `from` up to but not including `end`, and waits for future ones. It ends early if the signal aborts. */
  blocks(from: number, end: number, signal?: AbortSignal): AsyncGenerator<Block, void, undefined>
}

/**
 * Returns a block that the node has.
 *
 * @throws CommandError
 */
export async function blockAt(chain: Chain, number: number): Promise<Block> {
  for await (const block of chain.blocks(number, number + 1, AbortSignal.timeout(BLOCK_TIMEOUT_MS))) return block
  throw new CommandError('COMMAND_UNREACHABLE', `${chain.node} closed the stream before block ${number}`, { block: number })
}

/** Returns the node's current configuration and the number of its config block, or of a snapshot that no block follows. */
export async function currentConfig(chain: Chain): Promise<{ readonly config: Config; readonly block: number }> {
  const { height, stored } = await chain.info()
  const last = height > stored ? await blockAt(chain, height - 1) : undefined
  const number = last === undefined ? height - 1 : lastConfigOf(last)
  if (number < stored)
    return { config: Config.decode(await chain.peer!.readPeer('', 'cscc', 'GetChannelConfig', chain.channel)), block: number }
  const block = number === last!.number ? last! : await blockAt(chain, number)
  const { config } = ConfigEnvelope.decode(block.envelope(0).data)
  if (config === undefined) throw new CommandError('COMMAND_REFUSED', `block ${number} holds no configuration`, { block: number })
  return { config, block: number }
}

/**
 * Returns the node's current configuration with each organization's current list of nodes, which may be in an earlier config block.
 *
 * @param newest the result of `currentConfig`
 */
export async function withNodeLists(
  chain: Chain,
  newest: { readonly config: Config; readonly block: number },
): Promise<ChannelConfig> {
  const config = await withPeerLists(chain.peer, readChannelConfig(chain.channel, newest.config, chain.provider))
  // Orderers and Fabric's peers have only the blocks.
  return hasAllLists(config) ? config : withListsFromChain(config, await blocksUpTo(chain, newest.block))
}

/** Adds the lists of nodes that a config lacks, if the peer has that config and tells its current lists. */
export async function withPeerLists(peer: NetworkClient | undefined, config: ChannelConfig): Promise<ChannelConfig> {
  if (hasAllLists(config)) return config
  const answer = await peer
    ?.readPeer('', 'cscc', 'GetNodeLists', config.channel)
    .then((bytes) => Config.decode(bytes))
    .catch(() => undefined)
  return answer?.sequence === config.sequence ? withEarlierLists(config, listsIn(answer)) : config
}

/** Returns the node's blocks up to and including `last`. */
export async function blocksUpTo(chain: Chain, last: number) {
  const { stored } = await chain.info()
  return { height: () => last + 1, block: async (number: number) => (number < stored ? undefined : blockAt(chain, number)) }
}

/** Returns the configuration in a block, or undefined if the node does not have that block or it is not a config block. */
export async function configAt(chain: Chain, number: number): Promise<Config | undefined> {
  const { height, stored } = await chain.info()
  if (!Number.isSafeInteger(number) || number < stored || number >= height) return undefined
  const envelope = (await blockAt(chain, number)).envelope(0)
  return envelope.type === HeaderType.CONFIG ? ConfigEnvelope.decode(envelope.data).config : undefined
}

/** Returns the error for the status (common.Status) with which a node ended a block stream. */
export function deliverError(status: number, node: string, channel: string, cause?: unknown): CommandError {
  const data = { status, node, channel }
  if (status >= 500)
    return new CommandError('COMMAND_UNREACHABLE', `${node} cannot serve channel ${channel} now (${status})`, data, { cause })
  const why = status === 403 ? 'this user may not read them' : 'it has none for this request'
  return new CommandError('COMMAND_REFUSED', `${node} delivers no blocks of channel ${channel}: ${why} (${status})`, data, {
    cause,
  })
}
