import type { PollRequest, PollResponse } from '../protocol/poll.ts'

/** The pause after a poll that has brought nothing. */
const POLL_INTERVAL_MS = 250
/** A stream whose listener has this many unread bytes is not polled, so that the relay stops reading the ledger. */
const MAX_UNREAD_BYTES = 256 * 1024
/** A load balancer may send a poll to a relay that does not have the stream, so the stream ends only after this many such polls in a row. */
const MAX_MISSED_POLLS = 10

interface PolledStream {
  readonly queue: ReadableStreamDefaultController<Uint8Array>
  missedPolls: number
}

type Page = Partial<Pick<EventTarget, 'addEventListener' | 'removeEventListener'>>

/** Reads any number of a relay's event streams with one short request at a time. */
export class Poller {
  /** By ticket. The stream that has waited longest for data comes first, because a response has a limited size. */
  private readonly streams = new Map<string, PolledStream>()
  private readonly closed: string[] = []
  private isRunning = false

  constructor(private readonly poll: (request: PollRequest) => Promise<PollResponse>) {}

  /** Returns the bytes of a stream, as a response would have them. Canceling them, or aborting the signal, closes the stream at the relay. */
  open(ticket: string, signal: AbortSignal): ReadableStream<Uint8Array> {
    const start = (queue: PolledStream['queue']) => void this.streams.set(ticket, { queue, missedPolls: 0 })
    const cancel = () => this.close(ticket, signal.reason)
    const stream = new ReadableStream({ start, cancel }, new ByteLengthQueuingStrategy({ highWaterMark: MAX_UNREAD_BYTES }))
    if (signal.aborted) cancel()
    else signal.addEventListener('abort', cancel)
    if (!this.isRunning) void this.run()
    return stream
  }

  private close(ticket: string, reason: unknown): void {
    this.streams.get(ticket)?.queue.error(reason)
    if (this.streams.delete(ticket)) this.closed.push(ticket)
  }

  private async run(): Promise<void> {
    const page = globalThis as Page
    this.isRunning = true
    page.addEventListener?.('pagehide', this.leave)
    while (this.streams.size > 0 || this.closed.length > 0)
      if (!(await this.pollOnce())) await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS))
    page.removeEventListener?.('pagehide', this.leave)
    this.isRunning = false
  }

  /** The relay cannot see that a page has gone, and would count its streams against those of the next page. */
  private readonly leave = (): void => {
    for (const ticket of this.streams.keys()) this.close(ticket, new Error('the page was hidden'))
    void this.pollOnce()
  }

  /** Resolves with whether any data has arrived. */
  private async pollOnce(): Promise<boolean> {
    const read = [...this.streams].filter(([, { queue }]) => queue.desiredSize! > 0).map(([ticket]) => ticket)
    const close = this.closed.splice(0)
    if (read.length === 0 && close.length === 0) return false
    try {
      const { chunks } = await this.poll({ read, close })
      const received = new Map(chunks.map(({ ticket, data }) => [ticket, data]))
      return read.filter((ticket) => this.receive(ticket, received.get(ticket))).length > 0
    } catch (error) {
      // The lost response may have had events, so each listener must resume from its own position.
      for (const ticket of read) this.close(ticket, error)
      return false
    }
  }

  private receive(ticket: string, data: Uint8Array | undefined): boolean {
    const stream = this.streams.get(ticket)
    if (stream === undefined) return false
    stream.missedPolls = data === undefined ? stream.missedPolls + 1 : 0
    if (stream.missedPolls === MAX_MISSED_POLLS) this.close(ticket, new Error('it no longer has the stream'))
    if (!data?.length) return false
    stream.queue.enqueue(data)
    this.streams.delete(ticket)
    this.streams.set(ticket, stream)
    return true
  }
}
