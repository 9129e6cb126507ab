import { bftQuorum } from '../channel/consenters.ts'
import type { Clock } from '../ports/clock.ts'
import type { BlockReceiver, OrdererSource } from '../ports/dissemination.ts'
import type { Logger } from '../ports/logger.ts'
import { ArrivalMeter } from './arrival-meter.ts'
import { CensorshipDetector } from './censorship-detector.ts'
import { LagDetector } from './lag-detector.ts'
import { OUTAGE_WARNING_MS } from './limits.ts'
import { SourceRate } from './source-rate.ts'
import { StallDetector } from './stall-detector.ts'

/** Takes the events of a stream that is being watched. */
export interface StreamWatch {
  onProgress(bytes: number): void
  onBlock(): void
  onEnd(): void
}

/** Closes the stream of an orderer that lags behind the peer, stalls, censors or is unresponsive, and warns when no orderer delivers at all. */
export class OrdererMonitor {
  private readonly source: OrdererSource
  private readonly sink: Pick<BlockReceiver, 'height'>
  private readonly clock: Clock
  private readonly logger: Logger
  private readonly lag: LagDetector
  private readonly stall: StallDetector
  private readonly censorship: CensorshipDetector
  private readonly rate: SourceRate
  /** The meter of the current stream. */
  private meter: ArrivalMeter | undefined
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
    this.rate = new SourceRate(clock)
    const isAwaitingOrderer = (): boolean => this.awaitingOrderer && this.meter?.isKeepingUp !== true
    const isWithheld = (): boolean => isAwaitingOrderer() && (source.ordered ?? 0) > sink.height && this.canFailOver
    this.stall = new StallDetector(clock, () => (isWithheld() ? sink.height : undefined))
    this.censorship = new CensorshipDetector({ source, sink, clock, logger, isAwaitingOrderer })
  }

  /**
   * Starts watching a stream, and aborts `stream` to fail over.
   *
   * @param lastBlock the number of the peer's last block, if the stream starts with it
   */
  watch(orderer: string, lastBlock: number | undefined, stream: AbortController): StreamWatch {
    const failOver = this.canFailOver ? () => stream.abort() : undefined
    const reportToLag = lastBlock === undefined ? undefined : this.lag.watch({ orderer, block: lastBlock, failOver })
    this.awaitingOrderer = true
    const meter = new ArrivalMeter(this.clock, this.rate)
    this.meter = meter
    const giveUp = (): void => {
      meter.tooSlow(orderer, this.source.isBft === true ? bftQuorum(this.source.orderers().length).faults : 0)
      stream.abort()
    }
    void this.failOverOnStall(orderer, stream.signal, giveUp)
    void this.censorship.watch(orderer, stream.signal, () => {
      this.logger.warn({ orderer, block: this.sink.height }, 'orderer stays behind the headers of other orderers; failing over')
      giveUp()
    })
    return {
      onProgress: (bytes) => {
        meter.onPart(bytes)
        // An orderer that has begun to send the peer's last block does not lack it.
        reportToLag?.(true)
      },
      onBlock: () => {
        meter.onBlock()
        this.outage = undefined
        reportToLag?.(true)
      },
      onEnd: () => reportToLag?.(false),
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

  private async failOverOnStall(orderer: string, signal: AbortSignal, giveUp: () => void): Promise<void> {
    if (!(await this.stall.waitForStall(signal))) return
    this.logger.info({ orderer, block: this.sink.height }, 'orderer is withholding a block; failing over')
    giveUp()
  }
}
