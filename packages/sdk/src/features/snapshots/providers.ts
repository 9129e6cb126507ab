// A peer takes snapshots of a ledger, prunes the blocks below one, or starts a ledger from one.

import { coreToken } from '@heddle/api/internal/ports/tokens'
import { LedgerOriginToken } from '@heddle/core/internal/commit/pipeline/open-ledger'
import { Context } from '@heddle/core/internal/compose/context'
import type { Provider, Resolved } from '@heddle/core/internal/compose/provider'
import { later, stop, useFactory, useStep, whenOpen } from '@heddle/core/internal/compose/provider'
import { Tokens } from '@heddle/core/internal/compose/tokens'
import type { LedgerBase, SnapshotInfo } from '@heddle/core/internal/extension-points/ledger-base'
import { LedgerBasesToken } from '@heddle/core/internal/extension-points/ledger-base'
import { TrustedMsps } from '@heddle/core/internal/private-data/distribution/trusted-msps'
import { HostedServicesToken, SupervisionToken } from '../../nodes/node-deps.ts'
import { asBase, retainedSnapshot, retainFork, retainSnapshot } from './base.ts'
import { ChannelSnapshots, ChannelSnapshotsToken } from './channel-snapshots.ts'
import { assertSupportsSnapshots } from './errors.ts'
import type { SnapshotProgress } from './ledger-snapshot.ts'
import { progressLog } from './progress-log.ts'
import { openSnapshot } from './snapshot-folder.ts'
import { SnapshotJoinsToken } from './snapshot-joins.ts'
import type { SnapshotReader } from './snapshot-reader.ts'

/** Returns whether a snapshot has what the peer's blocks give. Without it, a prune trusts the snapshot. */
export const SnapshotCheckToken = coreToken<(snapshot: SnapshotInfo) => Promise<boolean>>('SnapshotCheck')

const { ChannelName: channel, Environment: environment } = Tokens

const BASES = {
  channel,
  environment,
  node: Tokens.NodeName,
  config: Context.Config,
  signer: Tokens.Signer,
  provider: Tokens.IdentityProvider,
  blocks: Tokens.BlockStore,
  origin: LedgerOriginToken,
  joins: SnapshotJoinsToken,
  supervision: SupervisionToken,
}

/** For the channel scope of a peer. */
export const SNAPSHOTS: readonly Provider[] = [
  useFactory(LedgerBasesToken, BASES, (deps) => ({ open: (isEmpty) => openBase(deps, isEmpty) })),
  useFactory(
    ChannelSnapshotsToken,
    {
      channel,
      environment,
      ledger: Tokens.PeerLedger,
      history: Tokens.HistoryStore,
      committer: Tokens.Committer,
      hosted: HostedServicesToken,
      check: later(SnapshotCheckToken),
    },
    {
      create: ({ hosted, check, ...deps }) =>
        new ChannelSnapshots({
          ...deps,
          isGenuine: async (snapshot) => (await check()?.(snapshot)) ?? true,
          services: () =>
            hosted.flatMap((service) => {
              const { name, channels } = service.status()
              return channels.filter((each) => each.channel === deps.channel).map(({ height }) => ({ name, height }))
            }),
        }),
      stop,
    },
  ),
  ...whenOpen(useStep('TakeSnapshots', { snapshots: ChannelSnapshotsToken }, ({ snapshots }) => snapshots.start())),
]

/** A new ledger starts from an offered snapshot, a configured one or a fork, if there is one. */
async function openBase(deps: Resolved<typeof BASES>, isEmpty: boolean): Promise<LedgerBase | undefined> {
  const { channel, node, config, signer, provider, blocks, joins, supervision } = deps
  const { clock, logger, disk } = deps.environment
  const { genesis } = deps.origin
  const log = progressLog(clock, logger.child({ subsystem: 'snapshot' }))
  const offer = joins.offerFor(channel)
  const progress = (stage: SnapshotProgress['stage']) => (records: number) => {
    supervision.report(`${stage} the snapshot of channel ${channel}: ${records} records`)
    log({ channel, stage, records })
    offer?.progress?.({ channel, stage, records })
  }
  const { snapshots, fork } = config.channels.find(({ name }) => name === channel) ?? {}
  const folder = snapshots?.[node]

  async function create(): Promise<SnapshotReader | undefined> {
    if (offer === undefined && folder === undefined) {
      if (fork === undefined || genesis === undefined) return undefined
      assertSupportsSnapshots(blocks)
      return retainFork(disk, genesis, await openSnapshot(fork), progress('writing'))
    }
    assertSupportsSnapshots(blocks)
    const { checkSnapshot } = await import('./check-snapshot.ts')
    const snapshot = offer?.snapshot ?? (await openSnapshot(folder!))
    const expected = { channel, hash: offer?.hash, member: genesis && signer.identity }
    await TrustedMsps.startFrom(disk, await checkSnapshot(snapshot, expected, provider, progress('checking')))
    return retainSnapshot(disk, snapshot, () => progress('copying')(0))
  }

  const snapshot = (await retainedSnapshot(disk, channel)) ?? (isEmpty ? await create() : undefined)
  return snapshot && asBase(snapshot, blocks, progress('importing'))
}
