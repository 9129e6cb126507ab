// Every component of a peer's channel, in one list.

import type { Identity } from '@heddle/api'
import type { Address } from '@heddle/api/internal/model/address'
import { unlessRefused } from '@heddle/api/internal/model/errors'
import type { WatchedStateDB } from '@heddle/api/internal/ports/state-support'
import { Tokens } from '@heddle/core'
import { Context } from '@heddle/core/internal/compose/context'
import {
  ChaincodePreloaderToken,
  CommitSettingsToken,
  PEER_CHANNEL_PROVIDERS,
  PrivateDataOptionsToken,
} from '@heddle/core/internal/compose/peer'
import { pluginStep } from '@heddle/core/internal/compose/plugins/plugin-step'
import type { Provider } from '@heddle/core/internal/compose/provider'
import { useFactory, useStep, whenOpen } from '@heddle/core/internal/compose/provider'
import { BlockSourcesToken } from '@heddle/core/internal/deliver/peer/dissemination-host'
import { serveBlocksToOrderers, stopServingOrderers } from '@heddle/core/internal/deliver/serve-orderers'
import { PeerChannelToken } from '@heddle/core/internal/node/peer/peer-channel'
import { PeerNodeToken } from '@heddle/core/internal/node/peer/peer-node'
import { PEER_CHANNEL_DEFAULTS } from '../compose/node-defaults.ts'
import { peerAddress } from '../config/node-address.ts'
import { FABRIC_CHANNELS } from '../features/fabric-channels/providers.ts'
import { KEY_HOLDS } from '../features/key-holds/providers.ts'
import { SNAPSHOTS } from '../features/snapshots/providers.ts'
import { PEER_STATUS } from '../features/status/providers.ts'
import { TRACING } from '../features/tracing/providers.ts'
import { PEER_UPKEEP } from '../features/upkeep/providers.ts'
import { serveEndorser, withdrawEndorser } from '../rpc/endorser-over-transport.ts'
import { ConfigChainToken, NodeDepsToken, OtherNodesToken, SupervisionToken } from './node-deps.ts'
import { SYNC_DIRECTORY } from './sync-directory.ts'

// The tokens have the names under which the factories take them.
const { ChannelName: channel, Transport: transport, Committer: committer } = Tokens
const { Config: config } = Context
const network = NodeDepsToken
const peer = PeerChannelToken
const node = PeerNodeToken

/** What the pipeline needs to know of the configuration and of other nodes. */
const SETTINGS: readonly Provider[] = [
  useFactory(CommitSettingsToken, { config }, ({ config }) => ({ pendingBlocks: config.limits.pendingBlocks })),
  useFactory(
    BlockSourcesToken,
    { channel, config, transport, network, others: OtherNodesToken },
    ({ channel, config, transport, network, others }) => {
      const { directory } = network
      const remote = others.remoteNodes(() => transport)
      const peerAddresses = (): readonly Address[] => [
        ...config.organizations.flatMap(({ peers }) => peers).map((peer) => peerAddress(config, peer)),
        ...directory.peers(channel).flatMap((peer) => directory.addressesOf(peer.name)),
      ]
      return {
        orderers: () => [...others.localOrderers(channel), ...(remote?.blockSources(channel) ?? [])],
        consentersOf: others.consentersOf,
        directory: others.listeners,
        remotePeers: remote && (() => directory.peers(channel).filter((peer) => !network.isLocal(peer.name))),
        isNodeAddress: ({ host, port }) => peerAddresses().some((each) => each.host === host && each.port === port),
      }
    },
  ),
  useFactory(
    PrivateDataOptionsToken,
    { channel, config, network, signer: Tokens.Signer },
    ({ channel, config, network, signer }) => {
      const { limits, requireTwoPrivateCopies } = config
      const { directory } = network
      return {
        timeoutMs: limits.privateDataTimeout,
        transientStoreBytes: limits.transientStoreBytes,
        peers: () => directory.peers(channel).map(({ name: node, mspId }) => ({ node, mspId })),
        twoCopies: requireTwoPrivateCopies ? { identityOf: (node: string) => directory.identityOf(node, channel) } : undefined,
        sharedImplicitCollections: network.organizationOf(signer.mspId)?.sharedImplicitCollections,
      }
    },
  ),
]

const SUPERVISE = useStep(
  'Supervise',
  { committer, state: Tokens.StateDB, supervision: SupervisionToken },
  ({ committer, state, supervision }) => {
    void (state as WatchedStateDB).unusable?.then((error) => committer.halt(error))
    committer.failed.catch(supervision.halted)
  },
)

/** Connects the pipeline to the other nodes, in this order. */
const SERVING: readonly Provider[] = [
  useStep('PreloadChaincodes', { peer, preloader: ChaincodePreloaderToken }, ({ peer, preloader }) => {
    peer.committer.onCommit((_, { updates }) => preloader.onStateUpdate(peer, updates))
  }),
  // The transport must know the members before the channel serves any request.
  useStep('FollowMembers', { committer, node, network }, ({ committer, node: { name }, network: { directory } }) => {
    directory.follow(committer.config, name)
    committer.onConfig((next) => directory.follow(next, name))
  }),
  useStep('ServePrivateData', { peer }, ({ peer }) => peer.privateData.start()),
  useStep(
    'ReceiveBlocks',
    { node, peer, plugins: Context.Plugins, context: Context.PluginContext },
    ({ node, peer, plugins, context }) => pluginStep(plugins.dissemination, context, () => node.join(peer)),
  ),
  useStep('ServeEndorser', { transport, channel, node }, ({ transport, channel, node }) => {
    serveEndorser(transport, channel, node)
    return () => withdrawEndorser(transport, channel)
  }),
  useStep(
    'ServeOrderers',
    { transport, channel, peer, provider: Tokens.IdentityProvider },
    ({ transport, channel, peer, provider }) => {
      const isMember = ({ bytes }: Identity) => unlessRefused(() => peer.host.member(bytes)) !== undefined
      serveBlocksToOrderers(transport, { channel, chain: peer.committer, provider, clock: peer.environment.clock }, isMember)
      return () => stopServingOrderers(transport, channel)
    },
  ),
  useFactory(ConfigChainToken, { peer }, ({ peer: { committer, ledger } }) => ({
    config: () => committer.config,
    height: () => ledger.height,
    block: (at) => ledger.block(at),
  })),
  SYNC_DIRECTORY,
]

/** A feature comes after the kernel, whose defaults for the extension points it replaces. */
export const PEER_CHANNEL: readonly Provider[] = [
  ...SETTINGS,
  ...PEER_CHANNEL_PROVIDERS,
  ...PEER_CHANNEL_DEFAULTS,
  ...whenOpen(SUPERVISE),
  ...KEY_HOLDS,
  ...FABRIC_CHANNELS,
  ...TRACING,
  // A requested snapshot must begin before the next block arrives.
  ...SNAPSHOTS,
  ...whenOpen(...SERVING),
  ...PEER_STATUS,
  ...PEER_UPKEEP,
]
