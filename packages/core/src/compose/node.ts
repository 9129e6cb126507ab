import { Retrier, RetrierToken } from '@heddle/api/internal/concurrency/retrier'
import { SIGNATURE_POOL } from '@heddle/api/internal/ports/descriptors/identity'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import { withLabels } from '@heddle/api/transport'
import { InteropRulesToken, NO_INTEROP_RULES } from '../extension-points/interop-rules.ts'
import { NO_STEP_RECORDER, StepRecorderToken } from '../extension-points/step-recorder.ts'
import { NO_STORE_GUARD, StoreGuardToken } from '../extension-points/store-guard.ts'
import { lockNodeFolder } from '../node/node-folder.ts'
import { Context } from './context.ts'
import { guardPort, isGuarded, RETRIER } from './plugins/plugin-faults.ts'
import { pluginStep } from './plugins/plugin-step.ts'
import { close, type Provider, useFactory, useValue } from './provider.ts'
import { Tokens } from './tokens.ts'

const DiskLock = coreToken<{ release(): Promise<void> }>('DiskLock')

// The tokens have the names under which the factories take them.
const { NodeName: node, ChannelName: channel, Disk: disk, Environment: environment } = Tokens
const { BaseEnvironment: base, Plugins: plugins, PluginContext: context } = Context

/** The components that peers and orderers have in common. The caller provides the `Disk`, the `Transport` and the `Signer`. */
export const NODE_PROVIDERS: readonly Provider[] = [
  useFactory(
    base,
    { node, clock: Tokens.Clock, random: Tokens.Random, logger: Tokens.Logger, metrics: Tokens.Metrics },
    ({ node, clock, random, logger, metrics }) => ({
      clock,
      random: random.fork(`node ${node}`),
      logger: logger.child({ node }),
      metrics,
    }),
  ),
  // Before any port, because the scope guards overrides with it.
  useFactory(RetrierToken, { base }, ({ base }) => new Retrier(base)),
  // Two processes that write the same ledger would corrupt it.
  useFactory(
    DiskLock,
    { disk, node },
    { create: ({ disk, node }) => lockNodeFolder(disk, node), stop: (lock) => lock.release() },
  ),
  useFactory(environment, { node, base, disk, transport: Tokens.Transport }, ({ node, base, disk, transport }) => ({
    ...base,
    disk,
    transport,
    // Without the label, the nodes of one process would overwrite each other's gauges.
    metrics: withLabels(base.metrics, { node }),
  })),
  useFactory(
    context,
    {
      config: Context.Config,
      local: Context.LocalNodes,
      self: Context.Node,
      identity: Context.Identity,
      environment,
      signatures: Tokens.SignaturePool,
      retrier: RetrierToken,
    },
    ({ config, local, self: { name, role, mspId }, identity, environment, signatures, retrier }) => ({
      node: name,
      role,
      mspId,
      identity,
      peers: config.organizations.find((organization) => organization.mspId === mspId)?.peers ?? [],
      environment,
      // An override of the network's pool is shared, but each node retries its own calls.
      signatures: isGuarded(signatures)
        ? guardPort(signatures, SIGNATURE_POOL, { plugin: 'overrides', node: name, retrier })
        : signatures,
      [RETRIER]: retrier,
      local,
      seeded: config.seed !== undefined,
      ...(config.base === undefined ? {} : { base: config.base }),
    }),
  ),
  useFactory(
    Tokens.IdentityProvider,
    { plugins, context },
    {
      create: ({ plugins, context }) => plugins.identity.create(context),
      stop: close,
    },
  ),
  useFactory(
    Tokens.BlockStoreProvider,
    { plugins, context },
    {
      create: ({ plugins, context }) => plugins.blockStore.create(context),
      stop: close,
    },
  ),
]

/** What the channels of peers and orderers have in common. */
export const CHANNEL_PROVIDERS: readonly Provider[] = [
  useValue(StoreGuardToken, NO_STORE_GUARD),
  useValue(InteropRulesToken, NO_INTEROP_RULES),
  useValue(StepRecorderToken, NO_STEP_RECORDER),
  useFactory(
    Tokens.BlockStore,
    { stores: Tokens.BlockStoreProvider, channel, plugins, context, guard: StoreGuardToken },
    {
      async create({ stores, channel, plugins, context, guard }) {
        await guard.beforeOpen('index')
        return pluginStep(plugins.blockStore, context, () => stores.open(channel))
      },
      stop: close,
    },
  ),
]
