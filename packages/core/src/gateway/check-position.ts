// A listener that resumes beyond the end of a peer's chain has either found a peer that is behind, or a ledger that was restored. Only the
// orderers can tell which.

import { sleep } from '@heddle/api/utilities'
import { checkPosition, parsePosition, wrongLedger } from '@heddle/client/internal/gateway/position'
import { HEIGHT_POLL_INTERVAL_MS } from '../node/limits.ts'
import type { PeerChannel } from '../node/peer/peer-channel.ts'

/**
 * Resolves once the peer has the blocks that a listener has seen, or has stopped, or when the signal aborts.
 *
 * @throws EventsError EVENTS_WRONG_LEDGER, GatewayError GATEWAY_BAD_ARGUMENT
 */
export async function checkSeen(peer: PeerChannel, seen: string, signal: AbortSignal): Promise<void> {
  const position = parsePosition(seen)
  await checkPosition(peer.channel, position, async (number) => {
    const height = await heightIfBelow(peer, number + 1, signal)
    if (height === undefined) return peer.ledger.block(number)
    throw wrongLedger(peer.channel, position, `the channel ends at block ${height - 1}, so the ledger was restored or replaced`)
  })
}

/** Waits for a height, and returns undefined. Returns the channel's height instead if the orderers have not come that far. */
async function heightIfBelow(peer: PeerChannel, wanted: number, signal: AbortSignal): Promise<number | undefined> {
  if (peer.committed >= wanted) return undefined
  const ended = new AbortController()
  const waiting = AbortSignal.any([signal, ended.signal])
  const ask = async (): Promise<number | undefined> => {
    // An orderer stores a block a moment after the one from which the listener's last peer got it, so one answer is not enough.
    for (let wasBelow = false; !waiting.aborted; await sleep(peer.environment.clock, HEIGHT_POLL_INTERVAL_MS, waiting, true)) {
      const height = await peer.ordererHeights.settledHeight()
      const isBelow = height !== undefined && height < wanted
      if (isBelow && wasBelow) return height
      wasBelow = isBelow
    }
    return undefined
  }
  try {
    return await Promise.race([peer.ledger.reach(wanted, waiting).then(() => undefined), ask()])
  } finally {
    ended.abort()
  }
}
