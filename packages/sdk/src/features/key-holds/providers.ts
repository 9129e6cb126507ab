// A peer's gateway holds a proposal while a transaction that conflicts with it is in flight.

import { Context } from '@heddle/core/internal/compose/context'
import type { Provider } from '@heddle/core/internal/compose/provider'
import { later, useFactory } from '@heddle/core/internal/compose/provider'
import { Tokens } from '@heddle/core/internal/compose/tokens'
import { ConflictAvoidanceToken, NO_CONFLICT_AVOIDANCE } from '@heddle/core/internal/extension-points/conflict-avoidance'
import { PeerChannelToken } from '@heddle/core/internal/node/peer/peer-channel'
import { KeyHolds } from './key-holds.ts'
import { ProposalHold } from './proposal-hold.ts'

/** For the channel scope of a peer. */
export const KEY_HOLDS: readonly Provider[] = [
  useFactory(
    ConflictAvoidanceToken,
    {
      channel: Tokens.ChannelName,
      environment: Tokens.Environment,
      config: Context.Config,
      committer: Tokens.Committer,
      peer: later(PeerChannelToken),
    },
    ({ channel, environment, config: { limits }, committer, peer }) => {
      if (limits.heldProposals === 0) return NO_CONFLICT_AVOIDANCE
      const holds = new KeyHolds({ channel, environment, limits })
      const { table } = holds
      committer.onCommit((_block, validated) => holds.committed(validated))
      return {
        hold: (call, proposal, signal, step) =>
          call.avoidConflicts === false ? undefined : new ProposalHold(holds, peer()!, call, proposal, signal, step),
        submitted(transactionId, payload) {
          const claim = table.submitted(transactionId, payload)
          return claim && (() => table.end([claim], 'abandoned'))
        },
        isOrdering: (transactionId) => table.get(transactionId)?.state === 'ordering',
        hotKeys: () => holds.hotKeys(),
        stop: () => table.clear(),
      }
    },
  ),
]
