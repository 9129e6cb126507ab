// A node or client that is behind needs only the config blocks to find a channel's current nodes. Each is verified against the config before
// it, so any node can supply them.

import type { IdentityProvider } from '@heddle/api'
import type { Address } from '@heddle/api/internal/model/address'
import { Block } from '@heddle/api/ledger'
import { AnchorPeer, embed, message, requestDecodeLimits, uint64 } from '@heddle/api/model'
import type { Transport } from '@heddle/api/transport'
import { checkBlockSignatures, isConfigBlock } from '@heddle/core/internal/channel/block/block-acceptance'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { validateConfigTransaction } from '@heddle/core/internal/channel/update/config-transaction'
import { NodeError } from '@heddle/core/internal/node/errors'
import type { NetworkDirectory } from '../directory/network-directory.ts'

export const DIRECTORY = 'directory'

/**
 * The sequence of the caller's newest config, and its address if it is a node. The response is the next config block, or empty if there
 * is none.
 */
export const DirectoryRequest = message('heddle.DirectoryRequest', { sequence: uint64(1), address: embed(2, AnchorPeer) })

export interface ConfigPullDeps {
  readonly transport: Transport
  readonly directory: NetworkDirectory
  readonly provider: IdentityProvider
}

/**
 * Gives the directory the config blocks that another node has beyond its newest config, and then the older ones that it needs for the
 * lists of nodes.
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
  for (const start of [() => directory.config(channel), () => directory.gapAfter(channel)])
    for (let current = start(); current !== undefined; current = start()) {
      const isNeeded = (): boolean => start() === current
      const next = await fetchNextConfig({ transport, provider, address, isNeeded }, to, current, signal)
      if (!isNeeded()) continue
      if (next === undefined) break
      directory.follow(next.config)
    }
}

/** A config block that was verified against the config before it. */
export interface FetchedConfig {
  readonly block: Block
  readonly config: ChannelConfig
}

export interface ConfigFetchDeps extends Omit<ConfigPullDeps, 'directory'> {
  /** The caller's own, if it is a node. */
  readonly address?: Address | undefined
  /** Returns false if the response has become unnecessary, so that it is not verified. */
  readonly isNeeded?: () => boolean
}

/**
 * Asks a node for the config block after `current`. Returns undefined if it has none.
 *
 * @throws TransportError; the error of a block that fails verification
 */
export async function fetchNextConfig(
  { transport, provider, address, isNeeded }: ConfigFetchDeps,
  to: string,
  current: ChannelConfig,
  signal: AbortSignal,
): Promise<FetchedConfig | undefined> {
  const { channel, sequence } = current
  const response = await transport.request(
    { to, channel, service: DIRECTORY },
    DirectoryRequest.encode({ sequence, address }),
    signal,
  )
  if (response.length === 0 || isNeeded?.() === false) return undefined
  const block = Block.decode(response, requestDecodeLimits)
  if (!block.hasDataHash() || !isConfigBlock(block))
    throw new NodeError('NODE_BAD_CALL', `${to} sent a block that is not a config block`, { node: to, channel })
  await checkBlockSignatures(block, current, provider)
  return { block, config: await validateConfigTransaction(current, block.envelope(0), provider) }
}

/**
 * Returns whether a node says that it has the config block of a sequence above 0.
 *
 * @throws TransportError
 */
export async function hasConfig(
  transport: Transport,
  route: { readonly to: string; readonly channel: string },
  sequence: number,
  signal: AbortSignal,
): Promise<boolean> {
  const request = DirectoryRequest.encode({ sequence: Math.max(0, sequence - 1) })
  return (await transport.request({ ...route, service: DIRECTORY }, request, signal)).length > 0
}
