// The pipeline of an orderer: filter envelopes, order them, store the blocks, deliver them.

import { ChainSupport, ChainSupportToken, OrderingOptionsToken } from '../flow/order/chain-support.ts'
import { ConsensusSwitch } from '../flow/order/migration/consensus-switch.ts'
import { OrderingHost, OrderingHostToken } from '../flow/order/ordering-host.ts'
import { openChain } from '../node/open-chain.ts'
import { OrdererNode, OrdererNodeToken } from '../node/orderer/orderer-node.ts'
import { Context } from './context.ts'
import { CHANNEL_STORAGE, NODE_PROVIDERS } from './node.ts'
import { type Provider, useClass, useFactory } from './provider.ts'
import { Tokens } from './tokens.ts'

const { NodeName, ChannelName, Environment, IdentityProvider, Signer, BlockStore, Consenter, ChannelHost } = Tokens

/** The node scope of an orderer. The caller provides the `Consenter`. */
export const ORDERER_PROVIDERS: readonly Provider[] = [
  ...NODE_PROVIDERS,
  // Starts and stops the consenter and the channels, which must stop before any store closes.
  useClass(OrdererNodeToken, OrdererNode),
]

/** The channel scope of an orderer. */
export const ORDERER_CHANNEL_PROVIDERS: readonly Provider[] = [
  ...CHANNEL_STORAGE,

  // The chain with its ingress filters, and the part of it that consensus may use
  useFactory(
    ChainSupportToken,
    [ChannelName, NodeName, Context.Genesis, BlockStore, Consenter, IdentityProvider, Signer, Environment, OrderingOptionsToken],
    {
      async create(channel, node, genesis, store, consenter, provider, signer, environment, options) {
        const recovery = options.recovery ?? (await options.openRecovery?.(store.height))
        const doubt = await options.doubts?.read()
        await openChain(store, genesis, node, channel)
        return ChainSupport.open({ ...options, recovery, doubt, channel, store, consenter, provider, signer, environment })
      },
    },
  ),
  useFactory(ChannelHost, [ChainSupportToken], { create: (support) => support.channelHost }),

  // Consensus: the plugin that the channel's configuration names, replaced at each handover
  useFactory(Tokens.OrderingService, [Consenter, ChannelHost, ChainSupportToken, OrderingOptionsToken], {
    create: (consenter, host, support, { migration }) => new ConsensusSwitch(consenter, host, support, migration),
  }),

  // Broadcast and deliver. It starts and stops the ordering service.
  useClass(OrderingHostToken, OrderingHost),
]
