import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import type { Readable } from 'node:stream'
import type { PollRequest, PollResponse } from '@heddle/client/protocol'
import { MAX_POLL_BYTES, STALL_TIMEOUT_MS } from '../limits.ts'

/** A browser runs the timers of a hidden tab once a second, so a stream that has waited this long has probably lost its page. */
const ABANDONED_AFTER_MS = 2_000

interface PolledStream {
  readonly body: Readable
  readonly owner: string
  readonly expiry: NodeJS.Timeout
  polledAt: number
}

/**
 * Event streams that wait at the relay until their client polls them, because its browser has no connection to spare. The relay stays
 * subscribed in between: a Fabric peer reports no position from which a new subscription could resume.
 */
export class PolledStreams {
  private readonly streams = new Map<string, PolledStream>()

  /** Returns the stream's ticket, which is secret: whoever has it can read the stream. */
  add(body: Readable, owner: string): string {
    const ticket = randomUUID()
    const expiry = setTimeout(() => body.destroy(), STALL_TIMEOUT_MS).unref()
    this.streams.set(ticket, { body, owner, expiry, polledAt: performance.now() })
    body.once('close', () => {
      clearTimeout(expiry)
      this.streams.delete(ticket)
    })
    return ticket
  }

  /** Closes the streams that a client could not close, for example because it was offline. Those would otherwise count against its limit. */
  async dropAbandoned(owner: string): Promise<void> {
    const isAbandoned = (each: PolledStream) => each.owner === owner && performance.now() - each.polledAt > ABANDONED_AFTER_MS
    await Promise.all(
      this.streams
        .values()
        .filter(isAbandoned)
        .map(({ body }) => once(body.destroy(), 'close')),
    )
  }

  poll({ read, close }: PollRequest): PollResponse {
    for (const ticket of close) this.streams.get(ticket)?.body.destroy()
    let room = MAX_POLL_BYTES
    const chunks = read.flatMap((ticket) => {
      const stream = this.streams.get(ticket)
      if (stream === undefined) return []
      stream.expiry.refresh()
      stream.polledAt = performance.now()
      const data: Uint8Array = stream.body.read(Math.min(room, stream.body.readableLength)) ?? new Uint8Array(0)
      room -= data.length
      return { ticket, data }
    })
    return { chunks }
  }
}
