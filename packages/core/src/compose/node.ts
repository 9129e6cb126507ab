import { Retrier, RetrierToken } from '@heddle/api/internal/concurrency/retrier'
import { SIGNATURE_POOL } from '@heddle/api/internal/ports/descriptors/identity'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import { withLabels } from '@heddle/api/transport'
import { ScrubRecord } from '../flow/scrub/scrub-record.ts'
import { lockNodeFolder } from '../node/staged-restore.ts'
import { Context } from './context.ts'
import { guardPort, isGuarded, RETRIER } from './plugins/plugin-faults.ts'
import { pluginStep } from './plugins/plugin-step.ts'
import { close, type Provider, useFactory } from './provider.ts'
import { Tokens } from './tokens.ts'

const DiskLock = coreToken<{ release(): Promise<void> }>('DiskLock')

const { Clock, Random, Logger, Metrics, NodeName, Disk, Transport, Environment, IdentityProvider, BlockStoreProvider } = Tokens
const { BaseEnvironment, Config, Identity, LocalNodes, Plugins, PluginContext } = Context

/** The components that peers and orderers have in common. The caller provides the `Disk`, the `Transport` and the `Signer`. */
export const NODE_PROVIDERS: readonly Provider[] = [
  useFactory(BaseEnvironment, [NodeName, Clock, Random, Logger, Metrics], {
    create: (node, clock, random, logger, metrics) => ({
      clock,
      random: random.fork(`node ${node}`),
      logger: logger.child({ node }),
      metrics,
    }),
  }),
  // Before any port, because the scope guards overrides with it.
  useFactory(RetrierToken, [BaseEnvironment], { create: (base) => new Retrier(base) }),
  // Two processes that write the same ledger would corrupt it.
  useFactory(DiskLock, [Disk, NodeName], { create: lockNodeFolder, stop: (lock) => lock.release() }),
  useFactory(Environment, [NodeName, BaseEnvironment, Disk, Transport], {
    // Without the label, the nodes of one process would overwrite each other's gauges.
    create: (node, base, disk, transport) => ({ ...base, disk, transport, metrics: withLabels(base.metrics, { node }) }),
  }),
  useFactory(PluginContext, [Config, LocalNodes, Context.Node, Identity, Environment, Tokens.SignaturePool, RetrierToken], {
    create: ({ base, organizations, seed }, local, { name, role, mspId }, identity, environment, signatures, retrier) => ({
      node: name,
      role,
      mspId,
      identity,
      peers: organizations.find((organization) => organization.mspId === mspId)?.peers ?? [],
      environment,
      // An override of the network's pool is shared, but each node retries its own calls.
      signatures: isGuarded(signatures)
        ? guardPort(signatures, SIGNATURE_POOL, { plugin: 'overrides', node: name, retrier })
        : signatures,
      [RETRIER]: retrier,
      local,
      seeded: seed !== undefined,
      ...(base === undefined ? {} : { base }),
    }),
  }),
  useFactory(IdentityProvider, [Plugins, PluginContext], {
    create: ({ identity }, context) => identity.create(context),
    stop: close,
  }),
  useFactory(BlockStoreProvider, [Plugins, PluginContext], {
    create: ({ blockStore }, context) => blockStore.create(context),
    stop: close,
  }),
]

export const ScrubRecordToken = coreToken<ScrubRecord>('ScrubRecord')

/** The block store of a channel, on a peer or an orderer, and what the node remembers of damage to the channel's stores. */
export const CHANNEL_STORAGE: readonly Provider[] = [
  useFactory(ScrubRecordToken, [Environment, Tokens.ChannelName], {
    create: ({ disk }, channel) => ScrubRecord.open(disk, channel),
  }),
  useFactory(Tokens.BlockStore, [BlockStoreProvider, Tokens.ChannelName, Plugins, PluginContext, ScrubRecordToken], {
    async create(stores, channel, plugins, context, record) {
      await record.discardIfDamaged('index', () => stores.reindex?.(channel), context.environment.logger.child({ channel }))
      return pluginStep(plugins.blockStore, context, () => stores.open(channel))
    },
    stop: close,
  }),
]
