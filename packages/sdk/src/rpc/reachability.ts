import { HeddleError } from '@heddle/api'
import type { Clock } from '@heddle/api/utilities'
import { AVOID_NODE_MS } from './limits.ts'

/** Tracks whether a remote node is reachable. A node counts as alive except for a short time after a failed attempt. */
export class Reachability {
  private readonly clock: Clock
  private notBefore = 0
  private unresponsiveUntil = 0

  constructor(clock: Clock) {
    this.clock = clock
  }

  get alive(): boolean {
    return this.notBefore === 0 || this.clock.monotonic() >= this.notBefore
  }

  /** Whether the node recently missed heartbeats. It may recover at any time, but callers should prefer another node. */
  get isUnresponsive(): boolean {
    return this.unresponsiveUntil !== 0 && this.clock.monotonic() < this.unresponsiveUntil
  }

  /** Records that the node missed heartbeats while a request was in flight. */
  markUnresponsive(): void {
    this.unresponsiveUntil = this.clock.monotonic() + AVOID_NODE_MS
  }

  /** Returns the outcome of a request, and records whether the node was reachable. */
  async track<T>(request: Promise<T>): Promise<T> {
    try {
      const answer = await request
      this.notBefore = 0
      this.unresponsiveUntil = 0
      return answer
    } catch (error) {
      if (error instanceof HeddleError && isUnreachable(error)) this.notBefore = this.clock.monotonic() + AVOID_NODE_MS
      throw error
    }
  }
}

const UNREACHABLE_CODES: ReadonlySet<string> = new Set(['TRANSPORT_UNREACHABLE', 'TRANSPORT_REFUSED', 'TRANSPORT_PEER_REFUSED'])

/**
 * A closed connection implies that the node is down only if it was closed for missed heartbeats. A process that was
 * suspended, as on a sleeping machine, finds all its connections closed although every node is up.
 */
function isUnreachable({ code, data }: HeddleError): boolean {
  return UNREACHABLE_CODES.has(code) || (code === 'TRANSPORT_CLOSED' && data.reason === 'SILENT')
}
