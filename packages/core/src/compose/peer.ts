// The pipeline of a peer: endorse, serve as a gateway, receive blocks, validate, commit, read.
// The order of a list is for the reader. The scope creates each component after its dependencies.

import { RetrierToken } from '@heddle/api/internal/concurrency/retrier'
import { ledgerFolder } from '@heddle/api/internal/files/data-folder'
import { StateSupportToken } from '@heddle/api/internal/ports/state-support'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import { PeerLedgerToken } from '../commit/peer-ledger.ts'
import { BlockSteps, BlockStepsToken } from '../commit/pipeline/block-steps.ts'
import type { CommitSettings } from '../commit/pipeline/commit-options.ts'
import { CommitterOptionsToken } from '../commit/pipeline/commit-options.ts'
import { Committer } from '../commit/pipeline/committer.ts'
import { committerOptions, LedgerOriginToken, openLedger } from '../commit/pipeline/open-ledger.ts'
import { DisseminationHost, DisseminationHostToken } from '../deliver/peer/dissemination-host.ts'
import { Endorser } from '../endorse/endorser.ts'
import { EndorserOptionsToken } from '../endorse/options.ts'
import { CommitGuardToken, NO_COMMIT_GUARD } from '../extension-points/commit-guard.ts'
import { ConflictAvoidanceToken, NO_CONFLICT_AVOIDANCE } from '../extension-points/conflict-avoidance.ts'
import { InteropRulesToken } from '../extension-points/interop-rules.ts'
import { LedgerBasesToken, NO_LEDGER_BASES } from '../extension-points/ledger-base.ts'
import { NO_PROBLEM_REPORT, ProblemReportToken } from '../extension-points/problem-report.ts'
import { StoreGuardToken } from '../extension-points/store-guard.ts'
import { GatewayService } from '../gateway/gateway-service.ts'
import { PackageStore } from '../lifecycle/packages/package-store.ts'
import { ChaincodeLoader } from '../lifecycle/running/chaincode-loader.ts'
import { ChaincodePreloader } from '../lifecycle/running/chaincode-preloader.ts'
import { ChaincodeRegistry, ChaincodeRegistryToken } from '../lifecycle/running/chaincode-registry.ts'
import { ChaincodePluginsToken } from '../lifecycle/running/chaincode-runtimes.ts'
import { ChannelIndexes, ChannelIndexesToken } from '../lifecycle/running/channel-indexes.ts'
import { endorserOptions, PeerAdministrationToken } from '../node/peer/endorser-options.ts'
import { LedgerReader } from '../node/peer/ledger-reader.ts'
import { PeerChannel, PeerChannelToken } from '../node/peer/peer-channel.ts'
import { EndorserChannelsToken, PeerNode, PeerNodeToken } from '../node/peer/peer-node.ts'
import type { PrivateDataOptions } from '../private-data/distribution/peer-exchange.ts'
import { PeerExchange } from '../private-data/distribution/peer-exchange.ts'
import { PrivateDataService, PrivateDataServiceToken } from '../private-data/distribution/private-data-service.ts'
import { TrustedMsps, TrustedMspsToken } from '../private-data/distribution/trusted-msps.ts'
import { PrivateDataExchangeToken } from '../private-data/exchange.ts'
import { BlockValidator } from '../validate/block-validator.ts'
import { OwnSignatures, OwnSignaturesToken } from '../validate/own-signatures.ts'
import { Context } from './context.ts'
import { CHANNEL_PROVIDERS, NODE_PROVIDERS } from './node.ts'
import { pluginStep } from './plugins/plugin-step.ts'
import { close, later, type Provider, stop, useClass, useFactory, useValue } from './provider.ts'
import { Tokens } from './tokens.ts'

export const ChaincodeLoaderToken = coreToken<ChaincodeLoader>('ChaincodeLoader')
export const ChaincodePreloaderToken = coreToken<ChaincodePreloader>('ChaincodePreloader')
export const CommitSettingsToken = coreToken<CommitSettings>('CommitSettings')
export const PrivateDataOptionsToken = coreToken<PrivateDataOptions>('PrivateDataOptions')
const PeerExchangeToken = coreToken<PeerExchange>('PeerExchange')

// The tokens have the names under which the factories take them.
const { NodeName: node, ChannelName: channel, Environment: environment, Signer: signer, IdentityProvider: provider } = Tokens
const { BlockStore: blocks, ChaincodeRuntime: runtime } = Tokens
const { Config: config, Plugins: plugins, PluginContext: context } = Context
const registry = ChaincodeRegistryToken
const channels = EndorserChannelsToken
const ledger = PeerLedgerToken
const origin = LedgerOriginToken

/** The node scope of a peer. The caller provides the `ChaincodePlugins`, the `StateSupport` and `ExplainTransaction`. */
export const PEER_PROVIDERS: readonly Provider[] = [
  ...NODE_PROVIDERS,

  // Chaincode
  useFactory(
    runtime,
    { plugins, context },
    {
      create: ({ plugins, context }) => plugins.chaincodeRuntime.create(context),
      start: (runtime, { plugins, context }) => pluginStep(plugins.chaincodeRuntime, context, () => runtime.start()),
      stop,
    },
  ),
  useFactory(
    registry,
    { disk: Tokens.Disk, runtime },
    {
      create: ({ disk }) => new ChaincodeRegistry(new PackageStore(disk)),
      stop: close,
    },
  ),
  useFactory(
    ChaincodePreloaderToken,
    { signer, channels, environment },
    ({ signer, channels, environment }) =>
      new ChaincodePreloader(signer.mspId, channels, environment.logger.child({ subsystem: 'chaincode' })),
  ),
  useFactory(
    ChaincodeLoaderToken,
    { runtime, registry, preloader: ChaincodePreloaderToken, plugins: ChaincodePluginsToken, context },
    {
      create: ({ context, ...deps }) => new ChaincodeLoader({ ...context, ...deps }),
      start: (loader) => loader.start(),
      stop,
    },
  ),

  // Endorse
  useFactory(channels, {}, () => new Map()),
  useFactory(OwnSignaturesToken, {}, () => new OwnSignatures()),
  useFactory(
    EndorserOptionsToken,
    { config, signer, channels, registry, administration: PeerAdministrationToken, environment },
    endorserOptions,
  ),
  useClass(Tokens.Endorser, Endorser),

  // Receive blocks, and store their state
  useFactory(Tokens.Dissemination, { plugins, context }, ({ plugins, context }) => plugins.dissemination.create(context)),
  useFactory(
    Tokens.StateDBProvider,
    { plugins, context, config, retrier: RetrierToken, support: StateSupportToken },
    {
      async create({ plugins, context, config, retrier, support }) {
        const plugin = plugins.stateDbOf(context.node)
        const stores = await plugin.create(context)
        return plugin.capabilities.remote ? support.withCache(stores, config.limits.stateCacheBytes, retrier) : stores
      },
      stop: close,
    },
  ),

  // Starts and stops the endorser, the dissemination and the channels, which must stop before any store closes.
  useClass(PeerNodeToken, PeerNode),
]

/** The gateway scope: it collects endorsements for clients and submits their transactions. It outlives the restart of a peer. */
export const GATEWAY_PROVIDERS: readonly Provider[] = [useClass(Tokens.GatewayService, GatewayService)]

/** The pipeline of a peer's channel. The caller provides the `HistoryStore` and the `PrivateDataStore`. */
export const PEER_CHANNEL_PROVIDERS: readonly Provider[] = [
  ...CHANNEL_PROVIDERS,
  useValue(LedgerBasesToken, NO_LEDGER_BASES),
  useValue(CommitGuardToken, NO_COMMIT_GUARD),
  useValue(ProblemReportToken, NO_PROBLEM_REPORT),

  // Store the state
  useFactory(
    Tokens.StateDB,
    { stores: Tokens.StateDBProvider, channel, plugins, context, guard: StoreGuardToken, blocks },
    {
      async create({ stores, channel, plugins, context, guard }) {
        await guard.beforeOpen('state')
        return pluginStep(plugins.stateDbOf(context.node), context, () => stores.open(channel))
      },
      start: (db, { plugins, context, guard, blocks }) =>
        pluginStep(plugins.stateDbOf(context.node), context, async () => {
          // A store in plain JavaScript may have nothing to open.
          await db.open?.()
          if (blocks.height > 0 && (await db.savePoint()) === undefined) await guard.beforeRebuild()
        }),
      stop: close,
    },
  ),

  // Receive
  useClass(DisseminationHostToken, DisseminationHost),

  // Validate
  useClass(Tokens.BlockValidator, BlockValidator),

  // Commit
  useFactory(
    ledger,
    {
      channel,
      node,
      environment,
      blocks,
      state: Tokens.StateDB,
      history: Tokens.HistoryStore,
      privateStore: Tokens.PrivateDataStore,
      origin,
      support: StateSupportToken,
      bases: LedgerBasesToken,
      guard: CommitGuardToken,
      committer: later(Tokens.Committer),
    },
    {
      create: ({ environment: { logger, clock }, state, origin, support, committer, ...deps }) =>
        openLedger(
          {
            ...deps,
            state: state.capabilities.snapshot ? state : support.withSnapshots(state),
            clock,
            logger: logger.child({ subsystem: 'ledger', channel: deps.channel }),
            onFailure: (error) => committer()?.halt(error),
          },
          origin,
        ),
      stop: (ledger) => ledger.privateData.stop(),
    },
  ),
  useFactory(CommitterOptionsToken, { ledger, provider, environment, settings: CommitSettingsToken, origin }, committerOptions),
  useFactory(
    TrustedMspsToken,
    { options: CommitterOptionsToken, ledger, provider, environment, origin },
    {
      create: ({ options, ledger, provider, environment: { disk, logger }, origin }) =>
        TrustedMsps.open({
          ...options,
          anchors: [origin.genesis ?? [], options.joinBlock ?? []].flat(),
          ledger,
          provider,
          disk,
          logger: logger.child({ subsystem: 'private-data', channel: ledger.channel }),
        }),
      stop,
    },
  ),
  useClass(BlockStepsToken, BlockSteps),
  useClass(Tokens.Committer, Committer),

  // Distribute private data
  useFactory(
    PeerExchangeToken,
    { options: PrivateDataOptionsToken, signer, environment, ledger },
    {
      create: ({ options, signer: { mspId }, environment, ledger }) =>
        PeerExchange.open({ ...options, mspId, environment, ledger, folder: `${ledgerFolder(ledger.channel)}/transient` }),
      stop: close,
    },
  ),
  useFactory(PrivateDataExchangeToken, { exchange: PeerExchangeToken }, ({ exchange }) => exchange),
  useFactory(
    PrivateDataServiceToken,
    {
      exchange: PeerExchangeToken,
      committer: Tokens.Committer,
      msps: TrustedMspsToken,
      options: PrivateDataOptionsToken,
      environment,
      interop: InteropRulesToken,
    },
    {
      create: ({ exchange, committer, msps, options, environment, interop }) =>
        new PrivateDataService(exchange, committer, msps, options, environment, interop),
      stop,
    },
  ),

  // Read
  useValue(ConflictAvoidanceToken, NO_CONFLICT_AVOIDANCE),
  useClass(Tokens.LedgerReader, LedgerReader),
  useClass(ChannelIndexesToken, ChannelIndexes),
  useClass(PeerChannelToken, PeerChannel),
]
