import type { Token } from '@heddle/api/internal/ports/tokens'
import { OrderError } from '@heddle/api/ordering-service'
import type { Provider } from '@heddle/core/internal/compose/provider'
import { useFactory } from '@heddle/core/internal/compose/provider'
import { Tokens } from '@heddle/core/internal/compose/tokens'
import { MigrationSupportToken } from '@heddle/core/internal/extension-points/migration-support'
import { CatchUpToken } from '@heddle/core/internal/order/catch-up'
import { OrderedChainToken } from '@heddle/core/internal/order/ordered-chain'
import { OrdererSetToken } from '@heddle/core/internal/order/orderer-set'
import { ChannelRecoveryToken } from '../recovery/guard.ts'
import type { PluginAssignment } from './consensus-switch.ts'
import { ConsensusSwitch } from './consensus-switch.ts'

const SWITCH = {
  consenter: Tokens.Consenter,
  host: Tokens.ChannelHost,
  chain: OrderedChainToken,
  nodes: OrdererSetToken,
  catchUp: CatchUpToken,
  recovery: ChannelRecoveryToken,
}

/** Runs the plugin that the channel's config names, and replaces it at each handover. */
export function consensusSwitch(migration: Token<PluginAssignment>): Provider[] {
  return [
    useFactory(MigrationSupportToken, { migration }, ({ migration }) => migration),
    useFactory(Tokens.OrderingService, { ...SWITCH, migration }, (deps) => new ConsensusSwitch(deps)),
  ]
}

/** For an orderer outside a network, which has one plugin and rejects a change of consensus type. */
export const ONE_PLUGIN: readonly Provider[] = [
  useFactory(MigrationSupportToken, { chain: OrderedChainToken }, ({ chain }) => ({
    runs: () => true,
    async checkTakeover({ ordering: { consensusType: to } }) {
      const data = { reason: 'CONFIG_UPDATE_FORBIDDEN', from: chain.config.ordering.consensusType, to }
      throw new OrderError('ORDER_CONFIG_REFUSED', `this orderer has no plugin for the consensus type ${to}`, data)
    },
  })),
  useFactory(Tokens.OrderingService, SWITCH, (deps) => new ConsensusSwitch({ ...deps, migration: undefined })),
]
