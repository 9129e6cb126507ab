// A node or client that is behind needs only the config blocks to find a channel's current nodes. Each is verified against the config before
// it, so any node can supply them.

import { checkBlockSignatures, isConfigBlock } from '../../channel/block/block-acceptance.ts'
import { lastConfigOf } from '../../channel/block/block-metadata.ts'
import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import { readConfigBlock } from '../../channel/config/load-config.ts'
import { validateConfigTransaction } from '../../channel/update/config-transaction.ts'
import type { Address } from '../../model/address.ts'
import { Block } from '../../model/block.ts'
import { AnchorPeer } from '../../model/messages/peer-configuration.ts'
import { embed, uint64 } from '../../model/protobuf/field.ts'
import { requestDecodeLimits } from '../../model/protobuf/limits.ts'
import { message } from '../../model/protobuf/message.ts'
import type { IdentityProvider } from '../../ports/identity.ts'
import type { Transport } from '../../ports/transport.ts'
import { NodeError } from '../errors.ts'
import type { NetworkDirectory } from '../network-directory.ts'

export const DIRECTORY = 'directory'

/**
 * The sequence of the caller's newest config, and its address if it is a node. The response is the next config block, or empty if there
 * is none.
 */
export const DirectoryRequest = message('heddle.DirectoryRequest', { sequence: uint64(1), address: embed(2, AnchorPeer) })

/** The durable blocks of a channel on a peer or orderer. */
export interface ConfigChain {
  config(): ChannelConfig
  height(): number
  /** Returns undefined for a block that was pruned. */
  block(number: number): Promise<Block | undefined>
}

/** Finds the config blocks of a chain by their sequence. */
export class ConfigHistory {
  /** Block numbers by config sequence. */
  private readonly numbers = new Map<number, number>()

  constructor(private readonly chain: ConfigChain) {}

  async find(sequence: number): Promise<Block | undefined> {
    const { chain, numbers } = this
    if (sequence > chain.config().sequence) return undefined
    // Every block names the last config block, so the block before a config block leads to the previous one.
    let above = sequence
    while (above <= chain.config().sequence && !numbers.has(above)) above++
    if (above === sequence) return chain.block(numbers.get(sequence)!)
    for (let end = numbers.get(above) ?? chain.height(); end > 0 && !numbers.has(sequence); ) {
      const last = await chain.block(end - 1)
      const block = last && (await chain.block(lastConfigOf(last)))
      if (block === undefined || block.number >= end) return undefined
      const found = Number(readConfigBlock(block).config.sequence)
      numbers.set(found, block.number)
      if (found < sequence) return undefined
      end = block.number
    }
    return numbers.has(sequence) ? chain.block(numbers.get(sequence)!) : undefined
  }
}

export interface ConfigPullDeps {
  readonly transport: Transport
  readonly directory: NetworkDirectory
  readonly provider: IdentityProvider
}

/**
 * Gives the directory the config blocks that another node has beyond its newest config.
 *
 * @param address the caller's own, if it is a node
 * @throws TransportError; the error of a block that fails verification
 */
export async function pullConfigs(
  { transport, directory, provider }: ConfigPullDeps,
  route: { readonly to: string; readonly channel: string },
  signal: AbortSignal,
  address?: Address,
): Promise<void> {
  const { to, channel } = route
  for (let current = directory.config(channel); current !== undefined; current = directory.config(channel)) {
    const request = DirectoryRequest.encode({ sequence: current.sequence, address })
    const response = await transport.request({ ...route, service: DIRECTORY }, request, signal)
    if (response.length === 0) return
    if (directory.config(channel) !== current) continue
    const block = Block.decode(response, requestDecodeLimits)
    if (!block.hasDataHash() || !isConfigBlock(block))
      throw new NodeError('NODE_BAD_CALL', `${to} sent a block that is not a config block`, { node: to, channel })
    await checkBlockSignatures(block, current, provider)
    const next = await validateConfigTransaction(current, block.envelope(0), provider)
    if (directory.config(channel) === current) directory.follow(next)
  }
}
