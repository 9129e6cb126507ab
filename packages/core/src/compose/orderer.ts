// The pipeline of an orderer: filter envelopes, order them, store the blocks, deliver them.

import { DEFAULT_IN_FLIGHT_CAPACITY } from '@heddle/api/internal/ordering/limits'
import { scaledToMemory } from '@heddle/api/utilities'
import { BeforeGenesisToken, ChainGuardToken } from '../extension-points/chain-guard.ts'
import { ConfigReviewToken, NO_CONFIG_REVIEW } from '../extension-points/config-review.ts'
import { MigrationSupportToken } from '../extension-points/migration-support.ts'
import { openChain } from '../node/open-chain.ts'
import { OrdererNode, OrdererNodeToken } from '../node/orderer-node.ts'
import { BroadcastService, BroadcastServiceToken } from '../order/broadcast-service.ts'
import { CatchUp, CatchUpToken } from '../order/catch-up.ts'
import { ConfigProcessor, ConfigProcessorToken } from '../order/config-processor.ts'
import { InFlightEnvelopes, InFlightEnvelopesToken } from '../order/in-flight-envelopes.ts'
import { IngressFilters, IngressFiltersToken } from '../order/ingress-filters.ts'
import { OrderedChain, OrderedChainToken } from '../order/ordered-chain.ts'
import { OrdererSetToken, OrderingOptionsToken, ordererSet } from '../order/orderer-set.ts'
import { OrderingHost, OrderingHostToken } from '../order/ordering-host.ts'
import { OrderingMetrics, OrderingMetricsToken } from '../order/ordering-metrics.ts'
import { orderingLoad, PluginHost } from '../order/plugin-host.ts'
import { checkQuorumRemains } from '../order/quorum-guard.ts'
import { Context } from './context.ts'
import { CHANNEL_PROVIDERS, NODE_PROVIDERS } from './node.ts'
import { later, type Provider, useClass, useFactory, useRequired, useValue } from './provider.ts'
import { Tokens } from './tokens.ts'

// The tokens have the names under which the factories take them.
const { NodeName: node, ChannelName: channel, Environment: environment, IdentityProvider: provider, Signer: signer } = Tokens
const { BlockStore: store, Consenter: consenter } = Tokens
const options = OrderingOptionsToken
const chain = OrderedChainToken
const nodes = OrdererSetToken
const filters = IngressFiltersToken
const configs = ConfigProcessorToken
const inFlight = InFlightEnvelopesToken
const catchUp = CatchUpToken

/** The node scope of an orderer. The caller provides the `Consenter`. */
export const ORDERER_PROVIDERS: readonly Provider[] = [
  ...NODE_PROVIDERS,
  // Starts and stops the consenter and the channels, which must stop before any store closes.
  useClass(OrdererNodeToken, OrdererNode),
]

/** The pipeline of an orderer's channel. The caller provides the `OrderingOptions`, and the extension points that have no default. */
export const ORDERER_CHANNEL_PROVIDERS: readonly Provider[] = [
  ...CHANNEL_PROVIDERS,
  useValue(ConfigReviewToken, NO_CONFIG_REVIEW),

  // Store the blocks
  useRequired(BeforeGenesisToken),
  useFactory(
    chain,
    {
      channel,
      node,
      genesis: Context.Genesis,
      store,
      provider,
      signer,
      environment,
      guarded: BeforeGenesisToken,
      host: later(OrderingHostToken),
    },
    async ({ channel, node, genesis, store, provider, signer, environment, host }) => {
      await openChain(store, genesis, node, channel)
      return OrderedChain.open(
        { channel, store, provider, signer, random: environment.random },
        {
          durable: (blocks) => host()?.events.durable(blocks),
          configured: (next) => host()?.events.configured(next),
          halted: (error) => host()?.events.halted(error),
        },
      )
    },
  ),
  useFactory(nodes, { chain, options, signer, environment }, ordererSet),
  useFactory(
    catchUp,
    { channel, chain, nodes, options, provider, environment, service: later(Tokens.OrderingService) },
    ({ nodes, options, service, ...deps }) =>
      new CatchUp({ ...options, ...nodes, ...deps, adopted: (...adopted) => service()?.adopted(...adopted) }),
  ),
  useRequired(ChainGuardToken),

  // Filter envelopes
  useRequired(MigrationSupportToken),
  useFactory(
    filters,
    { channel, provider, environment },
    ({ channel, provider, environment }) => new IngressFilters(channel, provider, environment.clock),
  ),
  useFactory(
    configs,
    {
      channel,
      chain,
      nodes,
      options,
      filters,
      consenter,
      provider,
      signer,
      environment,
      migration: MigrationSupportToken,
      review: ConfigReviewToken,
    },
    ({ chain, nodes, options, ...deps }) =>
      new ConfigProcessor({
        ...deps.environment,
        ...deps,
        config: () => chain.config,
        checkQuorum: (current, next) => checkQuorumRemains({ ...options, ...nodes, ...deps }, current, next),
      }),
  ),
  useFactory(
    inFlight,
    { options, environment },
    ({ options, environment }) =>
      new InFlightEnvelopes(options.capacity ?? scaledToMemory(DEFAULT_IN_FLIGHT_CAPACITY), environment.clock),
  ),

  // Order: what the plugin may see and do, and the plugin
  useFactory(
    Tokens.ChannelHost,
    {
      channel,
      environment,
      chain,
      nodes,
      filters,
      configs,
      inFlight,
      catchUp,
      recovery: ChainGuardToken,
      broadcasts: later(BroadcastServiceToken),
    },
    ({ nodes, broadcasts, ...deps }) => new PluginHost({ ...nodes, ...deps, load: orderingLoad(deps, broadcasts) }),
  ),
  useRequired(Tokens.OrderingService),

  // Broadcast and deliver
  useFactory(
    OrderingMetricsToken,
    { environment, channel, chain },
    ({ environment, channel, chain }) => new OrderingMetrics(environment, channel, chain.tail.height),
  ),
  useClass(BroadcastServiceToken, BroadcastService),
  // Starts and stops the ordering service.
  useClass(OrderingHostToken, OrderingHost),
]
