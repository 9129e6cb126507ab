// One channel of one node without a network around it, assembled by the same providers as in a network.

import type { IdentityProvider, StateDB } from '@heddle/api'
import type { BlockStore } from '@heddle/api/block-store'
import type { Signer } from '@heddle/api/identity'
import { Retrier, RetrierToken } from '@heddle/api/internal/concurrency/retrier'
import type { HistoryStore } from '@heddle/api/internal/ports/history'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { Block } from '@heddle/api/ledger'
import type { Consenter } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import type { Environment } from '@heddle/api/utilities'
import { scaledToMemory } from '@heddle/api/utilities'
import { Tokens } from '@heddle/core'
import { LedgerOriginToken } from '@heddle/core/internal/commit/pipeline/open-ledger'
import { Context } from '@heddle/core/internal/compose/context'
import { ORDERER_CHANNEL_PROVIDERS } from '@heddle/core/internal/compose/orderer'
import { CommitSettingsToken, PEER_CHANNEL_PROVIDERS, PrivateDataOptionsToken } from '@heddle/core/internal/compose/peer'
import { useValue } from '@heddle/core/internal/compose/provider'
import { Scope } from '@heddle/core/internal/compose/scope'
import { DEFAULTS } from '@heddle/core/internal/config/defaults'
import { type BlockSources, BlockSourcesToken } from '@heddle/core/internal/deliver/peer/dissemination-host'
import { ChaincodeRegistry, ChaincodeRegistryToken } from '@heddle/core/internal/lifecycle/running/chaincode-registry'
import { type PeerChannel, PeerChannelToken } from '@heddle/core/internal/node/peer/peer-channel'
import type { OrderingOptions } from '@heddle/core/internal/order/orderer-set'
import { OrderingOptionsToken } from '@heddle/core/internal/order/orderer-set'
import { type OrderingHost, OrderingHostToken } from '@heddle/core/internal/order/ordering-host'
import type { PrivateDataOptions } from '@heddle/core/internal/private-data/distribution/peer-exchange'
import type { PluginAssignment } from '../features/migration/consensus-switch.ts'
import { consensusSwitch, ONE_PLUGIN } from '../features/migration/switching.ts'
import { CHAIN_GUARD, RecoveryOptionsToken } from '../features/recovery/guard.ts'
import type { RecoveryOptions } from '../features/recovery/recovery-record.ts'
import { LEDGER_SUPPORT, PEER_CHANNEL_DEFAULTS } from './node-defaults.ts'

/** The ports of a channel on either kind of node. The caller opens and closes the stores. */
interface ChannelPorts {
  readonly channel: string
  readonly store: BlockStore
  readonly provider: IdentityProvider
  readonly signer: Signer
  readonly environment: Environment
}

/** What an orderer's channel needs in addition. */
export interface OrdererChannelPorts extends ChannelPorts, OrderingOptions, RecoveryOptions {
  readonly consenter: Consenter
  /** Default: the orderer has one plugin, and rejects a change of consensus type. */
  readonly migration?: PluginAssignment
}

const AssignmentToken = coreToken<PluginAssignment>('PluginAssignment')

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
export async function openOrdererChannel(deps: OrdererChannelPorts): Promise<OrderingHost> {
  const genesis = await deps.store.get(0)
  if (genesis === undefined) throw new OrderError('ORDER_CHAIN_EMPTY', 'no genesis block', { channel: deps.channel })
  const scope = channelScope(deps, genesis).set(Tokens.Consenter, deps.consenter).set(OrderingOptionsToken, deps)
  scope.set(RecoveryOptionsToken, { ...deps, doubt: await deps.doubts?.read() })
  const switching =
    deps.migration === undefined ? ONE_PLUGIN : [useValue(AssignmentToken, deps.migration), ...consensusSwitch(AssignmentToken)]
  await scope.open([...ORDERER_CHANNEL_PROVIDERS, ...CHAIN_GUARD, ...switching])
  return scope.get(OrderingHostToken)
}

/** Opens a channel of a peer that has no chaincode. The caller passes its `host` to a dissemination plugin, and stops it. */
export async function openPeerChannel(ports: PeerChannelPorts): Promise<PeerChannel> {
  const scope = channelScope(ports, ports.genesis)
    .set(RetrierToken, new Retrier(ports.environment))
    .set(Tokens.StateDB, ports.state)
    .set(Tokens.HistoryStore, ports.history)
    .set(BlockSourcesToken, ports.sources)
    .set(CommitSettingsToken, { pendingBlocks: ports.pendingBlocks })
    .set(LedgerOriginToken, { genesis: ports.genesis })
    .set(PrivateDataOptionsToken, {
      peers: ports.peers ?? (() => []),
      timeoutMs: DEFAULTS['limits.privateDataTimeout'].value,
      transientStoreBytes: scaledToMemory(DEFAULTS['limits.transientStoreBytes'].value),
    })
    .set(ChaincodeRegistryToken, new ChaincodeRegistry())
  await scope.open([...PEER_CHANNEL_PROVIDERS, ...PEER_CHANNEL_DEFAULTS, ...LEDGER_SUPPORT])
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
