import type { ChannelHost } from '@heddle/api/ordering-service'
import { BoundedMap, backoffDelay, type Clock, type Logger } from '@heddle/api/utilities'
import {
  DIRECT_FETCH_AFTER_MS,
  FALSE_CLAIM_INITIAL_BACKOFF_MS,
  FALSE_CLAIM_MAX_BACKOFF_MS,
  MAX_HEIGHT_CLAIMS,
} from '../limits.ts'

interface Claim {
  /** The number of the last block that the node claims to have. */
  tip: number
  /** Its claim at the previous check. */
  previousTip: number
  /** When it was last asked directly. */
  askedAt: number
  failures: number
  ignoredUntil: number
}

/**
 * Fetches the blocks that other orderers claim to have. One claim suffices, because a single correct consenter may be the
 * only one with a block. The host verifies each block, so a false claim costs one failed fetch, and its author is then
 * ignored for a while.
 *
 * That fetch tries every listed node, and a member can list many that never answer. While it lasts, the consenters that claim
 * blocks are also asked directly, in turn.
 */
export class BlockFetcher {
  private readonly host: ChannelHost
  private readonly clock: Clock
  private readonly logger: Logger
  private readonly claims = new BoundedMap<string, Claim>(MAX_HEIGHT_CLAIMS)
  private readonly abort = new AbortController()
  /** The highest claim at the previous check. */
  private expected = 0
  private behind = { tip: -1, since: 0 }
  private pulling: Promise<void> | undefined
  private pullingSince = 0
  private asking: Promise<void> | undefined

  constructor(host: ChannelHost, clock: Clock, logger: Logger) {
    this.host = host
    this.clock = clock
    this.logger = logger
  }

  claimed(node: string, height: number): void {
    const claim = this.claims.get(node)
    const never = Number.NEGATIVE_INFINITY
    if (claim === undefined)
      this.claims.set(node, { tip: height - 1, previousTip: 0, askedAt: never, failures: 0, ignoredUntil: never })
    else claim.tip = height - 1
  }

  /**
   * Starts a fetch if this node is behind.
   *
   * @param isVoting whether consensus gets one more interval to deliver the blocks
   * @param graceMs how much longer it gets for the next block, because most of that is here already
   */
  check(isVoting: boolean, graceMs = 0): void {
    if (this.abort.signal.aborted) return
    const now = this.clock.monotonic()
    if (this.pulling !== undefined) {
      if (now - this.pullingSince >= DIRECT_FETCH_AFTER_MS) this.askConsenter(now)
      return
    }
    let highest: [string, Claim] | undefined
    for (const each of this.claims) if (each[1].ignoredUntil <= now && each[1].tip > (highest?.[1].tip ?? 0)) highest = each
    const claimed = highest?.[1].tip ?? 0
    const isBehind = (isVoting ? Math.min(this.expected, claimed) : claimed) > this.host.tip.number
    this.expected = claimed
    if (!isBehind) return
    if (this.behind.tip !== this.host.tip.number) this.behind = { tip: this.host.tip.number, since: now }
    if (now - this.behind.since < graceMs) return
    this.pullingSince = now
    this.pulling = this.pull(...highest!).finally(() => {
      this.pulling = undefined
    })
  }

  async stop(): Promise<void> {
    this.abort.abort()
    await Promise.all([this.pulling, this.asking])
  }

  private askConsenter(now: number): void {
    const host = this.host
    let chosen: [string, Claim] | undefined
    for (const node of host.config.consenters.flatMap((each) => host.nodeOf(each) ?? [])) {
      const claim = this.claims.get(node)
      if (claim === undefined) continue
      const isAhead = Math.min(claim.previousTip, claim.tip) > host.tip.number
      claim.previousTip = claim.tip
      if (isAhead && claim.askedAt < (chosen?.[1].askedAt ?? Number.POSITIVE_INFINITY)) chosen = [node, claim]
    }
    if (chosen === undefined || this.asking !== undefined) return
    const [node, claim] = chosen
    claim.askedAt = now
    this.asking = host
      .pullNewest(this.abort.signal, node)
      .catch((err: unknown) => this.logger.debug({ err, node }, 'failed to fetch the blocks that a consenter claims to have'))
      .then(() => {
        this.asking = undefined
      })
  }

  private async pull(node: string, claim: Claim): Promise<void> {
    const to = claim.tip
    try {
      await this.host.pull(this.host.tip.number + 1, to, this.abort.signal)
      claim.failures = 0
    } catch (err) {
      const delay = backoffDelay(claim.failures++, FALSE_CLAIM_INITIAL_BACKOFF_MS, FALSE_CLAIM_MAX_BACKOFF_MS)
      claim.ignoredUntil = this.clock.monotonic() + delay
      claim.tip = 0
      if (!this.abort.signal.aborted)
        this.logger.warn({ err, node, to }, 'failed to fetch the blocks that an orderer claims to have')
    }
  }
}
