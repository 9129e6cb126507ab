// A channel moves from one ordering plugin to another at a config block. Every orderer has this feature, since any chain may have such a block.

import { coreToken } from '@heddle/api/internal/ports/tokens'
import { Context } from '@heddle/core/internal/compose/context'
import type { Provider } from '@heddle/core/internal/compose/provider'
import { later, useFactory, useStep, whenOpen } from '@heddle/core/internal/compose/provider'
import { Tokens } from '@heddle/core/internal/compose/tokens'
import { OrderingHostToken } from '@heddle/core/internal/order/ordering-host'
import { ProcessContext } from '../../compose/process-context.ts'
import { ConsenterSetToken } from '../../nodes/consenter-set.ts'
import { NodeDepsToken } from '../../nodes/node-deps.ts'
import { ServedChannelToken } from '../../nodes/served-channel.ts'
import { ChannelMigration } from './channel-migration.ts'
import { consensusSwitch } from './switching.ts'
import { LocalTakeover } from './takeover.ts'

export const LocalTakeoverToken = coreToken<LocalTakeover>('LocalTakeover')
const ChannelMigrationToken = coreToken<ChannelMigration>('ChannelMigration')

// The tokens have the names under which the factories take them.
const { Environment: environment, IdentityProvider: provider } = Tokens
const migration = ChannelMigrationToken

/** For the channel scope of an orderer. */
export const MIGRATION: readonly Provider[] = [
  useFactory(
    migration,
    {
      channel: Tokens.ChannelName,
      self: Context.Node,
      genesis: Context.Genesis,
      config: Context.Config,
      setups: ProcessContext.Setups,
      consenters: ConsenterSetToken,
      network: NodeDepsToken,
      provider,
      environment,
      takeover: later(LocalTakeoverToken),
    },
    ({ self, network, ...deps }) =>
      new ChannelMigration({ ...deps, node: self.name, mspId: self.mspId, directory: network.directory }),
  ),
  ...consensusSwitch(migration),
  useFactory(
    LocalTakeoverToken,
    { host: OrderingHostToken, served: ServedChannelToken, migration, provider, environment },
    ({ host, served: { identity }, migration, provider, environment: { clock } }) =>
      new LocalTakeover({ host, identity, provider, clock, plugin: (next) => migration.openPlugin(next) }),
  ),
  ...whenOpen(
    useStep('ServeTakeover', { transport: Tokens.Transport, takeover: LocalTakeoverToken }, ({ transport, takeover }) =>
      takeover.serve(transport),
    ),
  ),
]
