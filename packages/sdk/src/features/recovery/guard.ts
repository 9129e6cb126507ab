import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { Provider } from '@heddle/core/internal/compose/provider'
import { useFactory } from '@heddle/core/internal/compose/provider'
import { Tokens } from '@heddle/core/internal/compose/tokens'
import { BeforeGenesisToken, ChainGuardToken } from '@heddle/core/internal/extension-points/chain-guard'
import { MigrationSupportToken } from '@heddle/core/internal/extension-points/migration-support'
import { CatchUpToken } from '@heddle/core/internal/order/catch-up'
import { OrderedChainToken } from '@heddle/core/internal/order/ordered-chain'
import { OrdererSetToken, OrderingOptionsToken } from '@heddle/core/internal/order/orderer-set'
import { ChannelRecovery } from './channel-recovery.ts'
import type { RecoveryOptions } from './recovery-record.ts'

export const RecoveryOptionsToken = coreToken<RecoveryOptions>('RecoveryOptions')
export const ChannelRecoveryToken = coreToken<ChannelRecovery>('ChannelRecovery')

/** Applies the recovery rule to an orderer's channel. The caller provides the `RecoveryOptions`. */
export const CHAIN_GUARD: readonly Provider[] = [
  useFactory(BeforeGenesisToken, { options: RecoveryOptionsToken }, ({ options }) => options),
  useFactory(
    ChannelRecoveryToken,
    {
      channel: Tokens.ChannelName,
      environment: Tokens.Environment,
      provider: Tokens.IdentityProvider,
      consenter: Tokens.Consenter,
      store: Tokens.BlockStore,
      chain: OrderedChainToken,
      catchUp: CatchUpToken,
      orderers: OrdererSetToken,
      ordering: OrderingOptionsToken,
      options: RecoveryOptionsToken,
      migration: MigrationSupportToken,
    },
    ({ orderers, ordering, options, migration, ...deps }) =>
      new ChannelRecovery({
        ...ordering,
        ...options,
        ...orderers,
        ...deps,
        nodes: () => [
          ...orderers.members(),
          ...(ordering.peers?.(deps.chain.config) ?? []),
          ...(options.unlistedPeers?.() ?? []),
        ],
        runs: (consensusType) => migration.runs(consensusType),
      }),
  ),
  useFactory(ChainGuardToken, { recovery: ChannelRecoveryToken }, ({ recovery }) => recovery),
]
