import { NodeError } from '@heddle/core/internal/node/errors'

/**
 * Coordinates concurrent starts and stops of one node; the last call wins. A start waits for the operations in flight.
 * A stop cancels a pending start instead of waiting for it, because the start may be blocked.
 */
export class NodeLifecycle {
  private readonly node: string
  private inFlight: Promise<unknown> = Promise.resolve()
  private stopping: Promise<unknown> = Promise.resolve()
  private stops = 0

  constructor(node: string) {
    this.node = node
  }

  /** Resolves when no stop is in flight. A canceled start can then clean up what it created. */
  get stopped(): Promise<unknown> {
    return this.stopping
  }

  /** Resolves when no start or stop is in flight. */
  get settled(): Promise<unknown> {
    return this.inFlight
  }

  /** @throws NodeError NODE_STOPPED if a stop interrupts the start */
  start(startNode: () => Promise<void>): Promise<void> {
    const { stops } = this
    const started = this.inFlight.then(async () => {
      try {
        if (this.stops === stops) await startNode()
      } catch (cause) {
        if (this.stops === stops) throw cause
        // The failure is only a symptom: the stop closed the components that the start was using.
        throw new NodeError('NODE_STOPPED', `${this.node} was stopped while it started`, { node: this.node }, { cause })
      }
    })
    this.inFlight = started.catch(() => {})
    return started
  }

  /** Resolves when this stop and all earlier ones have finished. */
  async stop(stopNode: () => Promise<void>): Promise<void> {
    this.stops++
    const previous = this.stopping
    const stopped = stopNode()
    this.stopping = Promise.allSettled([previous, stopped])
    this.inFlight = Promise.allSettled([this.inFlight, stopped])
    await previous
    await stopped
  }
}
