import { Deadlines, within } from '@heddle/api/internal/concurrency/deadlines'
import type { Clock } from '@heddle/api/utilities'
import type { EndorserEndpoint } from '../node/directory.ts'
import { CATCH_UP_TIMEOUT_MS, SETTLE_TIMEOUT_MS } from './limits.ts'

type Endpoints = readonly EndorserEndpoint[]

/** Waits for endorsers at different heights to reach the same one. */
export class HeightBarrier {
  private readonly catchUpDeadlines: Deadlines
  private readonly settleDeadlines: Deadlines
  private readonly otherChannels: () => ReadonlyMap<string, Endpoints>

  /** @param otherChannels returns the endorsers of every other channel */
  constructor(clock: Clock, otherChannels: () => ReadonlyMap<string, Endpoints>) {
    this.catchUpDeadlines = new Deadlines(clock, CATCH_UP_TIMEOUT_MS)
    this.settleDeadlines = new Deadlines(clock, SETTLE_TIMEOUT_MS)
    this.otherChannels = otherChannels
  }

  /** Waits until all endorsers reach a height. Rejects with `timeoutError()` if one does not. */
  reach(endpoints: Endpoints, height: number, timeoutError: () => Error): Promise<void> {
    return reach(this.catchUpDeadlines, endpoints, height, timeoutError)
  }

  /**
   * Waits until no endorser is committing a block, which takes at most a second. Rejects with `timeoutError()` if one
   * does not respond.
   */
  settle(endpoints: Endpoints, timeoutError: () => Error): Promise<void> {
    return reach(this.settleDeadlines, endpoints, 0, timeoutError)
  }

  /**
   * Waits until the endorsers are at the same height on every other channel that they share, and returns those heights.
   * Reads on another channel are not recorded in the results, so a disagreement is real only if these heights are the
   * same before and after a round.
   *
   * @param timeoutError creates the error for a channel on which they do not reach the same height
   */
  async otherChannelHeights(
    endpoints: Endpoints,
    timeoutError: (channel: string, endpoints: Endpoints) => Error,
  ): Promise<string> {
    const nodes = new Set(endpoints.map(({ node }) => node))
    const heights = [...this.otherChannels()].map(async ([channel, all]) => {
      const shared = all.filter(({ node, alive }) => alive && nodes.has(node))
      if (shared.length < 2) return ''
      // Remote peers report their height in each response.
      await this.settle(shared, () => timeoutError(channel, shared))
      const height = Math.max(...shared.map((endpoint) => endpoint.height ?? 0))
      await reach(this.settleDeadlines, shared, height, () => timeoutError(channel, shared))
      return `${height} `
    })
    return (await Promise.all(heights)).join('')
  }
}

async function reach(deadlines: Deadlines, endpoints: Endpoints, height: number, timeoutError: () => Error): Promise<void> {
  const waiting = new AbortController()
  try {
    await within(
      deadlines,
      undefined,
      () => Promise.all(endpoints.map((each) => each.reach(height, waiting.signal))),
      timeoutError,
    )
  } catch (error) {
    // After a timeout or failure, cancel the waits on the other endorsers.
    waiting.abort()
    throw error
  }
}
