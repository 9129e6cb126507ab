import { withLabels } from '../adapters/environment/metrics.ts'
import { Retrier, RetrierToken } from '../concurrency/retrier.ts'
import type { WireEnvironment } from '../node/rpc/wire.ts'
import { lockNodeFolder } from '../node/staged-restore.ts'
import { signerOf } from '../pki/external-key.ts'
import { RotatingSigner } from '../pki/rotating-signer.ts'
import { SIGNATURE_POOL } from '../ports/descriptors/identity.ts'
import { coreToken } from '../ports/tokens.ts'
import { Context } from './context.ts'
import { guardPort, isGuarded, RETRIER } from './plugins/plugin-faults.ts'
import { pluginStep } from './plugins/plugin-step.ts'
import { close, type Provider, stop, useFactory } from './provider.ts'
import { Tokens } from './tokens.ts'

/** The default `Signer`, whose certificate can be renewed while the node runs. */
export const RotatingSignerToken = coreToken<RotatingSigner>('RotatingSigner')
const DiskLock = coreToken<{ release(): Promise<void> }>('DiskLock')
/** The clock, randomness, logger and metrics of one node. */
const BaseEnvironment = coreToken<WireEnvironment>('BaseEnvironment')

const { Clock, Random, Logger, Metrics, NodeName, Disk, Transport, Environment, IdentityProvider, BlockStoreProvider } = Tokens
const { Config, Hub, Member, Plugins, PluginContext, Resources } = Context

/** The components that peers and orderers have in common. */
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
  useFactory(Disk, [Resources, NodeName], { create: ({ disks }, name) => disks.open(name) }),
  // Two processes that write the same ledger would corrupt it.
  useFactory(DiskLock, [Disk, NodeName], { create: lockNodeFolder, stop: (lock) => lock.release() }),
  useFactory(Transport, [Resources, Hub, Member, BaseEnvironment], {
    create: ({ wire }, hub, member, base) =>
      wire?.node(member, { ...base, logger: base.logger.child({ subsystem: 'transport' }) }) ??
      hub.connect({ name: member.name, identity: member.identity }, base.metrics),
    // With an external key, TLS needs the Signer, which is created later. The node then starts the transport.
    start: (transport, { wire }, _hub, member) =>
      wire !== undefined && member.isKeyExternal === true ? undefined : transport.start(),
    stop,
  }),
  useFactory(Environment, [NodeName, BaseEnvironment, Disk, Transport], {
    // Without the label, the nodes of one process would overwrite each other's gauges.
    create: (node, base, disk, transport) => ({ ...base, disk, transport, metrics: withLabels(base.metrics, { node }) }),
  }),
  useFactory(PluginContext, [Config, Resources, Context.Node, Member, Environment, Tokens.SignaturePool, RetrierToken], {
    create: (
      { base, organizations, seed },
      { local },
      { name, role, mspId },
      { identity },
      environment,
      signatures,
      retrier,
    ) => ({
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
  useFactory(RotatingSignerToken, [IdentityProvider, Member], {
    create: (provider, member) => new RotatingSigner(signerOf(provider, member)),
  }),
  useFactory(Tokens.Signer, [RotatingSignerToken], { create: (signer) => signer }),
  useFactory(BlockStoreProvider, [Plugins, PluginContext], {
    create: ({ blockStore }, context) => blockStore.create(context),
    stop: close,
  }),
]

/** The block store of a channel, on a peer or an orderer. */
export const CHANNEL_BLOCK_STORE: Provider = useFactory(
  Tokens.BlockStore,
  [BlockStoreProvider, Tokens.ChannelName, Plugins, PluginContext],
  {
    create: (stores, channel, plugins, context) => pluginStep(plugins.blockStore, context, () => stores.open(channel)),
    stop: close,
  },
)
