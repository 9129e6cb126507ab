import type { Block } from '@heddle/api/ledger'
import type { Clock, Random } from '@heddle/api/utilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import type { BroadcastEndpoint } from '@heddle/core/internal/gateway/broadcast/broadcast-endpoint'

/**
 * One channel, as an administrator reaches it. Every administrative operation is written against this interface. It is implemented for
 * the nodes of the same process, over the `Transport` port, and by the CLI over gRPC.
 */
export interface ChannelConnection {
  readonly channel: string
  readonly clock: Clock
  readonly random: Random
  /** Aborts when the connection is closed, which ends every wait. */
  readonly closed: AbortSignal
  /** Returns the newest config that the connection can trust. */
  config(): Promise<ChannelConfig>
  /** Yields the config blocks after a config, in order and as far as they are known now. It yields only blocks that it can trust. */
  configBlocksAfter(base: ChannelConfig): AsyncIterable<Block>
  /**
   * Returns endpoints whose answers can each be believed, and throws if there is none. On a BFT channel that is a single one, which
   * combines all consenters. An endpoint that cannot tell the block of an envelope reports block 0.
   */
  orderers(config: ChannelConfig): Promise<readonly BroadcastEndpoint[]>
  /** Returns the calls to `_lifecycle` as the administrator of an organization. */
  lifecycle(mspId: string): LifecycleCalls
}

/** The ways in which one administrator calls the functions of `_lifecycle`. Their errors are HeddleErrors with the right duty. */
export interface LifecycleCalls {
  /**
   * Queries the channel. Returns undefined for the status 404.
   *
   * @param isPrivate whether only a peer of the administrator's organization can answer
   */
  evaluate(name: string, args: Uint8Array, isPrivate: boolean): Promise<Uint8Array | undefined>
  /** Calls a function that concerns one peer of the organization, and not the channel. */
  callPeer(name: string, args: Uint8Array): Promise<Uint8Array>
  /**
   * Resolves when the transaction is committed and valid.
   *
   * @param endorsers their MSP IDs; by default the gateway chooses
   */
  submit(name: string, args: Uint8Array, endorsers: readonly string[] | undefined): Promise<void>
}
