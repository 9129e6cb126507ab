// A channel that is shared with Fabric's nodes must never get a transaction on whose validity the two could disagree.

import type { Membership } from '@heddle/api/identity'
import { calledEventIn } from '@heddle/api/internal/model/called-events'
import { decodeTxRwSet } from '@heddle/api/model'
import type { Provider } from '@heddle/core/internal/compose/provider'
import { useFactory } from '@heddle/core/internal/compose/provider'
import { Tokens } from '@heddle/core/internal/compose/tokens'
import type { InteropRules } from '@heddle/core/internal/extension-points/interop-rules'
import { InteropRulesToken, NO_INTEROP_RULES } from '@heddle/core/internal/extension-points/interop-rules'
import { NodeDepsToken } from '../../nodes/node-deps.ts'
import { haltAtLimits, limitMessage, limitRefusal, rwsetLimit } from './reached-limits.ts'

/** For the channel scope of a peer or an orderer. */
export const FABRIC_CHANNELS: readonly Provider[] = [
  useFactory(
    InteropRulesToken,
    { channel: Tokens.ChannelName, node: Tokens.NodeName, network: NodeDepsToken },
    ({ channel, node, network }) => {
      const settings = network.fabricOf(channel)
      return settings === undefined ? NO_INTEROP_RULES : fabricRules(channel, node, settings.follow)
    },
  ),
]

function fabricRules(channel: string, node: string, isFollower: boolean): InteropRules {
  const readOnlyReason = isFollower ? `${node} only follows channel ${channel}; send transactions to another peer` : undefined
  return {
    hasForeignNodes: true,
    readOnlyReason,
    endorsementRefusal: (rwset, { membership }) => readOnlyReason ?? rwsetRefusal(rwset, membership),
    ingressRefusal: limitRefusal,
    watch: (block) => haltAtLimits(channel, block),
  }
}

function rwsetRefusal(rwset: Uint8Array, membership: Membership): string | undefined {
  const limit = rwsetLimit(() => decodeTxRwSet(rwset), membership)
  if (limit !== undefined) return limitMessage(limit)
  const callee = decodeTxRwSet(rwset).namespaces.find(({ kv }) => kv.metadataWrites.some(calledEventIn))?.namespace
  return (
    callee &&
    `listeners on Fabric's peers would miss the events of ${callee}, which another contract has called; let the first contract emit them`
  )
}
