import type { OrderingCapabilities } from '@heddle/api/internal/ports/consenter'
import type { ConfigSignature } from '@heddle/api/model'
import type { NetworkConfig, OrderingDefinition } from '@heddle/core/internal/config/definition'
import type { MissingSignatures } from '../../../inspect/update-preview.ts'

/** The config updates of a migration, in the order in which they happen. Only the middle three pause writes. */
export type MigrationStep = 'add-organizations' | 'enter-maintenance' | 'hand-over' | 'leave-maintenance' | 'remove-organizations'

/** A config update of a migration and the signatures collected for it. */
export interface MigrationUpdate {
  /** The `abort` updates undo the earlier steps. Once the first has applied, `hand-over` never can, and vice versa. */
  readonly step: MigrationStep | 'abort'
  /** The encoded ConfigUpdate. */
  readonly update: Uint8Array
  readonly signatures: readonly ConfigSignature[]
}

/** An ordering plugin and its orderers, before or after a migration. */
export interface MigrationEnd {
  readonly consensusType: string
  /** The name of the plugin. */
  readonly plugin: string
  readonly faultModel: OrderingCapabilities['faultModel']
  readonly orderers: readonly string[]
}

/** What remains to be done for a channel, computed from its ledger. */
export interface MigrationPlan {
  readonly channel: string
  /** What orders the channel now. After the handover, this is the same as `to`. */
  readonly from: MigrationEnd
  readonly to: MigrationEnd
  /** Whether `to` has a weaker fault model than `from`. */
  readonly isWeaker: boolean
  /** Empty if the channel is already where it should be. */
  readonly steps: readonly MigrationStep[]
  /** The updates for all steps, so that signatures can be collected before writes are paused. */
  readonly updates: readonly MigrationUpdate[]
  /** The signatures that the steps still need. The migration starts only if there are none. */
  readonly missing: readonly MissingSignatures[]
}

/** The result of `NetworkChannel.migrate`. After a dry run, it has only the plan. */
export interface MigrationResult {
  readonly plan: MigrationPlan
  /** The number of the config block that changed the consensus type, if this call handed the channel over. */
  readonly handoverBlock?: number
  /** Milliseconds from sending the update that enters maintenance mode until the one that leaves it was durable, if this call did both. */
  readonly writePauseMs?: number
  /** The orderers that no channel needs any more. Those of this process have been stopped. */
  readonly retired: readonly string[]
}

/**
 * The options of `NetworkChannel.migrate`. `ordering` and `orderers` default to those of the network's configuration. In a consortium
 * the channel keeps its consenters, so `orderers` is not allowed, and `ordering` defaults to the target of `signatures`.
 */
export interface MigrateOptions<O = never> extends Partial<OrderingDefinition<O>> {
  /**
   * A resolved configuration, as from `loadConfigFile`, in place of `ordering` and `orderers`. It also gives new orderers their addresses.
   * Its other settings are ignored.
   */
  readonly configuration?: Pick<NetworkConfig, 'ordering' | 'orderers' | 'nodes' | 'services'>
  /** Returns the plan and changes no channel. It may issue the identities of new orderers, which the plan contains. */
  readonly dryRun?: boolean
  /** Leaves maintenance mode under the current plugin. It is possible only before the handover. */
  readonly abort?: boolean
  /** Confirms a move to a plugin that tolerates fewer faults, such as from Raft to solo. */
  readonly allowWeakerFaultModel?: boolean
  /** The organizations whose administrators sign. Default: all members of the channel whose keys this process has. */
  readonly signedBy?: readonly string[]
  /** The `updates` of an earlier plan, with the signatures of other organizations. */
  readonly signatures?: readonly MigrationUpdate[]
  /** How long a step may make no progress, in milliseconds. Default: 30,000. */
  readonly timeout?: number
  /** Called, and awaited, before each step and before the checks that precede maintenance mode. An error stops the migration there. */
  readonly onProgress?: (step: MigrationStep | 'catch-up' | 'preflight') => void | Promise<void>
}
