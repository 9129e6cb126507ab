// How a peer's channel is connected to the rest of the network. compose/peer.ts lists the pipeline between these two lists.

import type { Identity } from '@heddle/api'
import type { DeliverEndpoint, NodeDirectory } from '@heddle/api/dissemination'
import type { Address } from '@heddle/api/internal/model/address'
import { unlessRefused } from '@heddle/api/internal/model/errors'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { Transport } from '@heddle/api/transport'
import { Tokens } from '@heddle/core'
import type { ConsenterLookup } from '@heddle/core/internal/broadcast/broadcast-endpoint'
import type { ConfigChain } from '@heddle/core/internal/channel/config/config-history'
import { Context } from '@heddle/core/internal/compose/context'
import { ChaincodePreloaderToken, CommitSettingsToken, PrivateDataOptionsToken } from '@heddle/core/internal/compose/peer'
import { pluginStep } from '@heddle/core/internal/compose/plugins/plugin-step'
import type { Provider } from '@heddle/core/internal/compose/provider'
import { useFactory, useStep } from '@heddle/core/internal/compose/provider'
import { serveBlocksToOrderers, stopServingOrderers } from '@heddle/core/internal/flow/deliver/serve-orderers'
import { MAX_REPORTED_NAMES } from '@heddle/core/internal/node/limits'
import { BlockSourcesToken } from '@heddle/core/internal/node/peer/dissemination-host'
import { EndorsementForecaster } from '@heddle/core/internal/node/peer/gateway/endorsement-forecast'
import { HoldLimitsToken } from '@heddle/core/internal/node/peer/holds/key-holds'
import type { PeerChannel } from '@heddle/core/internal/node/peer/peer-channel'
import { PeerChannelToken } from '@heddle/core/internal/node/peer/peer-channel'
import { PeerNodeToken } from '@heddle/core/internal/node/peer/peer-node'
import { REPORTED_PROBLEMS, scrubDetails } from '@heddle/core/internal/node/status/node-progress'
import { peerAddress } from '../config/node-address.ts'
import { serveEndorser, withdrawEndorser } from '../rpc/endorser-over-transport.ts'
import { chaincodeAsker, progressAsker, serveProgress } from '../rpc/progress-over-transport.ts'
import type { RemoteNodes } from '../rpc/remote-nodes.ts'
import { ChannelObserver, ChannelObserverToken } from '../status/channel-observer.ts'
import type { HostedService } from './hosted-service.ts'
import { NodeDepsToken, useDirectorySync } from './node-deps.ts'
import { PEER_SCRUB } from './scrubbing.ts'

/** How a peer reaches the other nodes. */
export interface OtherNodes {
  /** Where the dissemination plugins of this process listen. */
  readonly listeners: NodeDirectory
  /** Returns the running orderers of a channel in this process. */
  localOrderers(channel: string): readonly DeliverEndpoint[]
  readonly consentersOf: ConsenterLookup
  /** Returns the nodes of other processes as reached over a transport; undefined if there are none. */
  remoteNodes(via: () => Transport): RemoteNodes | undefined
}

export const OtherNodesToken = coreToken<OtherNodes>('OtherNodes')
export const HostedServicesToken = coreToken<readonly HostedService[]>('HostedServices')

const { NodeName, ChannelName, IdentityProvider } = Tokens
const { Config } = Context

/** What the pipeline of a channel needs to know of the configuration and of other nodes. */
export const PEER_CHANNEL_INPUTS: readonly Provider[] = [
  useFactory(HoldLimitsToken, [Config], { create: ({ limits }) => limits }),
  useFactory(CommitSettingsToken, [Config, ChannelName, NodeDepsToken], {
    create: ({ limits }, channel, { fabricOf }) => ({ pendingBlocks: limits.pendingBlocks, fabric: fabricOf(channel) }),
  }),
  useFactory(BlockSourcesToken, [ChannelName, Config, Tokens.Transport, NodeDepsToken, OtherNodesToken], {
    create(channel, config, transport, deps, others) {
      const { directory } = deps
      const remote = others.remoteNodes(() => transport)
      const peerAddresses = (): readonly Address[] => [
        ...config.organizations.flatMap(({ peers }) => peers).map((peer) => peerAddress(config, peer)),
        ...directory.peers(channel).flatMap((peer) => directory.addressesOf(peer.name)),
      ]
      return {
        orderers: () => [...others.localOrderers(channel), ...(remote?.blockSources(channel) ?? [])],
        consentersOf: others.consentersOf,
        directory: others.listeners,
        remotePeers: remote && (() => directory.peers(channel).filter((peer) => !deps.isLocal(peer.name))),
        isNodeAddress: ({ host, port }) => peerAddresses().some((each) => each.host === host && each.port === port),
      }
    },
  }),
  useFactory(PrivateDataOptionsToken, [ChannelName, Config, NodeDepsToken, Tokens.Signer], {
    create: (channel, { limits, requireTwoPrivateCopies }, { directory, organizationOf }, signer) => ({
      timeoutMs: limits.privateDataTimeout,
      transientStoreBytes: limits.transientStoreBytes,
      peers: () => directory.peers(channel).map(({ name: node, mspId }) => ({ node, mspId })),
      twoCopies: requireTwoPrivateCopies ? { identityOf: (node: string) => directory.identityOf(node, channel) } : undefined,
      sharedImplicitCollections: organizationOf(signer.mspId)?.sharedImplicitCollections,
    }),
  }),
]

/** Puts a channel to work, in this order, once its pipeline and its service plugins are open. */
export const PEER_CHANNEL_SERVING: readonly Provider[] = [
  useStep('TakeSnapshots', [ChannelName, PeerChannelToken, HostedServicesToken], (name, { snapshots }, services) => {
    snapshots.services = () =>
      services.flatMap((service) => {
        const status = service.status()
        return status.channels.filter((each) => each.channel === name).map(({ height }) => ({ name: status.name, height }))
      })
    return snapshots.start()
  }),
  useStep('PreloadChaincodes', [PeerChannelToken, ChaincodePreloaderToken], (channel, preloader) => {
    channel.committer.onCommit((_, { updates }) => preloader.onStateUpdate(channel, updates))
  }),
  // The transport must know the members before the channel serves any request.
  useStep('FollowMembers', [PeerChannelToken, NodeName, NodeDepsToken], ({ committer }, node, { directory }) => {
    directory.follow(committer.config, node)
    committer.onConfig((next) => directory.follow(next, node))
  }),
  useStep('ServePrivateData', [PeerChannelToken], ({ privateData }) => privateData.start()),
  useStep(
    'ReceiveBlocks',
    [PeerNodeToken, PeerChannelToken, Context.Plugins, Context.PluginContext],
    (node, channel, plugins, context) => pluginStep(plugins.dissemination, context, () => node.join(channel)),
  ),
  useStep('ServeEndorser', [Tokens.Transport, ChannelName, PeerNodeToken], (transport, name, node) => {
    serveEndorser(transport, name, node)
    return () => withdrawEndorser(transport, name)
  }),
  useStep(
    'ServeOrderers',
    [Tokens.Transport, ChannelName, PeerChannelToken, IdentityProvider],
    (transport, name, channel, provider) => {
      const { committer, environment } = channel
      const isMember = ({ bytes }: Identity) => unlessRefused(() => channel.host.member(bytes)) !== undefined
      serveBlocksToOrderers(transport, { channel: name, chain: committer, provider, clock: environment.clock }, isMember)
      return () => stopServingOrderers(transport, name)
    },
  ),
  useFactory(ChannelObserverToken, [PeerChannelToken, PeerNodeToken, NodeDepsToken, IdentityProvider, Config], {
    create(peer, node, deps, provider, { limits, requireTwoPrivateCopies }) {
      const { channel, ledger, environment, privateData } = peer
      const forecaster = new EndorsementForecaster(peer)
      const askChaincodes = chaincodeAsker(environment.transport, channel)
      return new ChannelObserver({
        channel,
        self: { name: node.name, mspId: node.mspId, role: 'peer' },
        environment,
        provider,
        directory: deps.directory,
        isSharedWithFabric: deps.fabricOf(channel) !== undefined,
        ask: progressAsker(environment.transport, channel),
        chain: chainOf(peer),
        base: () => ledger.base,
        onOtherCommitHash: () => peer.scrubber?.suggest(),
        report: () => ({
          identity: node.identity,
          problem: node.alive ? node.problem(channel) : REPORTED_PROBLEMS.starting,
          isLeader: false,
          isFollower: false,
          details: {
            ...scrubDetails(peer.scrubber?.status),
            reason: node.reason(channel),
            timeWindow: limits.proposalTimeWindow,
            requireTwoPrivateCopies,
            missingPrivateData: privateData.incomplete.slice(0, MAX_REPORTED_NAMES),
          },
        }),
        gateway: {
          observe: () => forecaster.observe(),
          chaincodesOf: async (name, signal) =>
            name === node.name ? (await node.state(channel))?.chaincodes : askChaincodes(name, signal),
          isLocal: (name) => deps.isLocal(name),
        },
      })
    },
    stop: (observer) => observer.stop(),
  }),
  useStep('ServeProgress', [Tokens.Transport, ChannelObserverToken], serveProgress),
  useDirectorySync(PeerChannelToken, (channel) => ({ chain: chainOf(channel) })),
  PEER_SCRUB,
]

function chainOf({ committer, ledger }: Pick<PeerChannel, 'committer' | 'ledger'>): ConfigChain {
  return { config: () => committer.config, height: () => ledger.height, block: (at) => ledger.block(at) }
}
