// The pipeline of a peer: endorse, serve as a gateway, receive blocks, validate, commit, read.
// The order of a list is for the reader. The scope creates each component after its dependencies.

import { RetrierToken } from '@heddle/api/internal/concurrency/retrier'
import { ledgerFolder } from '@heddle/api/internal/files/data-folder'
import { StateSupportToken } from '@heddle/api/internal/ports/state-support'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import { PeerLedgerToken } from '../flow/commit/peer-ledger.ts'
import { Endorser, EndorserOptionsToken } from '../flow/endorse/endorser.ts'
import { PackageStore } from '../flow/lifecycle/packages/package-store.ts'
import { PrivateDataExchangeToken } from '../flow/private-data/exchange.ts'
import { BlockValidator } from '../flow/validate/block-validator.ts'
import { OwnSignatures, OwnSignaturesToken } from '../flow/validate/own-signatures.ts'
import { ChaincodeLoader } from '../node/peer/chaincode/chaincode-loader.ts'
import { ChaincodePreloader } from '../node/peer/chaincode/chaincode-preloader.ts'
import { ChaincodeRegistry, ChaincodeRegistryToken } from '../node/peer/chaincode/chaincode-registry.ts'
import { ChaincodePluginsToken } from '../node/peer/chaincode/chaincode-runtimes.ts'
import { ChannelIndexes, ChannelIndexesToken } from '../node/peer/chaincode/channel-indexes.ts'
import { type CommitSettings, Committer, CommitterOptionsToken } from '../node/peer/committer.ts'
import { AttemptTurnsToken } from '../node/peer/deaths/block-attempts.ts'
import { DeathWatch, DeathWatchToken } from '../node/peer/deaths/death-watch.ts'
import { DisseminationHost, DisseminationHostToken } from '../node/peer/dissemination-host.ts'
import { endorserOptions, PeerAdministrationToken } from '../node/peer/endorser-options.ts'
import { GatewayService } from '../node/peer/gateway/gateway-service.ts'
import { KeyHolds, KeyHoldsToken } from '../node/peer/holds/key-holds.ts'
import { LedgerReader } from '../node/peer/ledger-reader.ts'
import { committerOptions, discardState, LedgerOriginToken, openLedger } from '../node/peer/open-ledger.ts'
import { PeerChannel, PeerChannelToken } from '../node/peer/peer-channel.ts'
import { EndorserChannelsToken, PeerNode, PeerNodeToken } from '../node/peer/peer-node.ts'
import { PeerExchange, type PrivateDataOptions } from '../node/peer/private-data/peer-exchange.ts'
import { PrivateDataService, PrivateDataServiceToken } from '../node/peer/private-data/private-data-service.ts'
import { TrustedMsps, TrustedMspsToken } from '../node/peer/private-data/trusted-msps.ts'
import { ChannelSnapshots, ChannelSnapshotsToken } from '../node/peer/snapshots/channel-snapshots.ts'
import { Context } from './context.ts'
import { CHANNEL_STORAGE, NODE_PROVIDERS, ScrubRecordToken } from './node.ts'
import { pluginStep } from './plugins/plugin-step.ts'
import { close, type Provider, stop, useClass, useFactory } from './provider.ts'
import { Tokens } from './tokens.ts'

export const ChaincodeLoaderToken = coreToken<ChaincodeLoader>('ChaincodeLoader')
export const ChaincodePreloaderToken = coreToken<ChaincodePreloader>('ChaincodePreloader')
export const CommitSettingsToken = coreToken<CommitSettings>('CommitSettings')
export const PrivateDataOptionsToken = coreToken<PrivateDataOptions>('PrivateDataOptions')
const PeerExchangeToken = coreToken<PeerExchange>('PeerExchange')

const { NodeName, ChannelName, Disk, Environment, Signer, BlockStore, StateDB, HistoryStore } = Tokens
const { Config, Plugins, PluginContext } = Context

/** The node scope of a peer. The caller provides the `ChaincodePlugins`, the `StateSupport` and `ExplainTransaction`. */
export const PEER_PROVIDERS: readonly Provider[] = [
  ...NODE_PROVIDERS,

  // Early, so that it stops after everything that commits.
  useFactory(DeathWatchToken, [NodeName, Environment, RetrierToken, AttemptTurnsToken, Config], {
    create: (node, environment, retrier, turns, { folder, limits }) =>
      DeathWatch.start({
        node,
        environment,
        retrier,
        turns,
        isPersistent: folder !== undefined,
        // One more block is being received while the queue is full.
        pipelineBlocks: limits.pendingBlocks + 1,
      }),
    stop,
  }),

  // Chaincode
  useFactory(Tokens.ChaincodeRuntime, [Plugins, PluginContext], {
    create: (plugins, context) => plugins.chaincodeRuntime.create(context),
    start: (runtime, plugins, context) => pluginStep(plugins.chaincodeRuntime, context, () => runtime.start()),
    stop,
  }),
  useFactory(ChaincodeRegistryToken, [Disk, Tokens.ChaincodeRuntime], {
    create: (disk) => new ChaincodeRegistry(new PackageStore(disk)),
    stop: close,
  }),
  useFactory(ChaincodePreloaderToken, [Signer, EndorserChannelsToken, Environment], {
    create: ({ mspId }, channels, { logger }) =>
      new ChaincodePreloader(mspId, channels, logger.child({ subsystem: 'chaincode' })),
  }),
  useFactory(
    ChaincodeLoaderToken,
    [Tokens.ChaincodeRuntime, ChaincodeRegistryToken, ChaincodePreloaderToken, ChaincodePluginsToken, PluginContext],
    {
      create: (runtime, registry, preloader, plugins, context) =>
        new ChaincodeLoader({ ...context, runtime, registry, preloader, plugins }),
      start: (loader) => loader.start(),
      stop,
    },
  ),

  // Endorse
  useFactory(EndorserChannelsToken, [], { create: () => new Map() }),
  useFactory(OwnSignaturesToken, [], { create: () => new OwnSignatures() }),
  useFactory(
    EndorserOptionsToken,
    [Config, Signer, EndorserChannelsToken, ChaincodeRegistryToken, PeerAdministrationToken, Environment],
    {
      create: endorserOptions,
    },
  ),
  useClass(Tokens.Endorser, Endorser),

  // Receive blocks, and store their state
  useFactory(Tokens.Dissemination, [Plugins, PluginContext], {
    create: (plugins, context) => plugins.dissemination.create(context),
  }),
  useFactory(Tokens.StateDBProvider, [Plugins, PluginContext, Config, RetrierToken, StateSupportToken], {
    async create(plugins, context, { limits }, retrier, support) {
      const plugin = plugins.stateDbOf(context.node)
      const provider = await plugin.create(context)
      return plugin.capabilities.remote ? support.withCache(provider, limits.stateCacheBytes, retrier) : provider
    },
    stop: close,
  }),

  // Starts and stops the endorser, the dissemination and the channels, which must stop before any store closes.
  useClass(PeerNodeToken, PeerNode),
]

/** The gateway scope: it collects endorsements for clients and submits their transactions. It outlives the restart of a peer. */
export const GATEWAY_PROVIDERS: readonly Provider[] = [useClass(Tokens.GatewayService, GatewayService)]

/** The channel scope of a peer. The caller provides the `HistoryStore` and the `PrivateDataStore`. */
export const PEER_CHANNEL_PROVIDERS: readonly Provider[] = [
  // Stores
  ...CHANNEL_STORAGE,
  useFactory(StateDB, [Tokens.StateDBProvider, ChannelName, Plugins, PluginContext, ScrubRecordToken, BlockStore], {
    async create(stores, channel, plugins, context, record) {
      await record.discardIfDamaged('state', () => discardState(stores, channel), context.environment.logger.child({ channel }))
      return pluginStep(plugins.stateDbOf(context.node), context, () => stores.open(channel))
    },
    start: (db, _stores, _channel, plugins, context, record, blocks) =>
      pluginStep(plugins.stateDbOf(context.node), context, async () => {
        // A store in plain JavaScript may have nothing to open.
        await db.open?.()
        if (blocks.height > 0 && (await db.savePoint()) === undefined) await record.noteNewState()
      }),
    stop: close,
  }),

  // Receive
  useClass(DisseminationHostToken, DisseminationHost),

  // Validate
  useClass(Tokens.BlockValidator, BlockValidator),

  // Commit
  useFactory(
    PeerLedgerToken,
    [
      ChannelName,
      NodeName,
      Environment,
      BlockStore,
      StateDB,
      HistoryStore,
      Tokens.PrivateDataStore,
      LedgerOriginToken,
      StateSupportToken,
    ],
    {
      create: (channel, node, { logger, clock, disk }, blocks, state, history, privateStore, origin, support) =>
        openLedger(
          {
            channel,
            node,
            blocks,
            state: state.capabilities.snapshot ? state : support.withSnapshots(state),
            history,
            privateStore,
            clock,
            disk,
            logger: logger.child({ subsystem: 'ledger', channel }),
          },
          origin,
        ),
      stop: (ledger) => ledger.privateData.stop(),
    },
  ),
  useFactory(
    CommitterOptionsToken,
    [PeerLedgerToken, Tokens.IdentityProvider, Environment, CommitSettingsToken, LedgerOriginToken],
    {
      create: committerOptions,
    },
  ),
  useFactory(
    TrustedMspsToken,
    [CommitterOptionsToken, PeerLedgerToken, Tokens.IdentityProvider, Environment, LedgerOriginToken],
    {
      create: (options, ledger, provider, { disk, logger }, { genesis }) =>
        TrustedMsps.open({
          ...options,
          anchors: [genesis ?? [], options.joinBlock ?? []].flat(),
          ledger,
          provider,
          disk,
          logger: logger.child({ subsystem: 'private-data', channel: ledger.channel }),
        }),
      stop,
    },
  ),
  useClass(Tokens.Committer, Committer),
  useClass(ChannelSnapshotsToken, ChannelSnapshots),

  // Distribute private data
  useFactory(PeerExchangeToken, [PrivateDataOptionsToken, Signer, Environment, PeerLedgerToken], {
    create: (options, { mspId }, environment, ledger) =>
      PeerExchange.open({ ...options, mspId, environment, ledger, folder: `${ledgerFolder(ledger.channel)}/transient` }),
    stop: close,
  }),
  useFactory(PrivateDataExchangeToken, [PeerExchangeToken], { create: (exchange) => exchange }),
  useFactory(
    PrivateDataServiceToken,
    [PeerExchangeToken, Tokens.Committer, TrustedMspsToken, PrivateDataOptionsToken, Environment],
    {
      create: (...deps) => new PrivateDataService(...deps),
      stop,
    },
  ),

  // Avoid conflicts
  useClass(KeyHoldsToken, KeyHolds),

  // Read
  useClass(Tokens.LedgerReader, LedgerReader),
  useClass(ChannelIndexesToken, ChannelIndexes),
  useClass(PeerChannelToken, PeerChannel),
]
