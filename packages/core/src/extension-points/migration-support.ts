import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { ChannelConfig } from '../channel/config/channel-config.ts'

/**
 * Extension point: what an orderer knows about the plugins that a channel may move between. The kernel has no default for it, nor for the
 * `OrderingService` that goes with it. That service must run only the plugin of the chain's current epoch, and must cut it off from the
 * chain within the call that adds a handover block (see `OrderedChain.onHandover`).
 */
export interface MigrationSupport {
  /** Whether this orderer runs the plugin for a consensus type. Otherwise it only follows the chain. */
  runs(consensusType: string): boolean
  /**
   * Checks that the orderers of the plugin that `next` names can take over. It is called at ingress only, so the answer may depend on the moment.
   *
   * @throws OrderError ORDER_CONFIG_REFUSED
   */
  checkTakeover(next: ChannelConfig): Promise<void>
}

export const MigrationSupportToken = coreToken<MigrationSupport>('MigrationSupport')
