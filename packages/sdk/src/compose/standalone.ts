// One channel of one node without a network around it, assembled by the same providers as in a network.

import type { StateDB } from '@heddle/api'
import { Retrier, RetrierToken } from '@heddle/api/internal/concurrency/retrier'
import type { HistoryStore } from '@heddle/api/internal/ports/history'
import type { Block } from '@heddle/api/ledger'
import { OrderError } from '@heddle/api/ordering-service'
import { scaledToMemory } from '@heddle/api/utilities'
import { Tokens } from '@heddle/core'
import { Context } from '@heddle/core/internal/compose/context'
import { CHANNEL_STORAGE } from '@heddle/core/internal/compose/node'
import { ORDERER_CHANNEL_PROVIDERS } from '@heddle/core/internal/compose/orderer'
import { CommitSettingsToken, PEER_CHANNEL_PROVIDERS, PrivateDataOptionsToken } from '@heddle/core/internal/compose/peer'
import type { Provider } from '@heddle/core/internal/compose/provider'
import { Scope } from '@heddle/core/internal/compose/scope'
import { DEFAULTS } from '@heddle/core/internal/config/defaults'
import { type ChainSupportDeps, OrderingOptionsToken } from '@heddle/core/internal/flow/order/chain-support'
import { type OrderingHost, OrderingHostToken } from '@heddle/core/internal/flow/order/ordering-host'
import { ChaincodeRegistry, ChaincodeRegistryToken } from '@heddle/core/internal/node/peer/chaincode/chaincode-registry'
import { type BlockSources, BlockSourcesToken } from '@heddle/core/internal/node/peer/dissemination-host'
import { HoldLimitsToken } from '@heddle/core/internal/node/peer/holds/key-holds'
import { LedgerOriginToken } from '@heddle/core/internal/node/peer/open-ledger'
import { type PeerChannel, PeerChannelToken } from '@heddle/core/internal/node/peer/peer-channel'
import type { PrivateDataOptions } from '@heddle/core/internal/node/peer/private-data/peer-exchange'
import { LEDGER_SUPPORT, PEER_CHANNEL_DEFAULTS } from './node-defaults.ts'

/** The ports of a channel on either kind of node. The caller opens and closes the stores. */
type ChannelPorts = Pick<ChainSupportDeps, 'channel' | 'store' | 'provider' | 'signer' | 'environment'>

/** The caller brings the stores. */
const isNeeded = (provider: Provider): boolean => !CHANNEL_STORAGE.includes(provider)

/** What a peer's channel needs in addition. */
export interface PeerChannelPorts extends ChannelPorts {
  readonly genesis: Block
  readonly state: StateDB
  readonly history: HistoryStore
  readonly sources: BlockSources
  readonly pendingBlocks: number
  /** The peers to ask for private data. Default: none. */
  readonly peers?: PrivateDataOptions['peers']
}

/**
 * Opens a channel of an orderer on a block store that holds at least the genesis block. The caller starts and stops the result.
 *
 * @throws OrderError ORDER_CHAIN_EMPTY
 */
export async function openOrdererChannel(deps: ChainSupportDeps): Promise<OrderingHost> {
  const genesis = await deps.store.get(0)
  if (genesis === undefined) throw new OrderError('ORDER_CHAIN_EMPTY', 'no genesis block', { channel: deps.channel })
  const scope = channelScope(deps, genesis).set(Tokens.Consenter, deps.consenter).set(OrderingOptionsToken, deps)
  await scope.open(ORDERER_CHANNEL_PROVIDERS.filter(isNeeded))
  return scope.get(OrderingHostToken)
}

/** Opens a channel of a peer that has no chaincode. The caller passes its `host` to a dissemination plugin, and stops it. */
export async function openPeerChannel(ports: PeerChannelPorts): Promise<PeerChannel> {
  const scope = channelScope(ports, ports.genesis)
    .set(RetrierToken, new Retrier(ports.environment))
    .set(Tokens.StateDB, ports.state)
    .set(Tokens.HistoryStore, ports.history)
    .set(BlockSourcesToken, ports.sources)
    .set(HoldLimitsToken, { heldProposals: 0, holdLease: 0 })
    .set(CommitSettingsToken, { pendingBlocks: ports.pendingBlocks })
    .set(LedgerOriginToken, { genesis: ports.genesis, progress: () => {} })
    .set(PrivateDataOptionsToken, {
      peers: ports.peers ?? (() => []),
      timeoutMs: DEFAULTS['limits.privateDataTimeout'].value,
      transientStoreBytes: scaledToMemory(DEFAULTS['limits.transientStoreBytes'].value),
    })
    .set(ChaincodeRegistryToken, new ChaincodeRegistry())
  await scope.open([...PEER_CHANNEL_PROVIDERS.filter(isNeeded), ...PEER_CHANNEL_DEFAULTS, ...LEDGER_SUPPORT])
  return scope.get(PeerChannelToken)
}

function channelScope({ channel, store, provider, signer, environment }: ChannelPorts, genesis: Block): Scope {
  return new Scope('channel', channel)
    .set(Tokens.NodeName, environment.transport.self)
    .set(Tokens.ChannelName, channel)
    .set(Tokens.Environment, environment)
    .set(Tokens.IdentityProvider, provider)
    .set(Tokens.Signer, signer)
    .set(Tokens.BlockStore, store)
    .set(Context.Genesis, genesis)
}
