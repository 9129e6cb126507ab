import type { DeliverEndpoint } from '@heddle/api/dissemination'
import type { Clock } from '@heddle/api/utilities'
import type { ConsenterNodes } from '../../gateway/broadcast/broadcast-endpoint.ts'
import { isFarBehind } from '../../node/far-behind.ts'
import { CATCH_UP_TOLERANCE_MS, FAR_BEHIND_BLOCKS, HEIGHT_POLL_INTERVAL_MS, STALE_HEIGHT_TIMEOUT_MS } from '../../node/limits.ts'

export interface OrdererHeightTrackerDeps {
  readonly orderers: () => readonly DeliverEndpoint[]
  /** Returns the consenters under the current config, if the channel uses BFT ordering. */
  readonly consenters?: () => ConsenterNodes | undefined
  /** Returns the number of blocks that the peer has committed. */
  readonly committed: () => number
  readonly clock: Clock
}

/**
 * Tracks the height of a channel's orderers, so that a peer knows whether it is behind. It needs no timer: it polls
 * when the peer joins, every 100 blocks, and on demand while no orderer has responded or the peer lacks blocks.
 */
export class OrdererHeightTracker {
  private readonly deps: OrdererHeightTrackerDeps
  /** The last height that each orderer reported. */
  private readonly reported = new Map<string, number>()
  private known: number | undefined
  private polling: AbortController | undefined
  private polledAt = 0
  private committedAt: number
  /** The height and time at which the current 100-block interval started. */
  private mark: { readonly blocks: number; readonly at: number } | undefined
  /** The average over the last interval; infinite until one has completed. */
  private msPerBlock = Number.POSITIVE_INFINITY
  /** The orderers' height when the peer was found to be far behind. */
  private target: number | undefined
  private settled: { readonly at: number; readonly height: Promise<number | undefined> } | undefined

  constructor(deps: OrdererHeightTrackerDeps) {
    this.deps = deps
    this.committedAt = deps.clock.monotonic()
  }

  /**
   * Whether the peer has reached the last reported height. False until an orderer responds, unless none supports height
   * queries.
   */
  get isCaughtUp(): boolean {
    this.refresh()
    if (this.known !== undefined) return this.deps.committed() >= this.known
    const orderers = this.deps.orderers()
    return orderers.length > 0 && orderers.every(({ height }) => height === undefined)
  }

  /**
   * The orderers' height while the peer is far behind; otherwise undefined. A peer is far behind from when it lacks
   * over 100 blocks that it cannot commit within seconds until it reaches the height reported at that time. Losing
   * contact with all orderers does not change this state.
   */
  get catchUpTarget(): number | undefined {
    this.refresh()
    const { known } = this
    if (known === undefined) return undefined
    const committed = this.deps.committed()
    if (this.target === undefined || committed >= Math.min(this.target, known))
      this.target =
        isFarBehind(committed, known) && (known - committed) * this.msPerBlock > CATCH_UP_TOLERANCE_MS ? known : undefined
    return this.target === undefined ? undefined : known
  }

  /**
   * Asks the orderers how many blocks the channel has. Resolves with undefined unless a quorum of them is ready, because one that is
   * recovering or has no leader may still get more. Callers within half an interval share one round of requests.
   */
  settledHeight(): Promise<number | undefined> {
    const now = this.deps.clock.monotonic()
    if (this.settled === undefined || now - this.settled.at >= HEIGHT_POLL_INTERVAL_MS / 2)
      this.settled = { at: now, height: this.askAll() }
    return this.settled.height
  }

  committed(): void {
    this.committedAt = this.deps.clock.monotonic()
    if (this.known === undefined || this.deps.committed() >= (this.mark?.blocks ?? 0) + FAR_BEHIND_BLOCKS) this.poll()
  }

  /** Judges the reports again under a new channel config, which may trust fewer orderers. */
  configured(): void {
    const consenters = this.deps.consenters?.()
    if (consenters !== undefined) this.known = this.agreedHeight(consenters)
  }

  poll(): void {
    const { orderers, committed, clock } = this.deps
    const now = clock.monotonic()
    if (this.polling !== undefined && now - this.polledAt < HEIGHT_POLL_INTERVAL_MS) return
    this.stop()
    const polling = new AbortController()
    this.polling = polling
    this.polledAt = now
    const blocks = committed()
    if (this.mark === undefined || blocks >= this.mark.blocks + FAR_BEHIND_BLOCKS) {
      if (this.mark !== undefined) this.msPerBlock = (now - this.mark.at) / (blocks - this.mark.blocks)
      this.mark = { blocks, at: now }
    }
    const endpoints = orderers()
    for (const name of this.reported.keys()) if (!endpoints.some((orderer) => orderer.name === name)) this.reported.delete(name)
    const waiting: Promise<unknown>[] = []
    for (const orderer of endpoints) {
      const { name } = orderer
      const answer = orderer.height?.(polling.signal)
      if (answer instanceof Promise)
        waiting.push(
          answer.then(
            (height) => this.onHeight(name, height),
            () => this.onFailure(name),
          ),
        )
      else if (answer !== undefined) this.onHeight(name, answer)
    }
    if (waiting.length === 0) this.polling = undefined
    // While all orderers are down the poll stays marked as in flight, which limits how often client calls repeat it.
    void Promise.all(waiting).then(() => {
      if (this.polling === polling && this.known !== undefined) this.polling = undefined
    })
  }

  stop(): void {
    this.polling?.abort()
    this.polling = undefined
  }

  private async askAll(): Promise<number | undefined> {
    const { orderers, consenters, clock } = this.deps
    const bft = consenters?.()
    const asked = orderers().filter(({ name }) => bft?.names.has(name) ?? true)
    const late = new AbortController()
    const timer = clock.setTimer(HEIGHT_POLL_INTERVAL_MS, () => late.abort(), true)
    const answers = await Promise.allSettled(asked.map(async (orderer) => orderer.chainEnd?.(late.signal)))
    timer.cancel()
    const ends = answers.flatMap((answer) => (answer.status === 'fulfilled' && answer.value) || [])
    const quorum = bft?.quorum ?? Math.floor(asked.length / 2) + 1
    return ends.filter(({ isReady }) => isReady).length < quorum ? undefined : Math.max(...ends.map(({ height }) => height))
  }

  /** A wrong height would never be reached, and on an idle channel nothing else would correct it. */
  private refresh(): void {
    const { committed, clock } = this.deps
    if (this.known === undefined || (committed() < this.known && clock.monotonic() - this.polledAt >= HEIGHT_POLL_INTERVAL_MS))
      this.poll()
  }

  /** Where orderers do not lie, the highest height counts even if only one reports it, because the others may be catching up. */
  private onHeight(orderer: string, height: number): void {
    this.reported.set(orderer, height)
    const consenters = this.deps.consenters?.()
    this.known = consenters === undefined ? Math.max(...this.reported.values()) : (this.agreedHeight(consenters) ?? this.known)
  }

  /**
   * Returns the highest height that f+1 consenters claim, once 2f+1 have reported. It then lies between the heights of two honest
   * consenters, so liars can neither raise nor lower it.
   */
  private agreedHeight({ names, faults }: ConsenterNodes): number | undefined {
    const heights = [...names].flatMap((name) => this.reported.get(name) ?? []).filter(Number.isSafeInteger)
    return heights.length > 2 * faults ? heights.sort((a, b) => b - a)[faults] : undefined
  }

  /** The last report of an unreachable orderer stays valid while blocks arrive, and for a while afterwards. */
  private onFailure(orderer: string): void {
    if (this.deps.clock.monotonic() - this.committedAt >= STALE_HEIGHT_TIMEOUT_MS) this.reported.delete(orderer)
  }
}
