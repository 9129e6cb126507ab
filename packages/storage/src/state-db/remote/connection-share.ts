import { StateError } from '@heddle/api/state-db'

/** As many as the endorsements that a peer runs at once by default. */
const MAX_WAITING = 2_500

/**
 * The connections that one kind of slow read may use. A store has up to two such shares, each less than half of its pool, so that
 * commits and validation always find a connection that is free or about to be.
 */
export class ConnectionShare {
  private free: number
  private readonly waiting: (() => void)[] = []

  /** @param connections the size of the pool */
  constructor(connections: number) {
    this.free = ConnectionShare.sizeOf(connections) || 1
  }

  /** Returns the number of connections in a share. It is 0 for a pool of two, which has room for only one share, of one connection. */
  static sizeOf(connections: number): number {
    return Math.floor((connections - 1) / 2)
  }

  /**
   * Runs a task that uses one connection, after the earlier ones if the share is used up.
   *
   * @throws StateError STATE_TOO_MANY_SNAPSHOTS
   */
  async run<T>(task: () => Promise<T>): Promise<T> {
    if (this.waiting.length >= MAX_WAITING)
      throw new StateError('STATE_TOO_MANY_SNAPSHOTS', `${MAX_WAITING} queries wait for a connection`, { limit: MAX_WAITING })
    if (this.free > 0) this.free--
    else await new Promise<void>((resolve) => this.waiting.push(resolve))
    try {
      return await task()
    } finally {
      const next = this.waiting.shift()
      if (next === undefined) this.free++
      else next()
    }
  }
}
