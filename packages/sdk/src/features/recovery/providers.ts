// An orderer that may have lost blocks or votes orders nothing until it has the longest chain. Every orderer has this feature.

import { coreToken } from '@heddle/api/internal/ports/tokens'
import { Context } from '@heddle/core/internal/compose/context'
import type { Provider } from '@heddle/core/internal/compose/provider'
import { useFactory, useStep, whenOpen } from '@heddle/core/internal/compose/provider'
import { Tokens } from '@heddle/core/internal/compose/tokens'
import { ChainGuardToken } from '@heddle/core/internal/extension-points/chain-guard'
import { OrderingHostToken } from '@heddle/core/internal/order/ordering-host'
import { ConsenterSetToken } from '../../nodes/consenter-set.ts'
import { NodeDepsToken, SupervisionToken } from '../../nodes/node-deps.ts'
import { ServedChannelToken } from '../../nodes/served-channel.ts'
import { UnlistedPeerListenerToken } from '../../nodes/sync-directory.ts'
import { CopyMarkers } from './copy-markers.ts'
import { CHAIN_GUARD, RecoveryOptionsToken } from './guard.ts'
import { doubtsOf, openRecovery, readImport, recordCopy, writeRecovery } from './recovery-file.ts'

const CopyMarkersToken = coreToken<CopyMarkers>('CopyMarkers')

// The tokens have the names under which the factories take them.
const { ChannelName: channel } = Tokens
const markers = CopyMarkersToken
const served = ServedChannelToken

/** For the channel scope of an orderer. */
export const RECOVERY: readonly Provider[] = [
  useFactory(
    markers,
    { channel, consenters: ConsenterSetToken, environment: Tokens.Environment },
    ({ channel, consenters, environment }) => new CopyMarkers(channel, () => consenters.folders, environment),
  ),
  useFactory(
    RecoveryOptionsToken,
    {
      channel,
      disk: Tokens.Disk,
      store: Tokens.BlockStore,
      config: Context.Config,
      network: NodeDepsToken,
      supervision: SupervisionToken,
      served,
      markers,
    },
    async ({ channel, disk, store: { height }, config, network, supervision, served, markers }) => {
      const imported = await readImport(disk, channel)
      const copied = height === 0 ? undefined : await markers.findCopy()
      if (copied !== undefined) await recordCopy(disk, channel, copied === 'votes' ? 0 : height)
      // Without a data folder, the genesis block is as new as the ledger.
      const recovery = await openRecovery(disk, channel, height === 0 && config.folder !== undefined)
      await markers.renew()
      const doubts = doubtsOf(disk, channel)
      return {
        recovery,
        recordRecovery: (stored) => writeRecovery(disk, channel, stored),
        doubts,
        doubt: await doubts.read(),
        unlistedPeers: () => served.unlisted.names(),
        isSharedWithFabric: network.fabricOf(channel) !== undefined,
        imported,
        importProblem: served.importProblem,
        restart: supervision.restart,
      }
    },
  ),
  ...CHAIN_GUARD,
  useFactory(UnlistedPeerListenerToken, { served, guard: ChainGuardToken }, ({ served, guard }) => (...peer) => {
    served.unlisted.add(...peer)
    guard.recheck()
  }),
  ...whenOpen(
    useStep('RenewCopyMarkers', { markers, host: OrderingHostToken }, ({ markers, host }) =>
      markers.keepFresh(() => host.height),
    ),
  ),
]
