import type { Clock } from '../ports/clock.ts'
import type { Logger } from '../ports/logger.ts'
import { INITIAL_LAG_TIMEOUT_MS, MAX_LAG_TIMEOUT_MS } from './limits.ts'

/** The first block that a peer expects on a new stream. */
export interface ExpectedBlock {
  readonly orderer: string
  /** The number of the peer's last block. An orderer that has this block sends it immediately. */
  readonly block: number
  /** Closes the stream so that the peer tries another orderer. Undefined if there is no other orderer. */
  readonly failOver: (() => void) | undefined
}

/**
 * Detects an orderer that has fewer blocks than the peer, because it was restored from a backup or is catching up. Other orderers may have new
 * blocks in the meantime.
 */
export class LagDetector {
  private readonly clock: Clock
  private readonly logger: Logger
  /** The next timeout of each orderer that was reported as lagging and has not sent a block since. */
  private readonly timeouts = new Map<string, number>()

  constructor(clock: Clock, logger: Logger) {
    this.clock = clock
    this.logger = logger
  }

  /** Returns a function to call with true when a block arrives, and with false when the stream ends. */
  watch({ orderer, block, failOver }: ExpectedBlock): (delivered: boolean) => void {
    const timeout = this.timeouts.get(orderer) ?? INITIAL_LAG_TIMEOUT_MS
    const timer = this.clock.setTimer(timeout, () => {
      if (!this.timeouts.has(orderer))
        this.logger.warn(
          { orderer, block },
          "orderer does not have this peer's last block; was it restored from an older backup?",
        )
      this.timeouts.set(orderer, Math.min(MAX_LAG_TIMEOUT_MS, 2 * timeout))
      failOver?.()
    })
    return (delivered) => {
      timer.cancel()
      if (delivered) this.timeouts.delete(orderer)
    }
  }
}
