import type { AnchorPeerEndpoint, DirectoryEntry, NodeDirectory } from '@heddle/api/dissemination'
import type { Clock, Logger } from '@heddle/api/utilities'
import { deadline } from '../limits/deadline.ts'
import { DIAL_DEFERRAL_MS, DIAL_TIMEOUT_MS } from '../limits/limits.ts'
import type { Session } from '../links/session.ts'
import { type GossipNetwork, type Link, SelfDialError } from '../network.ts'
import { addressOf, type Connected, type DialPlan, peerIn } from './dial-plan.ts'

export interface DialerDeps {
  readonly node: string
  readonly plan: DialPlan
  readonly network: Pick<GossipNetwork, 'dial' | 'addresses'>
  readonly directory: NodeDirectory
  readonly clock: Clock
  readonly logger: Logger
  /** The authenticated sessions, by peer ID. */
  readonly sessions: ReadonlyMap<string, Session>
  readonly sessionOf: (link: Link) => Session | undefined
  /** Returns whether the node needs neighbors at all. */
  readonly needsNeighbors: () => boolean
  /** Returns whether any channel is waiting for `onExplored`. */
  readonly isLookingForLeader: () => boolean
  /** Called when no address of this organization remains untried. */
  readonly onExplored: () => void
}

/** Dials the addresses that the plan selects and reports the outcomes to it. */
export class Dialer {
  private readonly deps: DialerDeps
  private readonly ended = new AbortController()

  constructor(deps: DialerDeps) {
    this.deps = deps
  }

  /** Starts the dials that are due. */
  dial(): void {
    const { plan, clock, sessions, needsNeighbors, isLookingForLeader, onExplored } = this.deps
    if (this.ended.signal.aborted || !needsNeighbors()) return
    const connected: Connected[] = [...sessions.values()].map(({ peer, authenticated }) => ({
      peer,
      mspId: authenticated!.mspId,
    }))
    if (isLookingForLeader() && !plan.hasUntried(connected)) onExplored()
    for (const address of plan.due(clock.monotonic(), connected)) void this.dialOne(address)
  }

  /** @param anchors the anchor peers of all channels. Anchor addresses that are not among them are removed. */
  readAnchors(anchors: readonly AnchorPeerEndpoint[]): void {
    const { network, plan } = this.deps
    plan.retain('anchor', new Set(anchors.map(addressOf)))
    const own = new Set(network.addresses().map((address) => address.replace(/\/p2p\/.*$/, '')))
    for (const anchor of anchors) {
      const address = addressOf(anchor)
      if (!own.has(address)) plan.add(address, 'anchor', { mspId: anchor.mspId })
    }
  }

  readDirectory(): void {
    const { directory, node, plan, clock } = this.deps
    const others = directory.entries().filter((entry) => entry.node !== node)
    plan.retain('directory', new Set(others.flatMap(({ addresses }) => addresses)))
    for (const entry of others) this.readEntry(entry, clock.monotonic())
  }

  stop(): void {
    this.ended.abort()
  }

  private readEntry({ node, mspId, addresses }: DirectoryEntry, now: number): void {
    const peer = addresses[0] === undefined ? undefined : peerIn(addresses[0])
    const notBefore = this.deps.node < node ? now + DIAL_DEFERRAL_MS : now
    for (const address of addresses)
      this.deps.plan.add(address, 'directory', { mspId, notBefore, ...(peer === undefined ? {} : { peer }) })
  }

  private async dialOne(address: string): Promise<void> {
    const { plan, network, clock, sessions, sessionOf } = this.deps
    const { signal, done } = deadline(clock, DIAL_TIMEOUT_MS, this.ended.signal)
    try {
      const link = await network.dial(address, signal).finally(done)
      const session = sessionOf(link)
      const isAuthenticated = session !== undefined && (await session.outcome)
      // Of two connections to the same peer, the other one may have been kept.
      const kept = isAuthenticated ? session : sessions.get(link.peer)
      if (kept?.authenticated !== undefined) plan.succeeded(address, { peer: kept.peer, mspId: kept.authenticated.mspId })
      else this.failed(address, new Error("the peer at this address did not prove its membership, or rejected this peer's"))
    } catch (error) {
      if (error instanceof SelfDialError) plan.markSelf(address)
      else this.failed(address, error as Error)
    } finally {
      this.dial()
    }
  }

  private failed(address: string, err: Error): void {
    const { plan, clock, logger } = this.deps
    if (plan.failed(address, clock.monotonic()))
      logger.warn({ address, reason: err.message }, 'cannot reach a bootstrap address; check that it is correct')
    else logger.debug({ address, err }, 'failed to dial peer')
  }
}
