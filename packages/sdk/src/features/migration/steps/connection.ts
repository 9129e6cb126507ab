import type { IdentityProvider } from '@heddle/api'
import type { Signer } from '@heddle/api/identity'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import type { BroadcastEndpoint } from '@heddle/core/internal/gateway/broadcast/broadcast-endpoint'
import type { ChannelConnection } from '../../../admin/connection.ts'
import type { OrdererChainStatus, TakeoverEndpoint } from '../takeover-check.ts'
import type { MigrationGoal } from './plan-steps.ts'
import type { MigrateOptions, MigrationEnd } from './types.ts'

/** The status of a chain that enough orderers agree on. */
export type TrustedStatus = Omit<OrdererChainStatus, 'config'> & { readonly config: ChannelConfig }

/**
 * The orderers of a channel, as a migration reaches them. It cannot use the peers, which get no blocks in maintenance mode, and must reach
 * the orderers of two plugins one by one.
 */
export interface MigrationConnection extends Pick<ChannelConnection, 'channel' | 'clock' | 'random' | 'closed'> {
  readonly provider: IdentityProvider
  /** The number of orderers that may lie under the network's Byzantine fault tolerant plugins. */
  readonly faults: number
  /**
   * Returns the most advanced status that can be trusted.
   *
   * @throws NodeError NODE_STOPPED
   */
  latest(): Promise<TrustedStatus>
  /** Returns the status of each orderer that responds. */
  statuses(): Promise<ReadonlyMap<string, OrdererChainStatus>>
  takeover(orderer: string): TakeoverEndpoint
  /** Returns each orderer of the plugin that a config names, and the administrator who may submit to them in maintenance mode. */
  orderers(config: ChannelConfig): { readonly endpoints: readonly BroadcastEndpoint[]; readonly submitter: Signer }
  /** @throws NetworkError NETWORK_STOPPED if the connection is closed */
  assertOpen(): void
}

/** Where a migration leads, and what only the host of the orderers can do for it. */
export interface MigrationTarget {
  readonly from: MigrationEnd
  readonly to: MigrationEnd
  readonly goal: MigrationGoal
  /** The goal that undoes the steps before the handover. */
  readonly abortGoal: MigrationGoal
  /**
   * Checks what can be known of the new plugin without asking an orderer.
   *
   * @param next the configuration that the handover writes
   * @throws PluginError PLUGIN_NOT_SUITED
   */
  check(next: ChannelConfig): Promise<void>
  /** Starts those new orderers that are the host's. Returns whether the plugin is new to it. */
  start(): Promise<boolean>
  /** Stops the orderers that no channel needs, and returns their names. */
  retire(): Promise<readonly string[]>
}

/** Returns the error of a migration that has not paused writes. */
export function migrationRefused(channel: string, { abort }: MigrateOptions, reason: string, cause?: unknown): NetworkError {
  const action = abort === true ? 'abort the migration of' : 'migrate'
  return new NetworkError('NETWORK_MIGRATION_REFUSED', `cannot ${action} channel ${channel}: ${reason}`, { channel }, { cause })
}
