// Each node tells the others how it is doing, and assesses a channel from what they tell it.

import { RetrierToken } from '@heddle/api/internal/concurrency/retrier'
import { PROPOSAL_TIME_WINDOW_MS } from '@heddle/api/internal/endorsement/limits'
import { consensusIdentity } from '@heddle/core/internal/channel/config/raft-consenters'
import { Context } from '@heddle/core/internal/compose/context'
import type { Provider, Resolved } from '@heddle/core/internal/compose/provider'
import { later, useFactory, useStep, whenOpen } from '@heddle/core/internal/compose/provider'
import { Tokens } from '@heddle/core/internal/compose/tokens'
import { ChainGuardToken } from '@heddle/core/internal/extension-points/chain-guard'
import { ConfigReviewToken } from '@heddle/core/internal/extension-points/config-review'
import { MigrationSupportToken } from '@heddle/core/internal/extension-points/migration-support'
import { ProblemReportToken } from '@heddle/core/internal/extension-points/problem-report'
import { PeerChannelToken } from '@heddle/core/internal/node/peer/peer-channel'
import { PeerNodeToken } from '@heddle/core/internal/node/peer/peer-node'
import { OrderingHostToken } from '@heddle/core/internal/order/ordering-host'
import { ConsenterSetToken } from '../../nodes/consenter-set.ts'
import { ConfigChainToken, NodeDepsToken } from '../../nodes/node-deps.ts'
import { ServedChannelToken } from '../../nodes/served-channel.ts'
import { ChannelSnapshotsToken } from '../snapshots/channel-snapshots.ts'
import { DiskWatchToken } from '../upkeep/disk-watch.ts'
import { ScrubToken } from '../upkeep/scrubbing.ts'
import { ChannelObserver, ChannelObserverToken } from './channel-observer.ts'
import { reviewConfig } from './config-review.ts'
import { EndorsementForecaster } from './endorsement-forecast.ts'
import { MAX_REPORTED_NAMES } from './limits.ts'
import { REPORTED_PROBLEMS, reportedProblem, reportedReason, scrubDetails } from './node-progress.ts'
import { OrderingStatusToken, PeerChannelStatusToken, withScrub } from './node-status.ts'
import { chaincodeAsker, progressAsker, serveProgress } from './progress-over-transport.ts'
import { serveStatus } from './status-over-transport.ts'

// The tokens have the names under which the factories take them.
const { ChannelName: channel, Environment: environment, IdentityProvider: provider, Transport: transport } = Tokens
const observer = ChannelObserverToken
const disk = DiskWatchToken
const scrub = later(ScrubToken)

const OBSERVER = { channel, self: Context.Node, environment, provider, network: NodeDepsToken, chain: ConfigChainToken }

function observerDeps({ network, ...deps }: Resolved<typeof OBSERVER>) {
  const { channel, self, environment, provider, chain } = deps
  const isSharedWithFabric = network.fabricOf(channel) !== undefined
  const ask = progressAsker(environment.transport, channel)
  return { channel, self, environment, provider, chain, directory: network.directory, isSharedWithFabric, ask }
}

const SERVE_PROGRESS = useStep('ServeProgress', { transport, observer }, ({ transport, observer }) =>
  serveProgress(transport, observer),
)

/** For the channel scope of a peer. */
export const PEER_STATUS: readonly Provider[] = [
  useFactory(
    PeerChannelStatusToken,
    { peer: later(PeerChannelToken), snapshots: later(ChannelSnapshotsToken), scrub },
    ({ peer, snapshots, scrub }) =>
      () => ({ ...withScrub(peer()!.status(), scrub()?.scrubber), busy: snapshots()?.busyReason }),
  ),
  useFactory(
    ProblemReportToken,
    { status: PeerChannelStatusToken, retrier: RetrierToken, disk },
    ({ status, retrier, disk }) =>
      () =>
        reportedProblem(status(), retrier.isOutage, disk.isFull),
  ),
  ...whenOpen(
    useFactory(
      observer,
      {
        ...OBSERVER,
        peer: PeerChannelToken,
        node: PeerNodeToken,
        config: Context.Config,
        status: PeerChannelStatusToken,
        retrier: RetrierToken,
        scrub,
      },
      {
        create(deps) {
          const { channel, environment, network, peer, node, config, status, retrier, scrub } = deps
          const forecaster = new EndorsementForecaster(peer)
          const askChaincodes = chaincodeAsker(environment.transport, channel)
          /** Explains the peer's problem or, if it has none, the chaincodes that are down. */
          const reason = (): string | undefined =>
            peer.problem() === ''
              ? [...node.chaincodesDown(channel).values()].join('; ') || undefined
              : reportedReason(status(), retrier.notReadyReason)
          return new ChannelObserver({
            ...observerDeps(deps),
            base: () => peer.ledger.base,
            onOtherCommitHash: () => scrub()?.scrubber?.suggest(),
            report: () => ({
              identity: node.identity,
              problem: node.alive ? peer.problem() : REPORTED_PROBLEMS.starting,
              isLeader: false,
              isFollower: false,
              details: {
                ...scrubDetails(scrub()?.scrubber?.status),
                reason: reason(),
                timeWindow: config.limits.proposalTimeWindow,
                requireTwoPrivateCopies: config.requireTwoPrivateCopies,
                missingPrivateData: peer.privateData.incomplete.slice(0, MAX_REPORTED_NAMES),
              },
            }),
            gateway: {
              observe: () => forecaster.observe(),
              chaincodesOf: async (name, signal) =>
                name === node.name ? (await node.state(channel))?.chaincodes : askChaincodes(name, signal),
              isLocal: (name) => network.isLocal(name),
            },
          })
        },
        stop: (observer) => observer.stop(),
      },
    ),
    SERVE_PROGRESS,
  ),
]

/** For the channel scope of an orderer. */
export const ORDERER_STATUS: readonly Provider[] = [
  useFactory(
    OrderingStatusToken,
    { host: OrderingHostToken, scrub },
    ({ host, scrub }) =>
      () =>
        withScrub(host.status(), scrub()?.scrubber),
  ),
  useFactory(ConfigReviewToken, { observer: later(observer) }, ({ observer }) => async (...update) => {
    const found = observer()
    if (found !== undefined) await reviewConfig(found, ...update)
  }),
  ...whenOpen(
    useFactory(
      observer,
      {
        ...OBSERVER,
        host: OrderingHostToken,
        statusOf: OrderingStatusToken,
        served: ServedChannelToken,
        consenters: ConsenterSetToken,
        migration: MigrationSupportToken,
        guard: ChainGuardToken,
        disk,
      },
      {
        create(deps) {
          const { self, network, host, statusOf, served, consenters, migration, guard, disk } = deps
          return new ChannelObserver({
            ...observerDeps(deps),
            report() {
              const [status, identity] = [statusOf(), served.identity()]
              const { ordering } = host.config
              const known = consensusIdentity(ordering, identity, network.tlsKeyOf(self.name))
              return {
                identity,
                problem: reportedProblem(status, false, disk.isFull),
                isLeader: status.consensus.role === 'leader',
                isFollower: !(migration.runs(ordering.consensusType) && consenters.isConsenter(ordering, known)),
                details: {
                  ...scrubDetails(status.scrub),
                  reason: reportedReason(status),
                  timeWindow: PROPOSAL_TIME_WINDOW_MS,
                  recovery: status.recovery,
                  conflict: status.conflict,
                  hasLostState: guard.isRestored || status.consensus.hasLostState === true,
                  hasExternalLog: consenters.capabilitiesOf(ordering.consensusType)?.externalLog,
                },
              }
            },
          })
        },
        stop: (observer) => observer.stop(),
      },
    ),
    SERVE_PROGRESS,
    useStep('ServeStatus', { transport, observer }, ({ transport, observer }) => serveStatus(transport, observer)),
  ),
]
