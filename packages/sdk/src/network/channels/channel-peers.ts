import { Deadlines } from '@heddle/api/internal/concurrency/deadlines'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Clock } from '@heddle/api/utilities'
import { laggingLast } from '@heddle/core/internal/gateway/lagging-peers'
import { type LedgerDefinition, readDefinition } from '@heddle/core/internal/lifecycle/definitions'
import type { PeerChannel } from '@heddle/core/internal/node/peer/peer-channel'
import { COMMIT_STALL_TIMEOUT_MS, LAGGING_PEER_TIMEOUT_MS } from '../limits.ts'

/** The height at which each peer was last found lagging. It is not waited for again until it commits another block. */
const lastLaggingHeight = new WeakMap<PeerChannel, number>()

/** Returns the peer that has committed the most blocks, or undefined if there are no peers. */
export function mostAdvancedPeer(peers: readonly PeerChannel[]): PeerChannel | undefined {
  return laggingLast(peers, ({ committed }) => committed, 0)[0]
}

/**
 * Reads the committed definition of a chaincode from the most advanced peer, failing over if that peer stops during the
 * read. Returns undefined if there is no definition or no peer is left.
 */
export async function committedDefinition(
  peers: () => readonly PeerChannel[],
  chaincode: string,
): Promise<LedgerDefinition | undefined> {
  for (;;) {
    const peer = mostAdvancedPeer(peers())
    if (peer === undefined) return undefined
    try {
      return await readDefinition(peer.ledger.state, chaincode)
    } catch (error) {
      if (peer.running) throw error
    }
  }
}

/**
 * Waits until all peers have committed `height` blocks, but only a few seconds longer than the first peer takes: one
 * hanging disk must not block the caller. Returns the names of the peers that are still behind.
 *
 * @throws NetworkError NETWORK_PEERS_STUCK if no peer reaches the height or makes progress
 */
export async function waitForHeight(peers: readonly PeerChannel[], height: number): Promise<readonly string[]> {
  const [first] = peers
  if (first === undefined) return []
  // Cancels the waits for the peers that are still behind on return.
  const abort = new AbortController()
  const reach = (peer: PeerChannel): Promise<void> => peer.committer.reach(height, abort.signal)
  const progress = (): number => peers.reduce((sum, { committed }) => sum + committed, 0)
  const { clock } = first.environment
  try {
    const firstToReach = Promise.race(peers.map(reach))
    for (let before = progress(); !(await resolvesWithin(firstToReach, clock, COMMIT_STALL_TIMEOUT_MS)); before = progress())
      if (progress() === before) throw stalledError(first.channel, peers, height - 1)
    await resolvesWithin(
      Promise.all(peers.filter((peer) => lastLaggingHeight.get(peer) !== peer.committed).map(reach)),
      clock,
      LAGGING_PEER_TIMEOUT_MS,
    )
  } finally {
    abort.abort()
  }
  const behind = peers.filter((peer) => peer.running && peer.committed < height)
  for (const peer of behind) lastLaggingHeight.set(peer, peer.committed)
  return behind.map(({ node }) => node)
}

function resolvesWithin(work: Promise<unknown>, clock: Clock, milliseconds: number): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>()
  const deadlines = new Deadlines(clock, milliseconds)
  const deadline = deadlines.set({ expire: () => resolve(false) })
  return Promise.race([work.then(() => true), promise]).finally(() => deadlines.cancel(deadline))
}

function stalledError(channel: string, peers: readonly PeerChannel[], blockNumber: number): NetworkError {
  const behind = peers.map(({ node }) => node)
  const message = `block ${blockNumber} of channel ${channel} is ordered, but ${behind.join(', ')} committed nothing for ${COMMIT_STALL_TIMEOUT_MS / 1000} s`
  return new NetworkError('NETWORK_PEERS_STUCK', message, { channel, blockNumber, behind })
}
