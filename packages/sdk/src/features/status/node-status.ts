import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { PeerChannelCondition } from '@heddle/core/internal/node/peer/peer-channel'
import type { OrderingCondition } from '@heddle/core/internal/order/ordering-host'
import type { Scrubber, ScrubStatus } from '../upkeep/scrub/scrubber.ts'

/** The state of one channel on one peer, for operators. */
export interface PeerChannelStatus extends PeerChannelCondition {
  /** Undefined in a network in memory. */
  readonly scrub?: ScrubStatus | undefined
  /** The upkeep for which commits wait, and how far it is. */
  readonly busy?: string | undefined
}

/** The status of one channel on one orderer, for operators. */
export interface OrderingStatus extends OrderingCondition {
  /** Undefined in a network in memory. */
  readonly scrub?: ScrubStatus | undefined
}

export const PeerChannelStatusToken = coreToken<() => PeerChannelStatus>('PeerChannelStatus')
export const OrderingStatusToken = coreToken<() => OrderingStatus>('OrderingStatus')

/** Adds what the scrub has found to the condition of a channel. */
export function withScrub<C extends { readonly damage: string | undefined }>(condition: C, scrubber: Scrubber | undefined) {
  return { ...condition, damage: scrubber?.damage ?? condition.damage, scrub: scrubber?.status }
}
