// A node or client that is behind needs only the config blocks to find a channel's current nodes. Each is verified against the config before
// it, so any node can supply them.
import { checkBlockSignatures, isConfigBlock, lastConfigOf } from '../../channel/block/block-acceptance.ts'
import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import { readConfigBlock } from '../../channel/config/load-config.ts'
import { validateConfigTransaction } from '../../channel/update/config-transaction.ts'
import { Block } from '../../model/block.ts'
import { AnchorPeer } from '../../model/messages/peer-configuration.ts'
import { bytes, embed, repeated, string, uint64 } from '../../model/protobuf/field.ts'
import { type Infer, message } from '../../model/protobuf/message.ts'
import type { IdentityProvider } from '../../ports/identity.ts'
import type { Transport } from '../../ports/transport.ts'
import { NodeError } from '../errors.ts'
import type { NetworkDirectory } from '../network-directory.ts'

export const DIRECTORY = 'directory'

/** What a node says about itself. A client sends only the sequence of the newest config that it has. */
export const DirectoryRequest = message('heddle.DirectoryRequest', {
  sequence: uint64(1),
  address: embed(2, AnchorPeer),
  listeners: repeated(string(3)),
})
export type Announcement = Omit<Infer<typeof DirectoryRequest>, 'sequence'>

/** `block` is the config block after the caller's, if the node has it. */
export const DirectoryResponse = message('heddle.DirectoryResponse', { block: bytes(1), listeners: repeated(string(2)) })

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
 * @returns the addresses of that node's dissemination plugin
 * @throws TransportError; the error of a block that fails verification
 */
export async function pullConfigs(
  { transport, directory, provider }: ConfigPullDeps,
  route: { readonly to: string; readonly channel: string },
  announcement: Partial<Announcement>,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { to, channel } = route
  for (let current = directory.config(channel); current !== undefined; current = directory.config(channel)) {
    const request = DirectoryRequest.encode({ ...announcement, sequence: current.sequence })
    const response = DirectoryResponse.decode(await transport.request({ ...route, service: DIRECTORY }, request, signal))
    if (response.block.length === 0) return response.listeners
    if (directory.config(channel) !== current) continue
    const block = Block.decode(response.block)
    if (!block.hasDataHash() || !isConfigBlock(block))
      throw new NodeError('NODE_BAD_CALL', `${to} sent a block that is not a config block`, { node: to, channel })
    await checkBlockSignatures(block, current, provider)
    const next = await validateConfigTransaction(current, block.envelope(0), provider)
    if (directory.config(channel) === current) directory.follow(next)
  }
  return []
}
