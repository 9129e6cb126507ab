// How an orderer's channel is connected to the rest of the network. compose/orderer.ts lists the pipeline between these two lists.

import { PROPOSAL_TIME_WINDOW_MS } from '@heddle/api/internal/endorsement/limits'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import { Tokens } from '@heddle/core'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import type { ConfigChain } from '@heddle/core/internal/channel/config/config-history'
import { consensusIdentity } from '@heddle/core/internal/channel/config/raft-consenters'
import { Context } from '@heddle/core/internal/compose/context'
import { pluginStep } from '@heddle/core/internal/compose/plugins/plugin-step'
import type { Provider } from '@heddle/core/internal/compose/provider'
import { useFactory, useStep } from '@heddle/core/internal/compose/provider'
import { ChainSupportToken, OrderingOptionsToken } from '@heddle/core/internal/flow/order/chain-support'
import type { TakeoverEndpoint } from '@heddle/core/internal/flow/order/migration/takeover-check'
import type { OrderingHost } from '@heddle/core/internal/flow/order/ordering-host'
import { OrderingHostToken } from '@heddle/core/internal/flow/order/ordering-host'
import type { RecoveryOptions } from '@heddle/core/internal/flow/order/recovery/recovery-record'
import type { ChannelRecord } from '@heddle/core/internal/node/channel-record'
import { DiskWatchToken } from '@heddle/core/internal/node/disk-watch'
import { OrdererNodeToken } from '@heddle/core/internal/node/orderer/orderer-node'
import { doubtsOf, openRecovery, readImport, recordCopy, writeRecovery } from '@heddle/core/internal/node/orderer/recovery-file'
import { LocalTakeover } from '@heddle/core/internal/node/orderer/takeover'
import { reportedProblem, reportedReason, scrubDetails } from '@heddle/core/internal/node/status/node-progress'
import { ordererNames } from '../compose/plugins/ordering-setup.ts'
import { ProcessContext } from '../compose/process-context.ts'
import { withdrawBroadcast } from '../rpc/broadcaster.ts'
import type { DirectorySyncDeps } from '../rpc/directory-sync.ts'
import { serveBroadcast } from '../rpc/orderer-over-transport.ts'
import { progressAsker, serveProgress } from '../rpc/progress-over-transport.ts'
import { serveStatus } from '../rpc/status-over-transport.ts'
import { capabilityProblem } from '../status/capability-problem.ts'
import { ChannelObserver, ChannelObserverToken } from '../status/channel-observer.ts'
import { ChannelMigration } from './channel-migration.ts'
import { ConsenterSetToken } from './consenter-set.ts'
import { CopyMarkers } from './copy-markers.ts'
import type { NodeDeps } from './node-deps.ts'
import { NodeDepsToken, useDirectorySync } from './node-deps.ts'
import { ORDERER_SCRUB, RestartToken } from './scrubbing.ts'
import type { UnlistedPeers } from './unlisted-peers.ts'

/** A channel as the orderer that serves it sees it. */
interface ServedChannel {
  readonly record: ChannelRecord
  /** Returns the orderer's current SerializedIdentity. */
  identity(): Uint8Array
  /** Returns what a migration asks of this orderer, once it serves the channel. */
  takeover(): TakeoverEndpoint | undefined
  onConfig(config: ChannelConfig): void
  /** Starts to use the TLS key by which a config names this orderer, if it does. */
  adoptClusterKey(config: ChannelConfig): Promise<void>
  readonly unlisted: UnlistedPeers
  readonly importProblem: NonNullable<RecoveryOptions['importProblem']>
}

export const ServedChannelToken = coreToken<ServedChannel>('ServedChannel')
export const LocalTakeoverToken = coreToken<LocalTakeover>('LocalTakeover')
const ChannelMigrationToken = coreToken<ChannelMigration>('ChannelMigration')
const CopyMarkersToken = coreToken<CopyMarkers>('CopyMarkers')
const DirectoryRoleToken = coreToken<Pick<DirectorySyncDeps, 'chain' | 'onUnlistedPeer'>>('DirectoryRole')

const { NodeName, ChannelName, Environment, IdentityProvider, Transport } = Tokens
const { Config, Genesis, PluginContext } = Context
const { Setups } = ProcessContext

/** What the pipeline of a channel needs to know of the configuration and of other nodes. */
export const ORDERER_CHANNEL_INPUTS: readonly Provider[] = [
  useFactory(
    ChannelMigrationToken,
    [
      NodeName,
      ServedChannelToken,
      Genesis,
      Config,
      Setups,
      ConsenterSetToken,
      NodeDepsToken,
      IdentityProvider,
      Environment,
      Context.Node,
    ],
    {
      create: (
        node,
        { record, takeover },
        genesis,
        config,
        setups,
        consenters,
        { directory },
        provider,
        environment,
        { mspId },
      ) =>
        new ChannelMigration({
          node,
          mspId,
          channel: record.name,
          takeover,
          genesis,
          config,
          setups,
          consenters,
          directory,
          provider,
          environment,
        }),
    },
  ),
  useFactory(CopyMarkersToken, [ChannelName, ConsenterSetToken, Environment], {
    create: (channel, consenters, environment) => new CopyMarkers(channel, () => consenters.folders, environment),
  }),
  useFactory(
    OrderingOptionsToken,
    [
      ChannelName,
      ServedChannelToken,
      ChannelMigrationToken,
      Config,
      Setups,
      ConsenterSetToken,
      NodeDepsToken,
      Tokens.Disk,
      RestartToken,
      CopyMarkersToken,
    ],
    {
      async create(
        channel,
        { record, onConfig, importProblem, unlisted },
        migration,
        { folder },
        setups,
        consenters,
        deps,
        disk,
        restart,
        markers,
      ) {
        const { directory } = deps
        return {
          // The configured orderers remain members after a handover drops them from the config, because they may alone have its block.
          members: () => [...new Set([...record.orderers, ...directory.orderers(channel).map(({ name }) => name)])],
          async openRecovery(height) {
            const copied = height === 0 ? undefined : await markers.findCopy()
            if (copied !== undefined) await recordCopy(disk, channel, copied === 'votes' ? 0 : height)
            // Without a data folder, the genesis block is as new as the ledger.
            const record = await openRecovery(disk, channel, height === 0 && folder !== undefined)
            await markers.renew()
            return record
          },
          recordRecovery: (stored) => writeRecovery(disk, channel, stored),
          doubts: doubtsOf(disk, channel),
          capabilitiesOf: (consensusType) => consenters.capabilitiesOf(consensusType),
          peers(config) {
            // Another node may have proved a newer config than this orderer's chain has.
            const members = config && (directory.config(channel) ?? config).organizations.application
            return directory
              .peers(channel)
              .flatMap(({ name, mspId }) => ((members?.some((each) => each.mspId === mspId) ?? true) ? name : []))
          },
          unlistedPeers: () => unlisted.names(),
          // An orderer in another process may follow the chain without this process knowing.
          acceptsMessagesFrom: (node) => ordererNames(setups).includes(node),
          identityOf: (member) => directory.identityOf(member, channel) ?? storedIdentity(deps, member),
          tlsKeyOf: deps.tlsKeyOf,
          isSharedWithFabric: deps.fabricOf(channel) !== undefined,
          imported: await readImport(disk, channel),
          importProblem,
          restart,
          migration,
          onConfig,
        }
      },
    },
  ),
]

/** Puts a channel to work, in this order, once its pipeline is open. */
export const ORDERER_CHANNEL_SERVING: readonly Provider[] = [
  useStep('AdoptClusterKey', [ServedChannelToken, OrderingHostToken], (channel, host) => channel.adoptClusterKey(host.config)),
  // The transport must know the members before the channel serves any request.
  useStep('FollowMembers', [ServedChannelToken, OrderingHostToken], (channel, host) => channel.onConfig(host.config)),
  useFactory(LocalTakeoverToken, [OrderingHostToken, ServedChannelToken, ChannelMigrationToken, IdentityProvider, Environment], {
    create: (host, { identity }, migration, provider, { clock }) =>
      new LocalTakeover({ host, identity, provider, clock, plugin: (next) => migration.openPlugin(next) }),
  }),
  useStep('Order', [OrdererNodeToken, OrderingHostToken, Setups, PluginContext], (node, host, setups, context) =>
    pluginStep(setups.preferred, context, () => node.join(host)),
  ),
  useStep('RenewCopyMarkers', [CopyMarkersToken, OrderingHostToken], (markers, host) => markers.keepFresh(() => host.height)),
  useStep('ServeBroadcast', [Transport, ChannelName, OrderingHostToken], (transport, channel, host) => {
    serveBroadcast(transport, host)
    return () => withdrawBroadcast(transport, channel)
  }),
  useFactory(
    ChannelObserverToken,
    [
      OrderingHostToken,
      ServedChannelToken,
      ConsenterSetToken,
      ChannelMigrationToken,
      Context.Node,
      NodeDepsToken,
      Environment,
      IdentityProvider,
      ChainSupportToken,
      DiskWatchToken,
    ],
    {
      create: (
        host,
        { identity },
        consenters,
        migration,
        self,
        { directory, tlsKeyOf, fabricOf },
        environment,
        provider,
        support,
        disk,
      ) =>
        new ChannelObserver({
          channel: host.channel,
          self,
          environment,
          provider,
          directory,
          isSharedWithFabric: fabricOf(host.channel) !== undefined,
          ask: progressAsker(environment.transport, host.channel),
          chain: chainOf(host),
          report() {
            const status = host.status()
            const { ordering } = host.config
            const known = consensusIdentity(ordering, identity(), tlsKeyOf(self.name))
            return {
              identity: identity(),
              problem: reportedProblem(status, false, disk.isFull),
              isLeader: status.consensus.role === 'leader',
              isFollower: !(migration.runs(ordering.consensusType) && consenters.isConsenter(ordering, known)),
              details: {
                ...scrubDetails(status.scrub),
                reason: reportedReason(status),
                timeWindow: PROPOSAL_TIME_WINDOW_MS,
                recovery: status.recovery,
                conflict: status.conflict,
                hasLostState: support.recovery.isRestored || status.consensus.hasLostState === true,
                hasExternalLog: consenters.capabilitiesOf(ordering.consensusType)?.externalLog,
              },
            }
          },
        }),
      stop: (observer) => observer.stop(),
    },
  ),
  useStep('CheckOtherNodes', [ChainSupportToken, ChannelObserverToken], (support, observer) => {
    support.divergence = async () => {
      const finding = (await observer.status()).ownFindings.find(({ kind }) => kind === 'diverged')
      return finding && `${finding.problem}; ${finding.remedy}`
    }
    support.capabilityProblem = async (capability, isForced) =>
      capabilityProblem((await observer.status()).nodes, capability, isForced)
  }),
  useStep('ServeProgress', [Transport, ChannelObserverToken], serveProgress),
  useStep('ServeStatus', [Transport, ChannelObserverToken], serveStatus),
  useStep('ServeTakeover', [Transport, LocalTakeoverToken], (transport, takeover) => takeover.serve(transport)),
  useFactory(DirectoryRoleToken, [OrderingHostToken, ChainSupportToken, ServedChannelToken], {
    create: (host, { recovery }, { unlisted }) => ({
      chain: chainOf(host),
      onUnlistedPeer(...peer) {
        unlisted.add(...peer)
        recovery.recheck()
      },
    }),
  }),
  useDirectorySync(DirectoryRoleToken, (role) => role),
  ORDERER_SCRUB,
]

function chainOf(host: OrderingHost): ConfigChain {
  return { config: () => host.config, height: () => host.height, block: (at) => host.block(at) }
}

/** Returns the SerializedIdentity of a node whose certificate this process has. */
export function storedIdentity({ organizations }: NodeDeps, node: string): Uint8Array | undefined {
  for (const organization of organizations.values()) {
    const member = organization.find(node)
    if (member !== undefined) return member.identity
  }
  return undefined
}
