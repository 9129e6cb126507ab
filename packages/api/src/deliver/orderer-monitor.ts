import type { Clock } from '../ports/clock.ts'
import type { BlockReceiver, OrdererSource } from '../ports/dissemination.ts'
import type { Logger } from '../ports/logger.ts'
import { CensorshipDetector } from './censorship-detector.ts'
import { LagDetector } from './lag-detector.ts'
import { OUTAGE_WARNING_MS } from './limits.ts'
import { StallDetector } from './stall-detector.ts'

/** Closes the stream of an orderer that lags behind the peer, stalls, censors or is unresponsive, and warns when no orderer delivers at all. */
export class OrdererMonitor {
  private readonly source: OrdererSource
  private readonly sink: Pick<BlockReceiver, 'height'>
  private readonly clock: Clock
  private readonly logger: Logger
  private readonly lag: LagDetector
  private readonly stall: StallDetector
  private readonly censorship: CensorshipDetector
  /** False while the peer, rather than the orderer, is holding up the stream. */
  private awaitingOrderer = false
  /** `since` is the monotonic time of the first failure after the last block. */
  private outage: { readonly since: number; logged: boolean } | undefined

  constructor(source: OrdererSource, sink: Pick<BlockReceiver, 'height'>, clock: Clock, logger: Logger) {
    this.source = source
    this.sink = sink
    this.clock = clock
    this.logger = logger
    this.lag = new LagDetector(clock, logger)
    const isWithheld = (): boolean => this.awaitingOrderer && (source.ordered ?? 0) > sink.height && this.canFailOver
    this.stall = new StallDetector(clock, () => (isWithheld() ? sink.height : undefined))
    this.censorship = new CensorshipDetector({ source, sink, clock, logger, isAwaitingOrderer: () => this.awaitingOrderer })
  }

  /**
   * Starts watching a stream, and aborts `stream` to fail over.
   *
   * @param lastBlock the number of the peer's last block, if the stream starts with it
   * @returns a function to call with true for each block, and with false when the stream ends
   */
  watch(orderer: string, lastBlock: number | undefined, stream: AbortController): (delivered: boolean) => void {
    const failOver = this.canFailOver ? () => stream.abort() : undefined
    const reportToLag = lastBlock === undefined ? undefined : this.lag.watch({ orderer, block: lastBlock, failOver })
    this.awaitingOrderer = true
    void this.failOverOnStall(orderer, stream)
    void this.censorship.watch(orderer, stream.signal, () => {
      this.logger.warn({ orderer, block: this.sink.height }, 'orderer stays behind the headers of other orderers; failing over')
      stream.abort()
    })
    return (delivered) => {
      if (delivered) this.outage = undefined
      reportToLag?.(delivered)
    }
  }

  /** Fails over if possible. Without a responsive orderer, the peer would serve stale state without knowing it. */
  onUnresponsive(orderer: string, stream: AbortController): void {
    if (stream.signal.aborted || !this.canFailOver) return
    this.logger.info({ orderer, block: this.sink.height }, 'orderer is unresponsive; failing over')
    stream.abort()
  }

  /** Suspends stall detection while the peer processes a block. */
  async suspendDuring<T>(action: () => Promise<T>): Promise<T> {
    this.awaitingOrderer = false
    const result = await action()
    this.awaitingOrderer = true
    return result
  }

  /** Records a failed stream. A single failure is routine, but the operator must know when every orderer fails or rejects this peer. */
  onFailure(orderer: string, err: unknown): void {
    const now = this.clock.monotonic()
    this.outage ??= { since: now, logged: false }
    if (this.outage.logged || now - this.outage.since < OUTAGE_WARNING_MS) return
    this.outage.logged = true
    this.logger.warn({ orderer, err }, 'no orderer is delivering blocks to this peer; its ledger is not advancing')
  }

  private get canFailOver(): boolean {
    return this.source.orderers().length > 1
  }

  private async failOverOnStall(orderer: string, stream: AbortController): Promise<void> {
    if (!(await this.stall.waitForStall(stream.signal))) return
    this.logger.info({ orderer, block: this.sink.height }, 'orderer is withholding a block; failing over')
    stream.abort()
  }
}
