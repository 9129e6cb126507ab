import type { IdentityProvider } from '@heddle/api'
import type { Config } from '@heddle/api/model'
import { ConfigEnvelope } from '@heddle/api/model'
import { loadConfigFile } from '@heddle/sdk'
import { storedConfigBlock } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'
import type { Output } from '../output.ts'
import type { Chain } from './chain.ts'
import { configAt, currentConfig } from './chain.ts'
import { withCommandErrors } from './client.ts'
import { openIdentityOf } from './identity.ts'
import type { ChainOptions } from './open-chain.ts'
import { openChain } from './open-chain.ts'

/** What the organization knows of a channel's configuration, from one of its nodes or else from its data folder. */
export interface KnownChannel extends Disposable {
  readonly channel: string
  readonly provider: IdentityProvider
  /** The node that answered; undefined if none did. */
  readonly chain: Chain | undefined
  /** The newest configuration and the number of its block; undefined if this machine has none. */
  readonly newest: { readonly config: Config; readonly block: number } | undefined
  /** Returns the configuration in a block, if it is available. */
  configAt(block: number): Promise<Config | undefined>
  /** What could not be checked, for lack of a running node. */
  readonly unverified: readonly string[]
}

/**
 * Reads a channel's configuration from a running node.
 *
 * @throws CommandError
 */
export async function liveChannel(options: ChainOptions): Promise<KnownChannel> {
  const chain = await openChain({ as: 'admin', ...options })
  try {
    return {
      channel: chain.channel,
      provider: chain.provider,
      chain,
      newest: await withCommandErrors(() => currentConfig(chain)),
      configAt: (block) => configAt(chain, block),
      unverified: [],
      [Symbol.dispose]: () => chain[Symbol.dispose](),
    }
  } catch (error) {
    chain[Symbol.dispose]()
    throw error
  }
}

/** Like `liveChannel`, for signing a file, which an organization must be able to do when its nodes are lost or have not joined yet. */
export async function lastKnownChannel(
  options: ChainOptions & { readonly channel: string },
  output: Output,
): Promise<KnownChannel> {
  const { channel } = options
  try {
    return await liveChannel(options)
  } catch (error) {
    if (!(error instanceof CommandError)) throw error
    output.log(`no node of this organization supplies the configuration: ${error.message}`)
  }
  const network = await loadConfigFile(options.config)
  const read = async (number?: number) => {
    const block = await storedConfigBlock(network, channel, number)
    return block && { config: ConfigEnvelope.decode(block.envelope(0).data).config!, block: block.number }
  }
  const newest = await read()
  const base =
    newest === undefined
      ? `what the update replaces, since this machine has no block of channel ${channel}`
      : `that channel ${channel} is unchanged since block ${newest.block}, the last config block on this machine`
  const identity = await openIdentityOf(network)
  return {
    channel,
    provider: identity.provider,
    chain: undefined,
    newest,
    configAt: async (number) => (await read(number))?.config,
    unverified: [base, 'the signatures of other organizations, and which are still needed'],
    [Symbol.dispose]: () => identity[Symbol.dispose](),
  }
}
