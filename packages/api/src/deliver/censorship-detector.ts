import { sleep } from '../concurrency/sleep.ts'
import type { Block } from '../model/block.ts'
import type { Clock } from '../ports/clock.ts'
import type { BlockReceiver, DeliverEndpoint, OrdererSource } from '../ports/dissemination.ts'
import type { Logger } from '../ports/logger.ts'
import {
  BAD_HEADER_BACKOFF_MS,
  HEADER_GRACE_MS,
  HEADER_INTERVAL_MS,
  HEADER_RETRY_MS,
  MAX_STALL_TIMEOUT_MS,
  MIN_STALL_TIMEOUT_MS,
} from './limits.ts'

export interface CensorshipDetectorDeps {
  readonly source: OrdererSource
  readonly sink: Pick<BlockReceiver, 'height'>
  readonly clock: Clock
  readonly logger: Logger
  /** Returns false while the peer or a slow link, rather than the orderer, is holding up the block stream. */
  readonly isAwaitingOrderer: () => boolean
}

/** One block stream that is being watched. */
interface Watch {
  readonly signal: AbortSignal
  readonly failOver: () => void
  /** The peer's height when the stream started. */
  readonly startHeight: number
  /** The total time for which the source was behind a verified header. */
  lateMs: number
  /** Whether one of the header streams is adding to `lateMs`. */
  isTiming: boolean
}

/**
 * Detects an orderer of a BFT channel that withholds or delays blocks, by comparing its stream with header streams from the
 * other orderers. Fabric: common/deliverclient/blocksprovider/bft_censorship_monitor.go.
 *
 * Unlike Fabric's, each header stream is read only up to the header of the next block that the peer needs, and is opened again
 * a little later. The peer can always verify that header against its own chain and config, holds one header per orderer, and
 * verifies none while the source keeps up. Delays add up, so a source cannot release each block just before the timeout.
 */
export class CensorshipDetector {
  private readonly deps: CensorshipDetectorDeps
  private timeoutMs = MIN_STALL_TIMEOUT_MS

  constructor(deps: CensorshipDetectorDeps) {
    this.deps = deps
  }

  /** Watches the block stream from `orderer` until the signal aborts. The channel may become a BFT channel at any time. */
  async watch(orderer: string, signal: AbortSignal, failOver: () => void): Promise<void> {
    const { source, sink, clock } = this.deps
    if (source.verifyHeader === undefined) return
    const watch: Watch = { signal, failOver, startHeight: sink.height, lateMs: 0, isTiming: false }
    const busy = new Set([orderer])
    while (!signal.aborted) {
      for (const other of source.isBft === true ? source.orderers() : []) {
        if (busy.has(other.name)) continue
        busy.add(other.name)
        void this.follow(other, watch).then(() => busy.delete(other.name))
      }
      await sleep(clock, HEADER_INTERVAL_MS, signal)
    }
  }

  /** Reads headers from one orderer for as long as they are ahead of the source. It never rejects. */
  private async follow(orderer: DeliverEndpoint, watch: Watch): Promise<void> {
    const { source, sink, clock, logger } = this.deps
    const { signal } = watch
    try {
      while (!signal.aborted) {
        const { height } = sink
        const header = await firstHeader(orderer, height, signal)
        if (header === undefined || sink.height !== height) return
        await sleep(clock, HEADER_GRACE_MS, signal)
        if (signal.aborted || sink.height !== height) return
        const result = header.number === height ? await source.verifyHeader?.(header) : 'bad'
        // A block that arrived meanwhile changes what the header was verified against.
        if (result === 'not-next' || sink.height !== height) return
        if (result !== 'good') {
          logger.warn({ orderer: orderer.name, block: height }, 'rejected a block header from an orderer')
          return await sleep(clock, BAD_HEADER_BACKOFF_MS, signal)
        }
        if (watch.isTiming) return
        await this.timeDelay(height, watch)
      }
    } catch (err) {
      if (!signal.aborted) logger.debug({ orderer: orderer.name, err }, 'header stream failed')
      await sleep(clock, HEADER_RETRY_MS, signal)
    }
  }

  /** Waits for a block that is proven to exist, and fails over if the source's delays exceed the timeout. */
  private async timeDelay(number: number, watch: Watch): Promise<void> {
    const { sink, clock, isAwaitingOrderer } = this.deps
    watch.isTiming = true
    while (!watch.signal.aborted && sink.height === number) {
      if (isAwaitingOrderer()) watch.lateMs += HEADER_GRACE_MS
      if (watch.lateMs > this.timeoutMs) {
        // A large block on a slow link looks the same until it arrives, so the timeout grows while no source delivers one.
        const next = number === watch.startHeight ? 2 * this.timeoutMs : this.timeoutMs / 2
        this.timeoutMs = Math.min(MAX_STALL_TIMEOUT_MS, Math.max(MIN_STALL_TIMEOUT_MS, next))
        watch.failOver()
      }
      await sleep(clock, HEADER_GRACE_MS, watch.signal)
    }
    watch.isTiming = false
  }
}

/** Returns the first item of a header stream that starts at `number`, unverified, and closes the stream. */
async function firstHeader(orderer: DeliverEndpoint, number: number, signal: AbortSignal): Promise<Block | undefined> {
  const stream = new AbortController()
  const close = (): void => stream.abort()
  signal.addEventListener('abort', close, { once: true })
  try {
    for await (const header of orderer.headers?.(number, stream.signal) ?? orderer.deliver(number, stream.signal)) return header
    return undefined
  } finally {
    signal.removeEventListener('abort', close)
    close()
  }
}
