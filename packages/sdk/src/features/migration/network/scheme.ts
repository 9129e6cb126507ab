import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import type { ConsensusDefinition } from '@heddle/core/internal/channel/genesis/definition'
import type { OrderingSetup } from '../../../compose/plugins/ordering-setup.ts'
import type { NetworkComponents } from '../../../network/components.ts'
import type { MigrateOptions } from '../steps/types.ts'

export type MigrationDeps = Pick<
  NetworkComponents,
  | 'config'
  | 'topology'
  | 'directory'
  | 'setups'
  | 'scope'
  | 'environment'
  | 'nodes'
  | 'channels'
  | 'organizations'
  | 'gateways'
  | 'launcher'
>

/** What a migration does differently in a network whose configuration has all orderers, and in a consortium. */
export interface MigrationScheme {
  /** Whether the configured orderers are all of the administrator's own organization, and so are believed. */
  readonly hasOnlyOwnOrderers: boolean
  /** Returns the orderers that run a setup's plugin on a channel. */
  orderersOf(setup: OrderingSetup, channel: string): readonly string[]
  /** Returns the orderers of all setups. */
  allOrderers(channel: string): readonly string[]
  /** Returns the setup to migrate to. */
  target(options: MigrateOptions): Promise<OrderingSetup>
  /**
   * Returns what the handover to another setup writes.
   *
   * @throws PluginError PLUGIN_NOT_SUITED
   */
  consensusOf(to: OrderingSetup, current: ChannelConfig): Promise<ConsensusDefinition>
  /** Returns the groups of the orderer organizations that leave if the channel ends at `staying` in a migration to `target`. */
  leaving(staying: OrderingSetup, target: OrderingSetup): readonly string[]
  /** See `MigrationTarget`. */
  start(to: OrderingSetup): Promise<boolean>
  retire(): Promise<readonly string[]>
}
