import { encodeError, TransportError } from '@heddle/api/transport'
import { Flag, FrameType } from './frame.ts'
import { STREAM_READ_AHEAD_BYTES } from './limits.ts'
import type { Flow, Outbox } from './outbox.ts'

export interface StreamSourceOptions {
  readonly id: number
  readonly outbox: Outbox
  /** The number of bytes that the reader accepts before it grants more credit. */
  readonly credit: number
  /** Maximum item size. */
  readonly maxBytes: number
  /** Returns whether the connection's send queue has room. */
  readonly hasRoom: () => boolean
  /** Called with the size of the unsent items whenever it changes, up to the read-ahead. A larger item has a budget of its own. */
  readonly onBacklog: (bytes: number) => void
  /** Called when an item has been sent. */
  readonly sent: (source: StreamSource) => void
  /** Called when the END frame has been sent and the stream holds no more resources. */
  readonly onSent: (source: StreamSource) => void
}

/** The sending side of one stream. It pulls the next item from the handler only when there is room. */
export class StreamSource {
  readonly flow: Flow
  private readonly id: number
  private readonly outbox: Outbox
  private readonly abort = new AbortController()
  private readonly maxBytes: number
  private readonly hasRoom: () => boolean
  private readonly onBacklog: (bytes: number) => void
  private readonly sent: (source: StreamSource) => void
  private readonly gone: (source: StreamSource) => void
  private iterator: AsyncIterator<Uint8Array> | undefined
  private onWake: (() => void) | undefined
  private ended = false

  constructor({ id, outbox, credit, maxBytes, hasRoom, onBacklog, sent, onSent }: StreamSourceOptions) {
    this.id = id
    this.outbox = outbox
    this.maxBytes = maxBytes
    this.hasRoom = hasRoom
    this.onBacklog = onBacklog
    this.sent = sent
    this.gone = onSent
    this.flow = outbox.flow(credit)
  }

  get signal(): AbortSignal {
    return this.abort.signal
  }

  /** Runs until the handler finishes, the reader cancels or the connection closes. Never rejects. */
  async run(answers: () => AsyncIterable<Uint8Array>): Promise<void> {
    let error: unknown
    try {
      this.iterator = answers()[Symbol.asyncIterator]()
      for (;;) {
        while (!this.ended && (this.flow.bytes >= STREAM_READ_AHEAD_BYTES || !this.hasRoom()))
          await new Promise<void>((resolve) => {
            this.onWake = resolve
          })
        if (this.ended || !(await this.queueNext(this.iterator))) break
      }
    } catch (caught) {
      error = caught ?? new Error('the stream failed')
    }
    this.end(error)
  }

  /** Returns false at the end. As a part of `run`, this would keep the last item in memory while it waits for the next. */
  private async queueNext(items: AsyncIterator<Uint8Array>): Promise<boolean> {
    const { done, value } = await items.next()
    if (this.ended || done === true) return false
    if (value.length > this.maxBytes)
      throw new TransportError(
        'TRANSPORT_TOO_LARGE',
        `a response of ${value.length} bytes exceeds the limit of ${this.maxBytes}`,
        {
          bytes: value.length,
          limit: this.maxBytes,
        },
      )
    this.outbox.put(this.flow, FrameType.ITEM, this.id, value, { onSent: this.onItemSent })
    this.reportBacklog()
    return true
  }

  private readonly onItemSent = (): void => {
    this.reportBacklog()
    this.sent(this)
  }

  private reportBacklog(): void {
    this.onBacklog(Math.min(this.flow.bytes, STREAM_READ_AHEAD_BYTES))
  }

  /** Ends the stream with an error. Unsent items are dropped, and so is an END frame that waits behind them. */
  fail(error: Error): void {
    this.outbox.drop(this.flow)
    this.ended = false
    this.end(error)
    this.abort.abort(error)
    this.wake()
  }

  private end(error: unknown): void {
    if (this.ended) return
    this.ended = true
    const body = error === undefined ? new Uint8Array(0) : encodeError(error)
    this.outbox.put(this.flow, FrameType.END, this.id, body, {
      flags: error === undefined ? 0 : Flag.ERROR,
      onSent: () => this.gone(this),
    })
    if (error !== undefined) this.leave()
  }

  /** Wakes the source, because there may be room again. */
  wake(): void {
    const wake = this.onWake
    this.onWake = undefined
    wake?.()
  }

  /** Stops the stream because it has no reader. */
  stop(reason: Error): void {
    this.outbox.drop(this.flow)
    if (!this.ended) this.leave()
    this.ended = true
    this.abort.abort(reason)
    this.wake()
  }

  private leave(): void {
    // Not awaited, so that a handler that ignores the signal cannot block the connection.
    this.iterator?.return?.().catch(() => {})
  }
}
