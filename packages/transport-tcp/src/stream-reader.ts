/** Buffers the received items of a stream until they are read, and grants the source credit. */
export class StreamReader {
  private items: Uint8Array[] = []
  private head = 0
  /** The total size of the complete items in the buffer. */
  private buffered = 0
  /** The number of bytes received, and how many of them were returned to the source as credit. */
  private received = 0
  private credited = 0
  /** The number of bytes received of the incomplete item. */
  private partial = 0
  private ending: { readonly error: Error | undefined } | undefined
  private failed: Error | undefined
  private waiting: { resolve(item: Uint8Array | undefined): void; reject(error: Error): void } | undefined
  private readonly window: number
  private readonly credit: (bytes: number) => void

  /** @param credit grants the source credit for this many more bytes */
  constructor(window: number, credit: (bytes: number) => void) {
    this.window = window
    this.credit = credit
  }

  /** Records the arrival of part of an item. Returns false if it exceeds the granted credit. */
  arrived(bytes: number): boolean {
    this.received += bytes
    this.partial += bytes
    if (this.received - this.credited > this.window) return false
    this.grantCredit()
    return true
  }

  item(data: Uint8Array): void {
    this.partial = 0
    if (this.failed !== undefined || this.ending !== undefined) return
    const waiting = this.waiting
    if (waiting !== undefined) {
      this.waiting = undefined
      this.grantCredit()
      waiting.resolve(data)
      return
    }
    this.items.push(data)
    this.buffered += data.length
  }

  /** Ends the stream. Buffered items are still read first. */
  end(error: Error | undefined): void {
    if (this.ending !== undefined) return
    this.ending = { error }
    const waiting = this.waiting
    this.waiting = undefined
    if (error === undefined) waiting?.resolve(undefined)
    else waiting?.reject(error)
  }

  /** Fails the stream and discards the buffered items, because the reader canceled or the connection closed. */
  fail(error: Error): void {
    this.failed ??= error
    this.items = []
    this.head = 0
    const waiting = this.waiting
    this.waiting = undefined
    waiting?.reject(this.failed)
  }

  /** Returns the next item, or undefined at the end. */
  next(): Promise<Uint8Array | undefined> {
    if (this.failed !== undefined) return Promise.reject(this.failed)
    const item = this.items[this.head]
    if (item !== undefined) {
      this.items[this.head++] = undefined as never
      if (this.head === this.items.length) {
        this.items = []
        this.head = 0
      }
      this.buffered -= item.length
      this.grantCredit()
      return Promise.resolve(item)
    }
    if (this.ending !== undefined)
      return this.ending.error === undefined ? Promise.resolve(undefined) : Promise.reject(this.ending.error)
    return new Promise((resolve, reject) => {
      this.waiting = { resolve, reject }
      this.grantCredit()
    })
  }

  /**
   * Grants credit for everything that is not buffered. An item larger than the window is let through while the reader
   * is waiting for it.
   */
  private grantCredit(): void {
    const held = this.buffered + (this.waiting === undefined ? this.partial : 0)
    const due = this.received - held - this.credited
    if (due < this.window / 4 || this.ending !== undefined) return
    this.credited += due
    this.credit(due)
  }
}
