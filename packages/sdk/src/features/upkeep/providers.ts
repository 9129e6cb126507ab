// A node finds and repairs damage to its files, and halts a channel before a block that keeps killing the process.

import { RetrierToken } from '@heddle/api/internal/concurrency/retrier'
import { Context } from '@heddle/core/internal/compose/context'
import type { Provider } from '@heddle/core/internal/compose/provider'
import { stop, useFactory, whenOpen } from '@heddle/core/internal/compose/provider'
import { Tokens } from '@heddle/core/internal/compose/tokens'
import { CommitGuardToken } from '@heddle/core/internal/extension-points/commit-guard'
import { SnapshotCheckToken } from '../snapshots/providers.ts'
import { AttemptTurns, AttemptTurnsToken } from './deaths/block-attempts.ts'
import { DeathWatch, DeathWatchToken } from './deaths/death-watch.ts'
import { ORDERER_SCRUB, PEER_SCRUB, ScrubToken } from './scrubbing.ts'
import { STORE_GUARD } from './store-guard.ts'

const { NodeName: node, ChannelName: channel, Environment: environment } = Tokens

/** For the network scope. */
export const NETWORK_UPKEEP: readonly Provider[] = [useFactory(AttemptTurnsToken, {}, () => new AttemptTurns())]

/** For the node scope of a peer. */
export const PEER_NODE_UPKEEP: readonly Provider[] = [
  useFactory(
    DeathWatchToken,
    { node, environment, retrier: RetrierToken, turns: AttemptTurnsToken, config: Context.Config },
    {
      create: ({ config: { folder, limits }, ...deps }) =>
        // One more block is being received while the queue is full.
        DeathWatch.start({ ...deps, isPersistent: folder !== undefined, pipelineBlocks: limits.pendingBlocks + 1 }),
      stop,
    },
  ),
]

/** For the channel scope of a peer. */
export const PEER_UPKEEP: readonly Provider[] = [
  ...STORE_GUARD,
  useFactory(CommitGuardToken, { deaths: DeathWatchToken, channel }, ({ deaths, channel }) => deaths.of(channel)),
  ...whenOpen(
    PEER_SCRUB,
    useFactory(SnapshotCheckToken, { scrub: ScrubToken }, ({ scrub }) => scrub.checkSnapshot ?? (async () => true)),
  ),
]

/** For the channel scope of an orderer. */
export const ORDERER_UPKEEP: readonly Provider[] = [...STORE_GUARD, ...whenOpen(ORDERER_SCRUB)]
