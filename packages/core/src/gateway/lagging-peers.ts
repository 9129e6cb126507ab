import { Cancellation } from '@heddle/api/internal/concurrency/cancellation'
import type { Deadlines } from '@heddle/api/internal/concurrency/deadlines'

/** A peer's commit progress on a channel. */
export interface PeerProgress {
  readonly mspId: string
  /** The number of committed blocks. */
  readonly committed: number
}

/**
 * Moves lagging peers to the end, because they would return stale results or delay the call. The sort is stable.
 *
 * @param heightOf returns a peer's height, or undefined if it is unknown, in which case the peer counts as up to date
 * @param tolerance the number of blocks by which a peer may be behind without counting as lagging
 */
export function laggingLast<T>(peers: readonly T[], heightOf: (peer: T) => number | undefined, tolerance: number): readonly T[] {
  const height = Math.max(...peers.map((peer) => heightOf(peer) ?? 0))
  const isLagging = (peer: T): number => Number((heightOf(peer) ?? height) < height - tolerance)
  return peers.toSorted((a, b) => isLagging(a) - isLagging(b))
}

/**
 * Orders the peers of one organization by preference. The client has been notified of the blocks committed in this
 * process, but a remote peer may not have the latest yet and would return stale results. Local peers therefore come
 * first, even if a remote one claims to be ahead: nobody has verified that, and a liar would get every query.
 *
 * @param endpointOf returns a peer's endpoint; unless `isHeightLive` is set, `height` is from its last response
 */
export function upToDateFirst<T>(
  peers: readonly T[],
  endpointOf: (peer: T) => { readonly height: number | undefined; readonly isHeightLive: boolean },
): readonly T[] {
  const isLocal = (peer: T): boolean => endpointOf(peer).isHeightLive
  // If all peers are remote, the last one to respond would always seem ahead, and no other would ever be called.
  if (!peers.some(isLocal)) return peers
  const heightOf = (peer: T): number => endpointOf(peer).height ?? 0
  const remote = peers.filter((peer) => !isLocal(peer))
  return [...laggingLast(peers.filter(isLocal), heightOf, 0), ...laggingLast(remote, heightOf, 0)]
}

/**
 * Runs a wait on one peer, and cancels it if a periodic check finds that a later peer of the same organization has
 * committed more blocks. Otherwise, a hung disk would delay a result that the other peer already has. Under load,
 * healthy peers also overtake each other, so the wait on the last peer is never canceled.
 *
 * @param peers the peers in order of preference
 */
export function untilOvertaken<T>(
  peer: PeerProgress,
  peers: readonly PeerProgress[],
  checkIntervals: () => Deadlines,
  cancellation: Cancellation | undefined,
  wait: (cancellation: Cancellation | undefined) => Promise<T>,
): Promise<T> {
  if (peers.at(-1) === peer) return wait(cancellation)
  const others = peers.slice(peers.indexOf(peer) + 1).filter(({ mspId }) => mspId === peer.mspId)
  if (others.length === 0) return wait(cancellation)
  const either = new Cancellation()
  cancellation?.notify((reason) => either.cancel(reason))
  const deadlines = checkIntervals()
  const scheduleCheck = () =>
    deadlines.set({
      expire() {
        if (others.some(({ committed }) => committed > peer.committed))
          either.cancel(new Error('another peer has overtaken this peer'))
        else next = scheduleCheck()
      },
    })
  let next = scheduleCheck()
  return wait(either).finally(() => deadlines.cancel(next))
}
