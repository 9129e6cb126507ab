import type { BlockPuller, OrdererChannelInfo, OrdererCluster } from '@heddle/api/ordering-service'
import type { Timers } from '@heddle/api/utilities'

/** Dependencies of {@link BlockFollower}. */
export interface BlockFollowerDeps {
  readonly host: OrdererChannelInfo & BlockPuller & OrdererCluster
  readonly timers: Timers
  /** Requests another orderer's chain height. */
  readonly requestHeight: (member: string) => void
  /** Returns the milliseconds between polls. */
  readonly interval: () => number
}

/**
 * Follows a channel without participating in consensus, by polling other orderers' heights and pulling missing blocks. It runs on
 * nodes that are not consenters, and on consenters that have had no leader for so long that they may have been removed.
 */
export class BlockFollower {
  private readonly deps: BlockFollowerDeps
  private readonly abort = new AbortController()
  private isFollowing = false
  /** When a height was last requested because this node appeared to be behind. */
  private hintedAt = Number.NEGATIVE_INFINITY
  private pulling: Promise<void> | undefined

  constructor(deps: BlockFollowerDeps) {
    this.deps = deps
  }

  /** Starts polling. */
  follow(): void {
    if (this.isFollowing) return
    this.isFollowing = true
    this.poll()
  }

  /** Stops polling. A pull in progress continues. */
  pause(): void {
    this.isFollowing = false
    this.deps.timers.cancel('follow')
  }

  /** Requests the height of an orderer that appears to have a later configuration, at most once per interval. */
  hint(member: string): void {
    const { host, requestHeight, interval } = this.deps
    const now = host.environment.clock.monotonic()
    if (this.isFollowing || now - this.hintedAt < interval()) return
    this.hintedAt = now
    requestHeight(member)
  }

  /** Handles another orderer's reported height. */
  handleHeight(height: number): void {
    const { host, interval } = this.deps
    const isExpected = this.isFollowing || host.environment.clock.monotonic() - this.hintedAt < interval()
    if (isExpected) void this.tryPull(height - 1)
  }

  /**
   * Like {@link pull}, for a caller that will try again: it never rejects, and does nothing during another pull. Messages can
   * therefore trigger it without building a queue.
   */
  async tryPull(to: number): Promise<void> {
    if (this.pulling !== undefined) return
    await this.pull(to).catch((err: unknown) =>
      this.deps.host.environment.logger.debug({ err, to }, 'failed to fetch missing blocks'),
    )
  }

  /** Pulls blocks up to number `to`, one pull at a time. Rejects if they cannot be fetched. */
  async pull(to: number): Promise<void> {
    const { host } = this.deps
    while (this.pulling !== undefined) await this.pulling.catch(() => {})
    if (host.tip.number >= to || this.abort.signal.aborted) return
    this.pulling = host.pull(host.tip.number + 1, to, this.abort.signal)
    try {
      await this.pulling
    } finally {
      this.pulling = undefined
    }
  }

  async stop(): Promise<void> {
    this.pause()
    this.abort.abort()
    await this.pulling?.catch(() => {})
  }

  private poll(): void {
    if (!this.isFollowing) return
    const { host, timers, requestHeight, interval } = this.deps
    for (const member of host.members) if (member !== host.node) requestHeight(member)
    timers.set('follow', host.environment.clock.monotonic() + interval(), () => this.poll())
  }
}
