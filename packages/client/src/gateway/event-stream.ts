/**
 * An event stream that can be closed at any time. A plain generator that is awaiting an event would end only after that
 * event.
 *
 * A live stream starts when it is created instead of on the first read, so that it includes blocks committed in
 * between.
 */
export class EventStream<T> implements AsyncIterableIterator<T> {
  private readonly source: AsyncIterator<T>
  private readonly closed = new AbortController()
  /** The first result of a live stream, requested on creation. */
  private first: Promise<IteratorResult<T>> | undefined

  /** @param isLive whether the stream starts at the next block to be committed */
  constructor(open: (signal: AbortSignal) => AsyncIterable<T>, signals: readonly AbortSignal[], isLive: boolean) {
    this.source = open(AbortSignal.any([...signals, this.closed.signal]))[Symbol.asyncIterator]()
    if (!isLive) return
    this.first = this.source.next()
    // A failure is reported when the stream is read.
    this.first.catch(() => {})
  }

  next(): Promise<IteratorResult<T>> {
    const { first } = this
    this.first = undefined
    return first ?? this.source.next()
  }

  async return(): Promise<IteratorResult<T>> {
    this.closed.abort()
    this.first = undefined
    await this.source.return?.()
    return { done: true, value: undefined }
  }

  [Symbol.asyncIterator](): this {
    return this
  }
}
