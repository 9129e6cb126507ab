import { backoffDelay, withJitter } from '../concurrency/backoff.ts'
import { sleep } from '../concurrency/sleep.ts'
import type { Block } from '../model/block.ts'
import type { Clock } from '../ports/clock.ts'
import type { BlockVerdict, DeliverEndpoint, OrdererSource } from '../ports/dissemination.ts'
import type { Logger } from '../ports/logger.ts'
import type { Random } from '../ports/random.ts'
import { IDLE_STREAM_MS } from './limits.ts'
import { OrdererMonitor, type StreamWatch } from './orderer-monitor.ts'

/** The destination of the blocks that a `DeliverClient` pulls. */
export interface DeliverSink {
  /** The number of the next block that the sink needs. */
  readonly height: number
  /** Takes one block. Any result other than `accepted` or `known` closes the stream, and `refused` counts against the orderer. */
  receive(block: Block, orderer: string): Promise<BlockVerdict | 'disconnect'>
  /**
   * Returns the number of the last block that the sink holds, or undefined to start at `height`. A stream starts at that block, so that an
   * orderer with a different or shorter history is detected immediately. Default: `height - 1`.
   */
  lastBlock?(): Promise<number | undefined>
  /** Called with blocks that an orderer has announced but not yet made durable. */
  preverify?(block: Block): void
}

/** The dependencies and settings of a `DeliverClient`. */
export interface DeliverClientOptions {
  readonly source: OrdererSource
  readonly sink: DeliverSink
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  /**
   * The initial and the maximum delay between attempts, in milliseconds. The delay is reset by an attempt that delivers a block, or that
   * stays connected for longer than `resetAfter`.
   */
  readonly backoff: { readonly min: number; readonly max: number; readonly resetAfter?: number }
  /** Awaited before each connection attempt. */
  readonly beforeConnect?: (signal: AbortSignal) => Promise<void>
}

/**
 * Pulls a channel's blocks from one orderer at a time. Fails over when the orderer fails, stalls, lags behind or sends a bad block. On a BFT
 * channel it also reads headers from the other orderers, and fails over when the source stays behind them.
 */
export class DeliverClient {
  /** The name of the orderer that is currently connected. */
  orderer: string | undefined
  /** The number of streams that ended with an error. */
  failures = 0
  /** The number of refused blocks, by orderer name. */
  readonly refused: Record<string, number> = {}
  private readonly options: DeliverClientOptions
  private readonly monitor: OrdererMonitor
  private running: { readonly abort: AbortController; readonly done: Promise<void> } | undefined
  /** The monotonic times of the first and the latest attempt in the current run of failures. */
  private failing: { readonly since: number; readonly until: number } | undefined

  constructor(options: DeliverClientOptions) {
    this.options = options
    this.monitor = new OrdererMonitor(options.source, options.sink, options.clock, options.logger)
  }

  /**
   * The time for which consecutive attempts have failed, in milliseconds. It does not grow while an attempt is open, because the channel may
   * simply be idle.
   */
  get failingForMs(): number {
    return this.failing === undefined ? 0 : this.failing.until - this.failing.since
  }

  /** Starts pulling, unless the client is already running. A stopped client can be started again. */
  start(): void {
    if (this.running !== undefined) return
    const abort = new AbortController()
    this.running = { abort, done: this.run(abort.signal) }
  }

  /** Resolves when the stream is closed and no call to the sink is in flight. */
  async stop(): Promise<void> {
    const { running } = this
    this.running = undefined
    running?.abort.abort()
    await running?.done
  }

  private async run(signal: AbortSignal): Promise<void> {
    const { source, sink, backoff, random, beforeConnect, clock } = this.options
    // Peers start at different orderers to spread the load.
    let index = Math.floor(random.float() * 1000)
    let retry = 0
    this.failing = undefined
    while (!signal.aborted) {
      if (beforeConnect !== undefined) await beforeConnect(signal)
      if (signal.aborted) return
      const orderers = source.orderers()
      const orderer = orderers[index++ % Math.max(1, orderers.length)]
      const heightBefore = sink.height
      const startedAt = clock.monotonic()
      if (orderer !== undefined) await this.pull(orderer, signal)
      if (signal.aborted) return
      const progressed = sink.height > heightBefore
      const now = clock.monotonic()
      if (progressed) this.failing = undefined
      else this.recordFailure(startedAt, now)
      if (progressed || now - startedAt > (backoff.resetAfter ?? Number.POSITIVE_INFINITY)) retry = 0
      // Back off after a fruitless attempt and after each full round. The jitter keeps peers from reconnecting together.
      if (orderers.length === 0 || index % orderers.length === 0 || sink.height === heightBefore)
        await sleep(clock, withJitter(backoffDelay(retry++, backoff.min, backoff.max), random), signal)
    }
  }

  private recordFailure(startedAt: number, now: number): void {
    const since = this.failing === undefined || now - startedAt > IDLE_STREAM_MS ? now : this.failing.since
    this.failing = { since, until: now }
  }

  private async pull(orderer: DeliverEndpoint, signal: AbortSignal): Promise<void> {
    const { source, sink, logger } = this.options
    const { name } = orderer
    // The stream has its own controller, because leaving the loop must also close the orderer's side.
    const stream = new AbortController()
    const close = (): void => stream.abort()
    signal.addEventListener('abort', close, { once: true })
    this.orderer = name
    let watch: StreamWatch | undefined
    try {
      const last = sink.lastBlock === undefined ? Math.max(0, sink.height - 1) : await sink.lastBlock()
      watch = this.monitor.watch(name, last, stream)
      const onUnresponsive = (): void => this.monitor.onUnresponsive(name, stream)
      let next = last ?? sink.height
      for await (const block of orderer.deliver(
        next,
        stream.signal,
        sink.preverify?.bind(sink),
        onUnresponsive,
        watch.onProgress,
      )) {
        watch.onBlock()
        if (signal.aborted) return
        // A liar could repeat old blocks forever, and the peer would seem to be the one that is busy.
        const isRepeated = block.number < next++ && source.isBft === true
        const verdict = isRepeated ? 'refused' : await this.monitor.suspendDuring(() => sink.receive(block, name))
        if (verdict === 'accepted') this.failing = undefined
        if (verdict === 'refused') {
          this.refused[name] = (this.refused[name] ?? 0) + 1
          logger.warn({ orderer: name, block: block.number }, 'rejected a block from an orderer; failing over')
        }
        if (verdict !== 'accepted' && verdict !== 'known') return
      }
    } catch (error) {
      if (signal.aborted) return
      this.failures++
      logger.debug({ orderer: name, err: error }, 'deliver stream failed; failing over')
      this.monitor.onFailure(name, error)
    } finally {
      watch?.onEnd()
      this.orderer = undefined
      signal.removeEventListener('abort', close)
      stream.abort()
    }
  }
}
